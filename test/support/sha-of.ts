import { createHash } from 'node:crypto';

/** The hash by which `EVALSHA` names a script. */
export function shaOf({ lua }: { readonly lua: string }): string {
  return createHash('sha1').update(lua).digest('hex');
}

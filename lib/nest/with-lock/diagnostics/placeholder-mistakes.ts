/*
 * Heuristics that find a placeholder which nothing fills in, as in `withLock('order:{0}')` or `@WithLock('order/:id')`.
 *
 * The results only lead to warnings, and a key that could be correct is assumed to be. Keys contain client input, so
 * each function must take linear time in the key's length.
 */
import { TRANSPORTS } from '../../framework/transports/transports.js';

const BRACES = /\$?\{([^{}]+)\}/gu;
const ROUTE_PARAMETER = /(?<=^|\/):[A-Za-z_]\w*/gu;
const JOINED_PARAMETER = /(?<=([A-Za-z]+)[:._-]):([A-Za-z_]\w*)/gu;

const ROOTS = TRANSPORTS.flatMap(({ keyRoots }) => Object.keys(keyRoots));

/**
 * Matches the inside of a template placeholder such as `{0}`, `{ip}`, `{1.name}` or `{body.name}`. The only bare number
 * that matches is 0. In a key such as `order:{42}`, the braces are more likely a Redis Cluster hash tag around an ID.
 */
const TEMPLATE_PART = new RegExp(`^(?:0|ip|(?:\\d|${ROOTS.join('|')})\\.[A-Za-z_][\\w.-]*)$`, 'u');

/**
 * Matches names that look like an ID variable: `id`, `orderId`, `order_id` or `order.id`. In a key, `{orderId}` or
 * `/:id` is probably an unfilled placeholder. Other words may be intended, as in `{orders}:7` and `dir:/tmp/:write`.
 */
const NAME_OF_ID = /^(?:(?:[a-z]+[._])*id|[a-z]+(?:[A-Z][a-z]+)*I[dD])$/u;

/** Returns a placeholder that was left unfilled in a key, as in `o:{0}`, `o:${id}` and `o/:id`. */
export function placeholderInKey(key: string): string | undefined {
  // Performance: most keys end here.
  if (!/^:|\{|\/:/u.test(key)) return undefined;

  const isPlaceholder = (braced: string): boolean =>
    braced.startsWith('$') || TEMPLATE_PART.test(braced.slice(1, -1)) || NAME_OF_ID.test(braced.slice(1, -1));

  return (
    key.match(BRACES)?.find(isPlaceholder) ?? key.match(ROUTE_PARAMETER)?.find((each) => NAME_OF_ID.test(each.slice(1)))
  );
}

/** Returns a template placeholder that is mistakenly written in route syntax, as in `o/:id`. */
export function foreignPlaceholderIn(template: string): string | undefined {
  return template.match(ROUTE_PARAMETER)?.[0];
}

/**
 * Finds a placeholder that is mistakenly written in route syntax after a separator other than "/". For example, returns
 * `:id` for the template `order::id`.
 *
 * If a real placeholder follows, as in `order::id::{params.id}`, the "::" is taken as a separator and is not reported.
 */
export function joinedParameterIn(template: string, routeParameters: readonly string[]): string | undefined {
  // An author who writes `{0}` knows the placeholder syntax, so a `:id` in the same template is meant as plain text.
  if (/\{\d/u.test(template)) return undefined;

  // "::" may just separate namespaces, as in `shop::orders` and `sequence::orderId`. So report only two kinds of name:
  // a parameter of the route, or the ID of the preceding word, as in `order::id` and `order::orderId`.
  const isParameter = ([, word = '', name = '']: readonly string[]): boolean =>
    routeParameters.includes(name) || (NAME_OF_ID.test(name) && word.startsWith(name.replace(/_?id$/iu, '')));
  const afterPlaceholders = template.slice(template.lastIndexOf('{') + 1);
  return [...afterPlaceholders.matchAll(JOINED_PARAMETER)].find(isParameter)?.[0];
}

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun } from './run.mjs';

const DAY_MS = 86_400_000;

/** In the result, `changes` lists uncommitted changes, and `tagged` is the commit with this version's tag, or ''. */
export async function describeRelease(root) {
  const git = async (...args) => (await mustRun('git', args, { cwd: root })).stdout.trim();
  const manifest = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
  return {
    manifest,
    version: manifest.version,
    changelog: await readFile(join(root, 'CHANGELOG.md'), 'utf8'),
    changes: await git('status', '--porcelain'),
    head: await git('rev-parse', 'HEAD'),
    tagged: await git('for-each-ref', '--format=%(objectname)%(*objectname)', `refs/tags/v${manifest.version}`).then(
      (commits) => commits.slice(-40),
    ),
  };
}

export function refuseChanges({ changes }) {
  if (changes !== '') throw new Error(`commit or remove these changes:\n${changes}`);
}

export function refuseTag({ version, head, tagged }) {
  if (tagged !== '' && tagged !== head)
    throw new Error(`v${version} is already the tag of ${tagged}: give package.json a new version`);
}

export function refuseChangelog({ version, changelog }) {
  const today = Date.now();
  const titles = [...changelog.matchAll(/^## (.+)$/gmu)].map(([, title]) => title);
  const [first = 'nothing'] = titles;
  const [, named, date] = /^(\d\S*) \((\d{4}-\d\d-\d\d)\)$/u.exec(first) ?? [];
  if (named !== version || Number.isNaN(Date.parse(date)))
    throw new Error(
      `the first section is "${first}", but must be "${version} (${new Date(today).toISOString().slice(0, 10)})"`,
    );
  if (Date.parse(date) > today + DAY_MS) throw new Error(`the date is in the future: ${date}`);
}

/** npm needs the address of the repository for the links of the README and for the provenance of the package. */
export function refuseManifest({ manifest }) {
  const missing = ['repository', 'homepage', 'bugs'].filter((name) => manifest[name] === undefined);
  if (missing.length > 0) throw new Error(`${missing.join(', ')} missing: add the address of the repository`);
  if (manifest.private === true) throw new Error('the package is private');
  if (manifest.publishConfig?.provenance !== true) throw new Error('publishConfig.provenance is not true');
}

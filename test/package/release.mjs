// Checks whether the work tree can be published as the version in package.json. Packs it, but publishes nothing.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { checkTarball } from './tarball.mjs';
import { describeRelease, refuseChangelog, refuseChanges, refuseManifest, refuseTag } from './release-rules.mjs';
import { Report } from './report.mjs';
import { npmInstall } from './run.mjs';

const ROOT = resolve(import.meta.dirname, '..', '..');

// Install the tools that check the tarball. This CI job is allowed to publish, so their install scripts must not run.
await npmInstall(import.meta.dirname, '--ignore-scripts');

const report = new Report();
const dir = await mkdtemp(join(tmpdir(), 'release-'));
try {
  const release = await describeRelease(ROOT);
  await report.check('the work tree is clean', () => refuseChanges(release));
  await report.check(`no other commit has the tag of ${release.version}`, () => refuseTag(release));
  await report.check('CHANGELOG.md begins with the version and its date', () => refuseChangelog(release));
  await report.check('package.json has the address of the repository', () => refuseManifest(release));
  await checkTarball(report, ROOT, dir);
} finally {
  await rm(dir, { recursive: true, force: true });
}
console.log(report.summary);
process.exitCode = report.failed === 0 ? 0 : 1;

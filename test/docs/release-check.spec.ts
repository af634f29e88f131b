import { describe, expect, it } from '@jest/globals';
import { refuseChangelog, refuseChanges, refuseManifest, refuseTag } from '../package/release-rules.mjs';

const TODAY = Date.parse('2026-02-03T12:00:00Z');
const RELEASE = {
  manifest: { repository: 'here', homepage: 'here', bugs: 'here', publishConfig: { provenance: true } } as object,
  version: '1.2.3',
  changelog: '# Changelog\n\n## 1.2.3 (2026-02-03)\n\n* It is there.\n\n## 1.2.2 (2026-01-01)\n',
  changes: '',
  head: 'a'.repeat(40),
  tagged: '',
};

type Release = typeof RELEASE;

function check(change: Partial<Release>): void {
  const release = { ...RELEASE, ...change };
  for (const refuse of [refuseChanges, refuseTag, refuseManifest]) refuse(release);
  refuseChangelog(release, TODAY);
}

const titled = (title: string): Partial<Release> => ({
  changelog: RELEASE.changelog.replace('1.2.3 (2026-02-03)', title),
});
const without = (name: string): Partial<Release> => ({ manifest: { ...RELEASE.manifest, [name]: undefined } });

describe('the check of a release', () => {
  it.each([{}, { tagged: RELEASE.head }])('accepts a correct release: %j', (change) => {
    expect(() => check(change)).not.toThrow();
  });

  it.each<[string, Partial<Release>, RegExp]>([
    ['uncommitted changes', { changes: ' M lib/index.ts' }, /lib\/index\.ts/u],
    ['a version that is tagged elsewhere', { tagged: 'b'.repeat(40) }, /v1\.2\.3 is already the tag of b+/u],
    [
      'unreleased changes in the changelog',
      titled('Unreleased'),
      /"Unreleased", but must be "1\.2\.3 \(2026-02-03\)"/u,
    ],
    ['an invalid date', titled('1.2.3 (2026-13-03)'), /must be/u],
    ['a date in the future', titled('1.2.3 (2026-02-10)'), /in the future/u],
    ['a package without a repository', without('repository'), /repository missing/u],
    ['a package without provenance', without('publishConfig'), /provenance/u],
    ['a private package', { manifest: { ...RELEASE.manifest, private: true } }, /private/u],
  ])('refuses %s', (_, change, reason) => {
    expect(() => check(change)).toThrow(reason);
  });
});

# The apps in test/package and the benchmarks pin their versions on purpose, so they are not listed.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /tools/docs-site]
    schedule: { interval: weekly }
    # The ranges of the published package stay as wide as they are.
    versioning-strategy: increase-if-necessary
    # The packages in a group depend on each other's versions.
    groups:
      nest:
        patterns: ['@nestjs/*']
      opentelemetry:
        patterns: ['@opentelemetry/*']
      jest:
        patterns: [jest, 'jest-*', '@jest/*']
      oxlint:
        patterns: ['oxlint*']
    # "Packages" in MAINTAINING.md has the reasons.
    ignore:
      - { dependency-name: dotenv, update-types: ['version-update:semver-major'] }
      - { dependency-name: '@types/node', update-types: ['version-update:semver-major'] }

  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }

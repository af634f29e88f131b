# Publishes a tag such as v1.2.3 to npm, with provenance. MAINTAINING.md describes a release.
name: publish
on:
  push: { tags: ['v*'] }
permissions: { contents: read }
concurrency: { group: publish }
jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  full:
    uses: ./.github/workflows/full.yml

  publish:
    needs: [ci, full]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: npm
    # With this token, npm authenticates the workflow as a trusted publisher and signs the provenance.
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      # Trusted publishing needs npm 11.5.1 or later, which comes with Node 26.
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - name: Check that the tag is the version of package.json
        run: |
          version=$(node -p "require('./package.json').version")
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but package.json has the version $version. Tag the commit as v$version."
            exit 1
          fi
      - run: npm ci --ignore-scripts
      - run: node test/package/release.mjs
      # A prerelease such as v1.0.0-rc.1 must not become the version that `npm install` chooses.
      - run: npm publish --provenance --tag "$DIST_TAG"
        env:
          DIST_TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}

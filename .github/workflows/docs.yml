# Publishes the manual to GitHub Pages. MAINTAINING.md names the repository setting that this needs.
name: docs
on: workflow_dispatch
permissions: { contents: read }
concurrency: { group: docs }
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: { contents: read, pages: read }
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - uses: actions/configure-pages@v5
        id: pages
      - run: npm ci --prefix tools/docs-site --ignore-scripts
      # The path is the name of the repository, or empty on a custom domain.
      - run: npm run build --prefix tools/docs-site -- --base "$BASE_PATH/"
        env:
          BASE_PATH: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v3
        with: { path: .cache/docs-site/dist }

  deploy:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: { pages: write, id-token: write }
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@v4
        id: deployment

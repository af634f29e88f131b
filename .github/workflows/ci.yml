# Everything that a change has to pass, by the script that passes anywhere.
name: ci
on:
  push: { branches: [main] }
  pull_request:
  workflow_call:
permissions: { contents: read }
concurrency: { group: 'ci-${{ github.ref }}', cancel-in-progress: true }
jobs:
  ci:
    runs-on: ubuntu-latest
    # As root on Debian, .ci/run installs the programs that the long tests need.
    container: node:24-bookworm
    # .ci/run ends itself after 45 minutes (DEADLINE), and still prints its results.
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v4
      # In a container, the checkout belongs to another user, and git refuses to read or clone it.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run

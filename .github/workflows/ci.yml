# What each change has to pass. The workflow `full` has the checks that take long or depend on real time.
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
    container: node:26-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      # In a container, the checkout belongs to another user, and git refuses to read or clone it.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run

# What a release has to pass besides the workflow `ci`: the parts of .ci/full, each on a machine of its own.
name: full
on:
  workflow_dispatch:
  schedule: [{ cron: '17 3 * * 1' }]
  workflow_call:
permissions: { contents: read }
jobs:
  part:
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    # As root on Debian, .ci/full installs the programs that a part needs.
    container: node:26-bookworm
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [heavy, timed, faults, browser, sample, package, newest, torture, older, simulation, mutations]
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      # In a container, the checkout belongs to another user, and git refuses to read or clone it.
      - run: git config --global --add safe.directory '*'
      - run: .ci/full ${{ matrix.part }}

  # In place of the part `servers`: more specs, on the official images.
  servers:
    name: ${{ matrix.server }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        server:
          ['redis:6.2', 'redis:7.2', 'redis:7.4', 'redis:8', 'valkey/valkey:7.2', 'valkey/valkey:8', 'valkey/valkey:9']
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - run: npm install
      # The tests start servers of their own, many of them: they need the program, not a service. Its libraries are those of the image.
      - name: A program that runs the server of the image
        env:
          IMAGE: ${{ matrix.server }}
          NAME: ${{ startsWith(matrix.server, 'valkey') && 'valkey-server' || 'redis-server' }}
        run: |
          root="$RUNNER_TEMP/image" program="$RUNNER_TEMP/$NAME"
          mkdir "$root"
          docker export "$(docker create "$IMAGE")" | tar -x -C "$root" --exclude='dev/*'
          lib="$root/usr/lib/x86_64-linux-gnu"
          printf '#!/bin/sh\nexec "%s" --library-path "%s" "%s" "$@"\n' "$lib/ld-linux-x86-64.so.2" "$lib" "$root/usr/local/bin/$NAME" >"$program"
          chmod +x "$program"
          "$program" --version
          echo "REDIS_SERVER_BIN=$program" >>"$GITHUB_ENV"
      - run: npm run test:all -- test/stores test/app/service test/chaos/faults

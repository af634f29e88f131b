# What is too long for each change: each Node with each NestJS and ioredis that the package supports, each server, and the search for rare faults.
name: matrix
on:
  workflow_dispatch:
  schedule: [{ cron: '17 3 * * 1' }]
  push: { tags: ['v*'] }
permissions: { contents: read }
jobs:
  package:
    name: Node ${{ matrix.node }}, each NestJS and ioredis
    runs-on: ubuntu-latest
    container: node:${{ matrix.node }}-bookworm
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix: { node: [20, 22, 24, 26] }
    steps:
      - uses: actions/checkout@v4
      # In a container, the checkout belongs to another user, and git refuses to read or clone it.
      - run: git config --global --add safe.directory '*'
      - run: apt-get -qq update && apt-get -qq -y --no-install-recommends install redis-server
      - run: npm install
      # Its last lines are the table of what works with what.
      - run: npm run test:package -- --all

  servers:
    name: ${{ matrix.server }}, Node ${{ matrix.node }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        node: [24]
        server:
          ['redis:6.2', 'redis:7.2', 'redis:7.4', 'redis:8', 'valkey/valkey:7.2', 'valkey/valkey:8', 'valkey/valkey:9']
        include:
          - { node: 20, server: 'redis:6.2' }
          - { node: 20, server: 'valkey/valkey:9' }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: '${{ matrix.node }}' }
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

  faults:
    name: ${{ matrix.run }}
    runs-on: ubuntu-latest
    container: node:24-bookworm
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        run:
          - test:all -- test/chaos/faults many-locks
          - test:browser
          # The simulation, the torture on each topology and some mutations. It ends in time on a machine of any speed.
          - test:long -- --minutes 45
          - test:mutations
          # A deployment: processes with each format of data share one Redis.
          - test:torture -- --seconds 120 --other c4dce59
          - test:torture -- --seconds 120 --other c38847e --permits 5
          - test:torture -- --seconds 120 --other f3cbc843
          # A deployment: replicas of 0.2.0 and of 0.3.0 share their jobs with this version, and each tick runs once.
          - test:all -- --testMatch '**/test/app/jobs/*.weekly.ts'
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      # In a container, the checkout belongs to another user, and git refuses to read or clone it.
      - run: git config --global --add safe.directory '*'
      - run: apt-get -qq update && apt-get -qq -y --no-install-recommends install redis-server chromium
      - run: npm install
      - run: npm run ${{ matrix.run }}
        env: { COMBINATIONS: all }

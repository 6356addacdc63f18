name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1" # Mondays
  workflow_dispatch:
permissions:
  contents: read
env:
  GO_VERSION: "1.26" # its newest patch release; go.mod would select 1.26.0
  REDISPATTERNS_SLOW: "1" # without it, go test skips the tests that take seconds

jobs:
  # Everything that must pass before a change is merged. It installs packages, hence sudo.
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # .ci/compat builds the earlier releases
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - name: Keep the packages from starting their services
        run: printf '#!/bin/sh\nexit 101\n' | sudo tee /usr/sbin/policy-rc.d && sudo chmod +x /usr/sbin/policy-rc.d
      - run: sudo env "PATH=$PATH" .ci/run

  # All tests on other servers: a single one, and a cluster of three primaries. Tests that start a
  # redis-server of their own are skipped. There is no job for an older Go, because go-redis needs Go 1.26.
  servers:
    name: ${{ matrix.image }}
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { image: "redis:7.0", kind: redis }
          - { image: "redis:8", kind: redis }
          - { image: "redis:latest", kind: redis }
          - { image: "valkey/valkey:7.2", kind: valkey }
          - { image: "valkey/valkey:8", kind: valkey }
          - { image: "valkey/valkey:latest", kind: valkey }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      # GitHub sets CI=true, with which a missing luacheck is a failure.
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends lua-check redis-tools
      - run: .ci/servers ./...
        env:
          SERVER: docker run --rm --network host ${{ matrix.image }} ${{ matrix.kind }}-server

  # Users may build with a newer go-redis than go.mod requires. This job does not run for pull
  # requests, so that a release of go-redis cannot block them.
  newest-go-redis:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - name: Keep the packages from starting their services
        run: printf '#!/bin/sh\nexit 101\n' | sudo tee /usr/sbin/policy-rc.d && sudo chmod +x /usr/sbin/policy-rc.d
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends redis-server lua-check
      - run: go get github.com/redis/go-redis/v9@latest && go mod tidy
      - run: go vet ./...
      - run: go test ./...
        env:
          REDISPATTERNS_SEED: random # the other jobs use fixed seeds

  actionlint:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
      - run: go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: actionlint

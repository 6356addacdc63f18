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
  REDISPATTERNS_SLOW: "1" # without it, go test skips the tests that take seconds

jobs:
  # Everything that must pass before a change is merged. It installs packages, hence sudo.
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # .ci/compat builds the earlier releases
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: sudo env "PATH=$PATH" .ci/run

  # All tests on other servers: a single one, and a cluster of three masters. There is no job for an
  # older Go, because go-redis needs Go 1.26.
  servers:
    name: ${{ matrix.image }}
    runs-on: ubuntu-latest
    timeout-minutes: 20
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
    services:
      server:
        image: ${{ matrix.image }}
        ports: ["6379:6379"]
    env:
      REDIS_ADDR: 127.0.0.1:6379
      REDIS_CLUSTER_ADDRS: 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      # GitHub sets CI=true, with which a missing luacheck is a failure.
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends lua-check
      - name: Start the cluster
        run: |
          for port in 7001 7002 7003; do
            docker run -d --network host ${{ matrix.image }} \
              ${{ matrix.kind }}-server --port "$port" --cluster-enabled yes --save ""
          done
          cli="docker run --rm --network host ${{ matrix.image }} ${{ matrix.kind }}-cli"
          for port in 7001 7002 7003; do
            timeout 30 sh -c "until $cli -p $port ping; do sleep 0.2; done"
          done
          IFS=, read -ra nodes <<<"$REDIS_CLUSTER_ADDRS"
          $cli --cluster create "${nodes[@]}" --cluster-yes
          for port in 7001 7002 7003; do
            timeout 30 sh -c "until $cli -p $port cluster info | grep -q cluster_state:ok; do sleep 0.2; done"
          done
      - run: go test ./...

  # Users may build with a newer go-redis than go.mod requires. This job does not run for pull
  # requests, so that a release of go-redis cannot block them.
  newest-go-redis:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: stable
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
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: actionlint

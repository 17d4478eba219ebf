name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  # The runners have neither a lab nor the channels' samples. The jobs that need Kubernetes use kind.
  LAB: ""
  CONCORD_TEST_CHANNELS: ""

jobs:
  test:
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        command:
          - npm test
          - .ci/long deep --shard=1/3
          - .ci/long deep --shard=2/3
          - .ci/long deep --shard=3/3
          - .ci/long console
          - .ci/long compat
          - .ci/long coverage
          - .ci/long cost
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrades and the cost benchmark build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: ${{ matrix.command }}

  kind:
    name: ${{ matrix.command }} (${{ matrix.family }})
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        family: [ipv4]
        command:
          - .ci/run
          - .ci/long e2e --shard=1/3
          - .ci/long e2e --shard=2/3
          - .ci/long e2e --shard=3/3
          # Only this builds the image as a newcomer does.
          - npm run kubernetes -- --yes --hub && npm run kubernetes -- --remove --yes
        include:
          - family: ipv6
            command: npm run e2e -- create hub-chart
    env:
      CONCORD_IMAGE: concord:e2e
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: |
          { cat test/e2e/kind.yaml; echo "networking: { ipFamily: ${{ matrix.family }} }"; } >"$RUNNER_TEMP/kind.yaml"
      - uses: helm/kind-action@v1
        with:
          cluster_name: concord
          config: ${{ runner.temp }}/kind.yaml
      - run: docker build --tag "$CONCORD_IMAGE" .
      - run: kind load docker-image "$CONCORD_IMAGE" --name concord
      - run: ${{ matrix.command }}

  tools:
    name: e2e ${{ matrix.file }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        file: [gitops, upgrade, velero, cert-manager]
    env:
      CONCORD_IMAGE: concord:e2e
      CONCORD_E2E_PREVIOUS: concord:previous
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: helm/kind-action@v1
        with:
          install_only: true
      - run: docker build --tag "$CONCORD_IMAGE" .
      - run: docker build --tag "$CONCORD_E2E_PREVIOUS" "$(node test/compat/released/build.ts)"
      - run: test/e2e/kind-with-tools.sh >>"$GITHUB_ENV"
      - run: .ci/long test/e2e/${{ matrix.file }}.test.ts

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by a release

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  run:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        # These are all steps of .ci/run but test-iggy, which has its own workflow.
        steps:
          - lint-format lint-modules lint-darwin lint-windows lint-vet
          - lint-analyzers
          - test
          - test-upgrade
          - install-clients test-clients-short
          - test-race-short
          - install-clients test-system
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the latest release from the history
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - if: contains(matrix.steps, 'test-clients')
        uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - if: contains(matrix.steps, 'test-clients')
        uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - if: contains(matrix.steps, 'test-clients')
        uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run ${{ matrix.steps }}

  # A release does not wait for these two, because it promises no more than a build for their systems.
  macos:
    if: github.ref_type != 'tag'
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - run: make test VERBOSE=1

  windows:
    if: github.ref_type != 'tag'
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - run: go test ./internal/test/smoke

name: containers

# These tests depend on others' images and packages, so they block neither a change nor a release.
on:
  workflow_dispatch:
  schedule:
    - cron: "47 4 * * 1"

permissions:
  contents: read

jobs:
  docker:
    runs-on: ubuntu-24.04 # it has Docker, Java, Maven, Python and .NET
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: make test-docker
        env:
          KAFKA_GATEWAY_TEST_DOCKER: unix:///var/run/docker.sock

  kubernetes:
    runs-on: ubuntu-24.04 # it has Docker, kind and kubectl
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # for the latest release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: azure/setup-helm@9bc31f4ebc9c6b171d7bfbaa5d006ae7abdb4310 # v5.0.1
        with:
          version: v4.2.0
      - run: scripts/test-kubernetes-kind.sh
        env:
          KAFKA_GATEWAY_TEST_DOCKER: unix:///var/run/docker.sock

name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

# A release decides whether it is the latest from those that are published, so one runs at a time.
concurrency: release

# Each job has only the permission that it needs.
permissions: {}

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # nothing from another run goes into a release
      - run: scripts/release.sh build "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist

  push:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      # The development image installs Debian's packages, which needs emulation for arm64.
      - uses: docker/setup-qemu-action@96fe6ef7f33517b61c61be40b68a1882f3264fb8 # v4.2.0
      - uses: docker/setup-buildx-action@bb05f3f5519dd87d3ba754cc423b652a5edd6d2c # v4.2.0
      - run: scripts/release.sh push "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

  announce:
    needs: [push]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - run: scripts/release.sh announce "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

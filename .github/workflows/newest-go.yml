name: Newest Go

# This warns of a Go that cannot compile the gateway, and blocks neither a change nor a release.
# It does not use make, which would switch to a supported Go.
on:
  workflow_dispatch:
  schedule:
    - cron: "32 4 * * 1"

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - name: Build with the newest release
        run: go build ./...
      - name: Build with the next release's candidate, if there is one
        run: |
          versions=$(go list -m -versions go)
          export GOTOOLCHAIN="go${versions##* }"
          go version
          go build ./...

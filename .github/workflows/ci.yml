# Runs .ci/run, as a contributor does. .ci/full is run by hand before a release.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      # Debian, because the suites install its packages.
      image: rust:1.95-bookworm
      # The fault tests need namespaces and loop devices.
      options: --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          # Some checks compare with an earlier commit.
          fetch-depth: 0
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # For kustomize, Helm and actionlint.
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26"
          cache: false
      - run: rustup component add clippy rustfmt
      - run: .ci/run

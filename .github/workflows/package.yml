name: Package

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  package:
    strategy:
      fail-fast: false
      matrix:
        # The server needs the glibc of its build or a newer one, and must run on Debian 12.
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04, image: "rust:1.95-bookworm" }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm, image: "rust:1.95-bookworm" }
          - { target: aarch64-apple-darwin, runner: macos-15, image: "" }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.image }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: ops/ci/prepare-runner.sh
      - run: ops/package.sh --target ${{ matrix.target }}
      - run: ops/dist/checksums.sh
      - uses: actions/upload-artifact@v4
        with:
          name: holdfast-${{ matrix.target }}
          path: target/package
          if-no-files-found: error

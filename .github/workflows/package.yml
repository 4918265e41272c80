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
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04, image: "rust:1.100-bookworm" }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm, image: "rust:1.100-bookworm" }
          - { target: aarch64-apple-darwin, runner: macos-15, image: "" }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.image }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: ops/ci/prepare-runner.sh
      - run: ops/package.sh --target ${{ matrix.target }}
      - uses: actions/upload-artifact@v7
        with:
          name: holdfast-${{ matrix.target }}
          path: target/package
          if-no-files-found: error

  image:
    needs: package
    strategy:
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04, architecture: amd64 }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: holdfast-${{ matrix.target }}
          path: target/package
      - shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f ops/deploy/container/Containerfile -t "holdfast:$version" target/package
          docker run --rm "holdfast:$version" --version
          docker save "holdfast:$version" | gzip > "holdfast-image-$version-${{ matrix.architecture }}.tar.gz"
      - uses: actions/upload-artifact@v7
        with:
          name: holdfast-image-${{ matrix.architecture }}
          path: holdfast-image-*.tar.gz
          if-no-files-found: error

  release:
    needs: [package, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: holdfast-*
          path: target/package
          merge-multiple: true
      - run: ops/dist/publish.sh "$GITHUB_REF_NAME" target/package
        env:
          GH_TOKEN: ${{ github.token }}

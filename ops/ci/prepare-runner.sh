#!/usr/bin/env bash
# Prepares a GitHub runner for the workflows in .github: macOS, or the Debian image of Rust.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ -n "${GITHUB_ACTIONS:-}" ] || { echo "error: this changes global Rust and Git settings, so it runs only in GitHub Actions" >&2; exit 2; }

rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt,llvm-tools --no-self-update
rustup default "$rust"
if [ "$(uname)" = Darwin ]; then
    brew install coreutils findutils gnu-tar
else
    # In a container, the checkout belongs to another user.
    git config --global --add safe.directory "$PWD"
fi

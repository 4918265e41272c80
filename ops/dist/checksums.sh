#!/usr/bin/env bash
# Writes SHA256SUMS for the packages in a folder. Usage: ops/dist/checksums.sh [FOLDER]    (default: target/package)
set -euo pipefail
cd "$(dirname "$0")/../.."
cd "${1:-target/package}"

shopt -s nullglob
packages=(holdfast*.{deb,tar.gz,tgz,whl})
[ ${#packages[@]} -gt 0 ] || { echo "error: $PWD has no packages. Build them with ops/package.sh" >&2; exit 1; }
shasum --algorithm 256 "${packages[@]}" | tee SHA256SUMS

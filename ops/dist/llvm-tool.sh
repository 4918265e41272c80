#!/usr/bin/env bash
# Prints the path of an LLVM tool of the same major version as rustc's LLVM; other versions cannot read its profiles. Exits with 1 if there is none.
# Usage: ops/dist/llvm-tool.sh llvm-profdata|llvm-cov
#
# It looks in LLVM_BIN alone if that is set. Otherwise it looks in rustup's component llvm-tools and on the PATH, and then installs conda-forge's
# llvm-tools below target/, if micromamba is there.
set -euo pipefail
cd "$(dirname "$0")/../.."

tool=${1:?name a tool}
version=$(rustc -vV | sed -n 's/^LLVM version: //p')
major=${version%%.*}

first_of() {
    local candidate
    for candidate in "$@"; do
        if [[ $("$candidate" --version 2> /dev/null) == *"LLVM version $major."* ]]; then
            command -v "$candidate"
            return
        fi
    done
    return 1
}

if [ -n "${LLVM_BIN:-}" ]; then
    first_of "$(realpath -m "$LLVM_BIN")/$tool"
    exit
fi
first_of "$(rustc --print target-libdir)/../bin/$tool" "$tool-$major" "$tool" && exit
first_of "$(LLVM_MAJOR=$major cluster-tests/testkit/install.sh llvm)/bin/$tool"

#!/usr/bin/env bash
# Builds the programs of an earlier commit, unoptimized, and prints their folder. They are kept below target/ for the next time.
# Usage: ops/released/build.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../.."

commit=$(git rev-parse --verify --quiet "${1:?name a commit}^{commit}") || { echo "error: $1 is not a commit of this repository" >&2; exit 2; }
out=$(realpath -m "${CARGO_TARGET_DIR:-target}")/released/$commit
if [ ! -x "$out/holdfastd" ]; then
    # Outside the checkout, where Cargo finds neither today's workspace nor its configuration.
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    git archive "$commit" | tar -x -C "$source"
    # The profile demo builds fastest. In commits that do not define it, it is the same as dev.
    export CARGO_PROFILE_DEMO_INHERITS=dev CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0
    # ops/test.sh lints while it compiles, and earlier sources do not pass today's lints.
    unset RUSTC_WORKSPACE_WRAPPER CLIPPY_ARGS
    (cd "$source" && cargo build --locked --profile demo --target-dir target --bins -p node -p ops-cli >&2)
    install -D -t "$out" "$source"/target/demo/{holdfast,holdfastd}
fi
echo "$out"

#!/usr/bin/env bash
# Measures the line coverage of each product crate and of the Python SDK. It builds everything again, below target/coverage.
# Usage: ops/coverage/measure.sh [PHASE...]     phases of ops/test.sh (default: those that run the product)
#
# It prints a table, and leaves rust.lcov and python.lcov with every line in target/coverage. If a test fails, it prints the table and exits with 1.
set -euo pipefail
cd "$(dirname "$0")/../.."

[ $# != 0 ] || set -- rust timing aws rotation issuing sdk delivery recovery evidence journeys web sync scan released \
    newcomer tour compat chaos drills stress
if ! profdata=$(ops/dist/llvm-tool.sh llvm-profdata) || ! cov=$(ops/dist/llvm-tool.sh llvm-cov); then
    echo "error: no llvm-cov matches this rustc. Run: rustup component add llvm-tools" >&2
    exit 2
fi
out=$(realpath -m "${CARGO_TARGET_DIR:-target}")/coverage
export CARGO_TARGET_DIR=$out COVERAGE_ROOT=$PWD RUSTC_WRAPPER=$PWD/ops/coverage/instrument.sh
# %m: one file for each program. %c: updated while it runs.
export LLVM_PROFILE_FILE=$out/profiles/%m%c.profraw

programs() { find "$out/debug/build" -type f -executable ! -name '*.so' ! -name 'build?script*' "$@"; }
# Programs of earlier sources would add lines that no longer exist.
[ ! -d "$out/debug/build" ] || programs -delete
rm -rf "$out/profiles" "$out"/*.lcov

status=0 phases=()
for phase in "$@"; do [ "$phase" = sdk ] || phases+=("$phase"); done
ops/test.sh build "${phases[@]}" || status=1
if [[ " $* " == *" sdk "* ]]; then
    HOLDFAST_BIN=$out/debug COVERAGE_FILE=$out/python.coverage \
        ops/checks/python-sdk.sh --cov=src/holdfast --cov-report="lcov:$out/python.lcov" || status=1
fi

"$profdata" merge --sparse --failure-mode=all --output "$out/rust.profdata" "$out/profiles"/*.profraw
mapfile -t objects < <(programs -printf '--object=%p\n')
"$cov" export --format=lcov --skip-functions --instr-profile "$out/rust.profdata" "${objects[@]}" > "$out/rust.lcov"
python3 -B ops/coverage/report.py "$out"/*.lcov
exit $status

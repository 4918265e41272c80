#!/usr/bin/env bash
# Tests sync with external secret stores: a real cluster, the real OpenBao, and strict fakes of AWS, Azure and Google, all on loopback.
#
#   stores.sh            `ops/test.sh stores`: every case with every store, the vendors' SDKs, and the seeded fault runs
#   stores.sh short      `ops/test.sh sync`: the part for CI, which needs no vendor SDK
#   stores.sh measure    the benchmark and the outage measurement; exits with 1 if a target is missed
#   stores.sh TEST...    modules, classes or tests in cluster-tests/drills/stores/tests, such as test_reports.Aws
#
# HOLDFAST_BIN, for the last two: the directory with holdfast and holdfastd (default: target/debug, and target/release for measure).
# BAO: the program of OpenBao (default: it is installed in target/tools).
# test_faults.py and measure_*.py describe the variables that set their seeds and sizes.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
run_phase() {
    [ -z "${HOLDFAST_BIN:-}" ] || { echo "error: ops/test.sh $1 builds its own programs. Unset HOLDFAST_BIN, or name the tests." >&2; exit 2; }
    exec "$root/ops/test.sh" "$1"
}
profile=debug
case ${1:-long} in
    long) run_phase stores ;;
    short) run_phase sync ;;
    measure) tests=(measure_sync measure_outage) profile=release ;;
    *) tests=("$@") ;;
esac
HOLDFAST_BIN=$(realpath -m "${HOLDFAST_BIN:-$target/$profile}")
export HOLDFAST_BIN PYTHONPATH=$root/cluster-tests/drills/stores/tests:$root/cluster-tests/drills/stores:$root/ops/cli/e2e PYTHONPYCACHEPREFIX=$target/pycache
[ -x "$HOLDFAST_BIN/holdfast" ] || { echo "error: $HOLDFAST_BIN does not contain holdfast. Build it, or set HOLDFAST_BIN." >&2; exit 2; }

[ -n "${BAO:-}" ] || "$root/cluster-tests/testkit/install.sh" openbao > /dev/null
python=python3
[[ ${tests[*]} != *sdk_* ]] || python=$("$root/cluster-tests/testkit/install.sh" store-sdks)/bin/python
exec "$python" -W ignore::ResourceWarning -m unittest "${tests[@]}"

#!/usr/bin/env bash
# Tests sync with external secret stores: a real cluster, the real OpenBao, and strict fakes of AWS, Azure and Google, all on loopback.
#
#   stores.sh            the long form: every case with every store, the vendors' SDKs, and the seeded fault runs
#   stores.sh short      the part for CI, which needs no vendor SDK
#   stores.sh measure    the benchmark and the outage measurement; exits with 1 if a target is missed
#   stores.sh TEST...    modules, classes or tests in cluster-tests/drills/stores/tests, such as test_reports.Aws
#
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug, and target/release for measure).
# BAO: the program of OpenBao (default: it is installed in target/tools).
# test_faults.py and measure_*.py describe the variables that set their seeds and sizes.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
profile=debug
case ${1:-long} in
    long) tests=(sdk_fakes sdk_round_trip test_example test_conformance test_accounts test_reports test_behavior test_routes test_restore test_static_roles test_transit_seal test_faults) ;;
    short)
        tests=(
            test_example.Example
            test_conformance
            test_accounts
            test_totals
            test_faults.OracleCanFail
            test_reports.Vault.test_a_second_run_without_changes_writes_nothing_and_reads_no_value
            test_reports.Aws.test_only_what_holdfast_created_is_ever_deleted
            test_reports.Azure.test_an_empty_page_does_not_end_a_list
            test_reports.Gcp.test_an_existing_secret_is_taken_over_only_on_request_and_the_losing_value_is_kept
            test_behavior.Azure.test_an_edit_just_before_a_write_is_not_lost
            test_behavior.Aws.test_a_pull_fails_over_to_the_backup_and_returns
        )
        ;;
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

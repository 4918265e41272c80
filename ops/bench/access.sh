#!/usr/bin/env bash
# The time and memory of questions about past access, on one node. Exits with 1 if a limit is exceeded or an answer is wrong.
#
#   ops/bench/access.sh [RECORDS [LOGINS]]      default: 10000000 records, among them 20000 logins
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast (default: target/release). The default size needs 2 GB in TMPDIR.
cargo_profile=release
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../../cluster-tests/testkit/kit.sh"
export HOLDFAST_TIMEOUT=60s
cd "$home"
start_cluster 1
PYTHONPATH=$root/cluster-tests/drills/proofs python3 -uB "$root/ops/bench/access.py" kit "${nodes[1]}" "${1:-10000000}" "${2:-20000}"

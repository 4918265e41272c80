#!/usr/bin/env bash
# The time of a page of the list of people, of SCIM and of an access review, with 500 and with 5,000 people on one node.
# Exits with 1 above a limit.
#
#   ops/bench/people.sh
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast (default: target/release).
cargo_profile=release
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../../cluster-tests/testkit/kit.sh"
cd "$home"
start_cluster 1
PYTHONPATH=$root/cluster-tests/drills/proofs python3 -uB "$root/ops/bench/people.py" kit

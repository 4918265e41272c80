#!/usr/bin/env bash
# Sends seeded random requests under random ACL policies to Holdfast and to a real OpenBao. Exits with 1 unless both allow and deny the same
# requests and report the same capabilities. Differences are grouped, and each group has an example.
#
#   cluster-tests/drills/vault-policies.sh [PAIRS [SEED]]     pairs of policy set and request (default: 10000 and 1)
#
# HOLDFAST_BIN: the directory with holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../testkit/kit.sh"

start_bao
start_dev "$cheap_hashes"
OPENBAO_TOKEN=root HOLDFAST_TOKEN=$(cat "$home/dev/root-token") python3 -B cluster-tests/drills/vault-policies/compare.py \
    --openbao "$bao_url" --holdfast "$address" --ca "$home/dev/ca.pem" "$@"

#!/usr/bin/env bash
# Compares the answers of Holdfast to Vault's clients with those of a real OpenBao, which comes from PyPI.
# usage: cluster-tests/drills/compat.sh [--long] [SEED [STEPS]]     STEPS: random requests (default 500; with --long 10,000, which take three minutes)
. "$(dirname "$0")/../testkit/kit.sh"

steps=500
if [ "${1:-}" = --long ]; then steps=10000; shift; fi

start_bao
start_dev "$cheap_hashes"

# One more server of each kind, which nobody has initialized.
port=$(testkit ports 2)
mkdir "$home/new-bao"
cat > "$home/new-bao.hcl" << END
api_addr = "http://127.0.0.1:$port"
cluster_addr = "https://127.0.0.1:$((port + 1))"
unsafe_allow_api_audit_creation = true
storage "raft" {
  path = "$home/new-bao"
  performance_multiplier = 1
}
listener "tcp" {
  address = "127.0.0.1:$port"
  tls_disable = true
  disable_unauthed_rekey_endpoints = false
  disable_unauthed_generate_root_endpoints = false
}
END
start_server 'server started' bao server -config="$home/new-bao.hcl"
create_cluster 1 --seal none
# Clients of Vault know no setup code.
rm "$home/kit/node1/data/setup-code"
start_node 1 vault.unauthenticated_shares=true
await "the node listens" grep 'is uninitialized' "$home/node1.log"

python3 -B cluster-tests/drills/compat/compare.py "$bao_url" root "$address" "$(cat "$home/dev/root-token")" "$home/dev/ca.pem" \
    "http://127.0.0.1:$port" "${urls[1]}" "$home/kit/ca.pem" "${1:-1}" "${2:-$steps}"

#!/usr/bin/env bash
# Checkpoints and proofs on a cluster of three: mutations against both verifiers, an independent Merkle library, archived records, a node
# that joins by snapshot, a lost leader, and a restore.
#
#   cluster-tests/drills/proofs.sh [MUTATIONS [SEED]]      default: 20000 and 1; with 0 there are none
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast (default: target/debug). The independent library needs the Debian packages
# golang-go and golang-golang-x-mod-dev.
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../testkit/kit.sh"
export HOLDFAST_TIMEOUT=60s HOLDFAST_YES=true
cd "$home"
port=$(testkit ports 16) await_seconds=180
settings=("backup.to=$home/backups" "checkpoints.to=$home/published" storage.segment_bytes=262144 replication.entries_kept=10)

plan() { echo "--node=id=$1,zone=z$1,client=127.0.0.1:$((port + $1)),peer=127.0.0.1:$((port + 10 + $1))"; }
stop() { for node; do kill -9 "${nodes[node]}" && { wait "${nodes[node]}" 2> /dev/null || true; }; done; }
eventually() { await "$* succeeds" "$@"; }
verified() {
    holdfast audit verify --keys keys --proof "$@" > /dev/null
    python3 "$root/ops/audit/verify-audit.py" --keys keys --proof "$@" > /dev/null
}
# refused TEXT COMMAND...
refused() {
    local text=$1
    shift
    if "$@" > attempt.log 2>&1 || ! grep -q "$text" attempt.log; then fail "expected '$text' from $*: $(cat attempt.log)"; fi
}
renew_keys() { mv keys old.keys && holdfast audit keys --out keys; }
is_archived() {
    curl -sSf --noproxy '*' --cacert kit/ca.pem -H "authorization: Bearer $(< kit/root-token)" \
        "${urls[$1]}/api/v1/audit/head" | field 'd["held_seq"]' | awk '{ exit $1 < 5000 }'
}

start_cluster 3 "${settings[@]}" journal.keep_ms=1000
eventually holdfast audit checkpoint --out small.checkpoint
holdfast audit keys --out keys

if [ "${1:-20000}" -gt 0 ]; then
    say "mutations"
    mkdir mutations && (cd mutations && python3 -B "$root/cluster-tests/drills/proofs/mutations.py" "${1:-20000}" "${2:-1}")
fi

say "proofs across tiles, also of archived records"
python3 -B "$root/cluster-tests/drills/proofs/load.py" kit 9000
holdfast audit checkpoint --out middle.checkpoint
python3 -B "$root/cluster-tests/drills/proofs/load.py" kit 21000
holdfast audit checkpoint --out large.checkpoint
for node in 1 2 3; do eventually is_archived $node; done
for record in 1 2 4095 4096 4097 8192 8193 9000 16384 16385 20480 20481 21000; do
    holdfast audit prove $record --out "$record.proof" -q
    [ $record -gt 9000 ] || holdfast audit prove $record --checkpoint middle.checkpoint --out "$record-middle.proof" -q
done
holdfast audit prove --from small.checkpoint --checkpoint middle.checkpoint --out small-middle.proof
for old in small middle large; do holdfast audit prove --from $old.checkpoint --checkpoint large.checkpoint --out $old-large.proof; done
verified ./*.proof
holdfast audit export --out journal.hfj -q
holdfast audit verify --keys keys --checkpoint small.checkpoint middle.checkpoint large.checkpoint --bundle journal.hfj
eventually cmp large.checkpoint published/latest.checkpoint

say "an independent Merkle library"
if command -v go > /dev/null && [ -d /usr/share/gocode/src/golang.org/x/mod ]; then
    GO111MODULE=off GOPATH=/usr/share/gocode CGO_ENABLED=0 go build -o independent "$root/cluster-tests/drills/proofs/independent.go"
    ./independent keys ./*.proof
    sed 's/^index 4096$/index 4097/' 4097.proof > moved
    refused "invalid transparency proof" ./independent keys moved
else
    echo "NOT CHECKED: the independent Merkle library needs golang-go and golang-golang-x-mod-dev"
    [ -z "${CI-}" ] || exit 1
fi

say "a node joins by snapshot, and its signature is needed"
for node in 1 2 3; do holdfast --addr "${urls[node]}" cluster raft-snapshot -q; done
holdfastd kit --out kit --add "$(plan 4)" > /dev/null
start_node 4 "${settings[@]}" journal.keep_ms=1000
holdfast cluster add-learner 4 --zone z4 --peer-address "127.0.0.1:$((port + 14))" --client-address "127.0.0.1:$((port + 4))"
eventually holdfast cluster promote 4
eventually holdfast cluster remove 3
stop 3 1
eventually holdfast audit checkpoint --out joined.checkpoint
grep -q node-4 joined.checkpoint || fail "node 4 did not sign"
refused "the key file must be renewed" holdfast audit verify --keys keys --checkpoint joined.checkpoint
renew_keys
eventually holdfast --addr "https://127.0.0.1:$((port + 4))" audit prove 4097 --out joined.proof
holdfast audit prove --from small.checkpoint --out small-joined.proof
verified ./*.proof

say "a restore"
holdfast snapshot save --name earlier
holdfast audit checkpoint --out discarded.checkpoint
stop 2 4
mv kit lost
holdfastd kit --out kit --around lost/node1 "$(plan 5)" > /dev/null
holdfastd restore --config kit/node5/holdfast.toml --from backups --take-over --name earlier --kit kit --token-file kit/root-token > /dev/null
start_node 5 "${settings[@]}" checkpoints.every_ms=5000
eventually holdfast audit prove 8193 --out restored.proof
eventually holdfast audit prove --from middle.checkpoint --out middle-restored.proof
grep -qv /e1/ < <(grep /r1$ middle-restored.proof) || fail "the new epoch does not continue the tree"
renew_keys
verified ./*.proof
holdfast audit verify --keys keys --checkpoint discarded.checkpoint
refused "has discarded the records" holdfast audit prove --from discarded.checkpoint
holdfast audit report --framework pci --out report
holdfast audit verify --keys keys --report report
grep -q cluster.restored report/evidence.csv || fail "the report does not list the restore"
say "passed"

#!/usr/bin/env bash
# The workload that profile-guided optimization learns from, on three nodes. The compiler optimizes what it never runs for size, so it covers
# gRPC, REST and the Vault API, the CLI's daily commands, the audit log, a snapshot and a start. Exits with 1 if a call fails.
#
# HOLDFAST_BIN: the directory with holdfastd, holdfast and ops-bench (default: target/debug).
# HOLDFAST_TRAINING_SECONDS: about how long each of the two timed parts runs (default: 24).
seconds=${HOLDFAST_TRAINING_SECONDS:-24}
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../../cluster-tests/testkit/kit.sh"
start_cluster 3

# A node writes its profile only when it exits normally.
stop_node() {
    kill "${nodes[$1]}"
    wait "${nodes[$1]}" || fail "node $1 did not stop cleanly"
}

say "REST and the Vault API"
python3 -B ops/dist/train_http.py "$home/kit" --seconds "$seconds"

say "the CLI"
export HOLDFAST_ENV=staging
for number in $(seq $((seconds * 100))); do echo "KEY_$number=$RANDOM-$RANDOM-$RANDOM-$RANDOM"; done > "$home/large.env"
head -20 "$home/large.env" > "$home/small.env"
holdfast import -q "$home/large.env" --prefix large/ > /dev/null
holdfast import -q "$home/small.env" --prefix small/ > /dev/null
for _ in $(seq "$seconds"); do
    holdfast run -q --prefix small/ -- true
    holdfast ls --recursive > /dev/null
    holdfast audit query --operation secret.put --limit 100 > /dev/null
done
holdfast audit verify -q > /dev/null
holdfast cluster raft-snapshot -q --node 3 > /dev/null

say "gRPC"
# Not the benchmarks' numbers of callers and policies, so that those measure other work than the profile has seen.
"$bin/ops-bench" --attach "$HOLDFAST_CONFIG" --only reads,writes,many,stream --in-flight 2,24 --policies 5 --rounds 1 \
    --seconds $(((seconds + 5) / 6))

say "a start from a snapshot and a log"
stop_node 3
start_node 3
testkit wait "$home" 3

for node in "${!nodes[@]}"; do stop_node "$node"; done

#!/usr/bin/env bash
# Shows that the chaos runner's invariants can fail: each run has one bug planted in the debug server, and must report that violation.
# It needs root, for network namespaces. Usage: cluster-tests/drills/chaos-planted-bugs.sh [BUG…]
set -euo pipefail
cd "$(dirname "$0")/../.."

bin=${HOLDFAST_BIN:-${CARGO_TARGET_DIR:-target}/debug}
out=$(mktemp -d)

# The bug, the fault that exposes it, how long that lasts, and a part of the invariant that must be reported first.
cases="lease-read isolate 3s no stale reads|linearizability|no unaudited reads|journal
refusal-forgotten late-request 0s journal
ready-when-cut-off isolate 30s says that it is ready
cut-off-not-reported isolate 30s told that it is cut off
watch-skips-changes hand-over 0s a watch delivers every change
missing-records-ignored kill 6s no audit record is lost
receipts-not-in-snapshots snapshot 0s snapshot"

write_plan() {
    cat << END
about = "One fault that exposes a planted bug"
for = "3m"
rest = "1s"
operations_min = 100
settings = ["replication.snapshot_entries=200", "replication.entries_kept=20"]
workload = { clients = 6, keys = 8, keys_for = "3s", rate = 80, timeout = "2s", value_bytes_max = 100 }
fault = [{ kind = "$1", lasts = "$2" }]
END
}

missed=0
while read -r bug fault lasts invariant; do
    [[ $# -eq 0 || " $* " == *" $bug "* ]] || continue
    write_plan "$fault" "$lasts" > "$out/$bug.toml"
    HOLDFAST_FAULT=bug:$bug "$bin/holdfast-chaos" run "$out/$bug.toml" --out "$out/$bug" > "$out/$bug.txt" 2> "$out/$bug.log" < /dev/null || true
    if grep -q '^FAILED' "$out/$bug.txt" && grep -qE "^VIOLATED: .*($invariant)" "$out/$bug.txt"; then
        echo "found $bug: $(sed -n 2p "$out/$bug.txt")"
    else
        echo "MISSED $bug; see $out/$bug.txt and $out/$bug.log"
        missed=1
    fi
done <<< "$cases"
[[ $missed -eq 1 ]] || rm -rf "$out"
exit $missed

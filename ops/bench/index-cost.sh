#!/usr/bin/env bash
# What the index of the journal takes from reads: three nodes on this machine answer as many reads as they can, and the CPU time of their
# indexing threads is divided by that of the nodes. Exits with 1 above 5 %, or if an index falls more than 20,000 records behind, which is about
# two seconds of reads.
#
#   ops/bench/index-cost.sh [SECONDS]      reads for so long (default: 20)
#
# HOLDFAST_BIN names a directory with holdfastd, holdfast and ops-bench; without it the dist build is made and used.
. "$(dirname "$0")/measuring.sh"
. cluster-tests/testkit/kit.sh
seconds=${1:-20}

# Nanoseconds of the indexing threads. A thread may end while it is looked at.
indexing() {
    local node task used sum=0
    for node in "${nodes[@]}"; do
        for task in "/proc/$node/task/"*; do
            if grep -qx journal-index "$task/comm" 2> /dev/null && read -r used _ < "$task/schedstat"; then sum=$((sum + used)); fi
        done
    done
    echo "$sum"
}
# Ticks of the nodes with all their threads.
working() { for node in "${nodes[@]}"; do sed 's/.*) //' "/proc/$node/stat"; done | awk '{ticks += $12 + $13} END {print ticks}'; }

create_cluster 3
port=$(testkit ports 3)
for node in 1 2 3; do start_node $node "listen.health=127.0.0.1:$((port + node - 1))"; done
testkit wait "$home" 1 2 3

index=$(indexing) nodes_before=$(working)
"$bin/ops-bench" --attach "$home/kit/client.toml" --only reads --in-flight 256 --seconds "$seconds" --rounds 1 --policies 0 &
reader=$!
while kill -0 $reader 2> /dev/null; do
    sleep 5 # the period of this gauge
    curl -fsS --noproxy '*' "http://127.0.0.1:[$port-$((port + 2))]/metrics" | sed -n 's/^holdfast_journal_unindexed_records //p'
done > "$home/lag"
wait $reader
# The threads give way to requests, and index the last records after them.
last=0
until now=$(indexing) && [ $((now - last)) -lt 20000000 ]; do last=$now; sleep 1; done
python3 - "$((now - index))" "$(($(working) - nodes_before))" "$(getconf CLK_TCK)" "$home/lag" <<'PY'
import sys
index, nodes = int(sys.argv[1]) / 1e9, int(sys.argv[2]) / int(sys.argv[3])
if nodes < 1 or index <= 0:
    sys.exit("the nodes or their indexing threads did not work: this says nothing")
share = 100 * index / nodes
print(f"indexing took {index:.2f} s of CPU, {share:.1f} % of the {nodes:.1f} s of all nodes; it may take 5 %")
lags = sorted(float(line) for line in open(sys.argv[4]))
print(f"records not yet indexed, in {len(lags)} samples: median {lags[len(lags) // 2]:.0f}, most {lags[-1]:.0f}; 20000 are allowed")
sys.exit(share > 5 or lags[-1] > 20000)
PY

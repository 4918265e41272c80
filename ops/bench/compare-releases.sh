#!/usr/bin/env bash
# Throughput and CPU of audited reads and of writes in two releases: two clusters of three on this machine are asked in turns. The CPU time
# of their nodes is divided by the records that were written. Prints the medians of the rounds. Exits with 1 where the newer release is
# more than 2 % worse than the older one in any of them.
#
#   ops/bench/compare-releases.sh OLD NEW [ROUNDS]      folders with holdfastd and holdfast of each release; NEW also has ops-bench
set -euo pipefail
[ $# -ge 2 ] || { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
old=$(cd "$1" && pwd) new=$(cd "$2" && pwd)
rounds=${3:-15}
. "$(dirname "$0")/../../cluster-tests/testkit/kit.sh"

ask() { HOLDFAST_CONFIG=$home/$1/kit/client.toml "$new/holdfast" "${@:2}"; }
start() { # name, folder of the programs
    home=$home/$1 bin=$2 start_cluster 3
    printf '%s\n' "${nodes[@]}" > "$home/$1.pids"
}
# Ticks of the processor that the nodes have used.
used() { sed 's/.*) //' $(sed 's:.*:/proc/&/stat:' "$home/$1.pids") | awk '{ticks += $12 + $13} END {print ticks}'; }
records() { ask "$1" cluster status -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["seq"])'; }
# Nodes go on storing values for a while after writes. That is a cost of their own round, and must not slow the next one.
settle() {
    local before
    for _ in $(seq 20); do
        before=$(used "$1")
        sleep 0.5
        [ $(($(used "$1") - before)) -gt 5 ] || return 0
    done
}
round() { # name, work, where its figures go
    local ticks records rate
    records=$(records "$1") ticks=$(used "$1")
    "$new/ops-bench" --attach "$home/$1/kit/client.toml" --only "$2" --in-flight 64 --seconds 3 --rounds 1 --policies 0 --json "$home/round.json" > /dev/null
    settle "$1"
    ticks=$(($(used "$1") - ticks)) records=$(($(records "$1") - records))
    rate=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["cases"][0]["per_second"])' < "$home/round.json")
    echo "$ticks $records $rate" >> "$3"
    # Otherwise the nodes would take their idle snapshots during later rounds.
    if [ "$2" = writes ]; then for node in 1 2 3; do ask "$1" cluster raft-snapshot --node "$node" -q > /dev/null; done; fi
}

mkdir "$home/old" "$home/new"
start old "$old"
start new "$new"
for work in reads writes; do
    for name in old new; do round $name $work /dev/null; done
    for number in $(seq "$rounds"); do
        # Whoever comes second finds a warmer processor: they take turns.
        if [ $((number % 2)) = 0 ]; then order="old new"; else order="new old"; fi
        for name in $order; do round $name $work "$home/$name.$work"; done
    done
done
python3 - "$home" "$(getconf CLK_TCK)" <<'PY'
import statistics, sys
home, tick = sys.argv[1], 1e6 / int(sys.argv[2])
is_worse = False
for work in ("reads", "writes"):
    rounds = [[list(map(float, line.split())) for line in open(f"{home}/{name}.{work}")] for name in ("old", "new")]
    cpu = [[tick * ticks / records for ticks, records, _ in release] for release in rounds]
    rate = [[per_second for _, _, per_second in release] for release in rounds]
    for what, figures, worse in (("µs of CPU each", cpu, 1), ("a second", rate, -1)):
        more = [100 * (new / old - 1) for old, new in zip(*figures)]
        old, new = map(statistics.median, figures)
        spread = f"{len(more)} rounds, {min(more):+.1f} to {max(more):+.1f} %"
        print(f"{work}, {what}: {old:.0f} in the older release, {new:.0f} in the newer: {statistics.median(more):+.1f} % ({spread})")
        is_worse |= worse * statistics.median(more) > 2
sys.exit(is_worse)
PY

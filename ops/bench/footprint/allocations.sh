#!/usr/bin/env bash
# Counts heap allocations and their bytes per audited read and per write of 1 KiB, in three nodes together, with 64 calls in flight.
# Needs x86-64, a C compiler and a holdfastd with symbols. A debug build will do.
#
#   ops/bench/footprint/allocations.sh [SECONDS]      counts each for so long (default: 10)
#
# HOLDFAST_BIN names a directory with holdfastd, holdfast and ops-bench; without it the release build is made and used.
set -euo pipefail
# shellcheck source=ops/bench/measuring.sh
. "$(dirname "$0")/../measuring.sh"
programs=$(cd "$bin" && pwd)
. cluster-tests/testkit/kit.sh
seconds=${1:-10}
# The benchmark first writes 2,048 secrets.
WARM_RECORDS=3000

# An assignment of its offset to a variable of its name, for each function of mimalloc that allocates or frees.
offsets() { nm "$programs/holdfastd" | awk '$3 ~ /^mi_(w?[mz]alloc|free)[a-z_]*$/ {printf "%s=%s ", $3, $1}'; }
records() { "$bin/holdfast" cluster status | awk '$1 == "journal" {print $3 + 0}'; }
counts() { echo "$(records) $(od -An -t u8 "$home/counts")"; }

bin=$home/bin
mkdir "$bin"
ln -s "$programs/holdfast" "$bin"
cc -O2 -shared -fPIC -o "$home/count.so" ops/bench/footprint/count_allocations.c
head -c 16 /dev/zero > "$home/counts"
cat > "$bin/holdfastd" << EOF
#!/bin/sh
$(offsets) COUNTS_FILE='$home/counts' LD_PRELOAD='$home/count.so' exec '$programs/holdfastd' "\$@"
EOF
chmod +x "$bin/holdfastd"
start_cluster 3

for work in reads writes; do
    warm=$(($(records) + WARM_RECORDS))
    "$programs/ops-bench" --attach "$home/kit/client.toml" --only $work --in-flight 64 --seconds 3600 --rounds 1 --policies 0 \
        > "$home/bench.log" 2>&1 &
    bench=$!
    while [ "$(records)" -lt $warm ]; do
        kill -0 $bench 2> /dev/null || fail "ops-bench has ended: $(cat "$home/bench.log")"
        sleep 1
    done
    # Until then, nodes still move the first secrets into their databases.
    sleep 6
    before=$(counts)
    sleep "$seconds"
    echo "$before $(counts)" | awk -v work=$work '{calls = $4 - $1
        printf "%s: %.0f allocations and %.1f KiB per call (%d calls)\n", work, ($5 - $2) / calls, ($6 - $3) / calls / 1024, calls}'
    kill $bench
done

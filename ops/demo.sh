#!/usr/bin/env bash
# The first command: builds Holdfast, starts a cluster of three, imports a real dotenv file, reads a value back from every node, verifies the
# journal of every node, and says so. Everything it starts it ends.
#
# HOLDFAST_BIN: folder with holdfastd and holdfast. Without it they are built with the profile `demo`: built sooner, and slower
# than a release.
# HOLDFAST_DEMO_PORT: the nodes listen from this port on (default 7100).
set -euo pipefail
cd "$(dirname "$0")/.."
port=${HOLDFAST_DEMO_PORT:-7100}
cores=$(nproc 2> /dev/null || echo 2)
started=$SECONDS

step() { printf '\n== %s\n' "$*"; }
took() { local seconds=$((SECONDS - started)); printf '%d min %02d s' $((seconds / 60)) $((seconds % 60)); }

bin=${HOLDFAST_BIN:-${CARGO_TARGET_DIR:-target}/demo}
if [ -n "${HOLDFAST_BIN:-}" ]; then
    echo "A cluster of three in less than a minute."
elif [ -x "$bin/holdfastd" ] && [ -x "$bin/holdfast" ]; then
    echo "A cluster of three in less than a minute, and the time that it takes to build what has changed."
else
    echo "A cluster of three in about $((14 / cores + 1)) minutes with $cores cores. Nearly all of that is for building it, the first time only."
fi

if [ -z "${HOLDFAST_BIN:-}" ]; then
    step "1 of 4: build the server and the command line"
    # The compiler is faster if its allocator uses huge pages, and keeps them.
    # It is also faster without lints, and with the simpler calls that partial RELRO allows.
    # The extra job is for the command line, which is compiled whenever the server's crates leave a core idle.
    MALLOC_CONF=thp:always,metadata_thp:always,dirty_decay_ms:-1,narenas:1 \
        CARGO_BUILD_JOBS=${CARGO_BUILD_JOBS:-$((cores + 1))} RUSTC_WORKSPACE_WRAPPER=$PWD/ops/dist/server-first.sh \
        CARGO_BUILD_RUSTFLAGS="--cap-lints allow -Crelro-level=partial" \
        cargo build --profile demo --no-default-features -p node --bin holdfastd -p ops-cli --bin holdfast
    echo "built after $(took)"
fi

step "2 of 4: start three nodes"
work=$(mktemp -d)
"$bin/holdfastd" dev --data "$work/dev" --port "$port" > "$work/server.log" 2>&1 &
server=$!
trap 'kill "$server" 2>/dev/null || true; wait "$server" 2>/dev/null || true; rm -rf "$work"' EXIT

printf 'waiting until they have a leader '
for at in $(seq 600); do
    grep -qx ready "$work/server.log" && break
    [ $((at % 10)) != 0 ] || printf .
    kill -0 "$server" 2>/dev/null || { cat "$work/server.log" >&2; exit 1; }
    sleep 0.1
done
echo
grep -qx ready "$work/server.log" || { echo "no cluster within a minute" >&2; cat "$work/server.log" >&2; exit 1; }

export HOLDFAST_CONFIG="$work/dev/client.toml"
holdfast=$bin/holdfast
file=ops/deploy/examples/orders.env
entries=$(grep -cE '^(export )?[A-Z_0-9]+=' "$file")
"$holdfast" cluster status

step "3 of 4: import $file, and read a value back from every node"
"$holdfast" import "$file" --env development --prefix orders/
for node in 1 2 3; do
    value=$("$holdfast" --addr "https://127.0.0.1:$((port + node))" secret get orders/DB_PASSWORD --env development -o raw)
    [ "$value" = 'p@ss w0rd with $dollar and #hash' ] || { echo "node $node answered something else" >&2; exit 1; }
    echo "node $node answers orders/DB_PASSWORD as it was imported"
done

step "4 of 4: who did that? The journal knows, and every node has the same"
"$holdfast" audit query --limit 5
"$holdfast" audit verify --all-nodes

printf '\nDone: %s entries imported, read back from every node, and every journal verifies. It took %s.\n' "$entries" "$(took)"
cat << END

To see the web UI, start a cluster with example data, and open the link that it prints:

  export PATH=$(cd "$bin" && pwd):\$PATH
  holdfastd dev --data ./dev --sample

ops/docs/use/tour.md shows the rest in ten minutes: Python, rotation, scanning, break-glass and audit reports.
END

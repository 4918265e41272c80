#!/usr/bin/env bash
# Founds a cluster of three and a standby with the programs of a release, has it store something of every area, and packs that for check.sh, with what the
# release answers. Run it once for each release that lands, and commit RELEASE.tar.gz.
#
#   ops/released/make.sh BIN RELEASE [PORT]
#
# BIN is a folder with holdfastd and holdfast, a debug build; RELEASE its commit. The cluster listens on 127.0.0.1 from PORT on, here and in
# every check of it. The default is 26000.
set -euo pipefail
[ $# -ge 2 ] || { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd)
bin=$(cd "$1" && pwd) release=$2 port=${3:-26000}
program=$bin/holdfast
. "$here/cluster.sh"
home=$(mktemp -d)
trap 'code=$?; end_nodes; if [ "$code" = 0 ]; then rm -rf "$home"; else tail -n 5 "$home/log"; echo "make: the logs are in $home"; fi >&2' EXIT
export HOLDFAST_CONFIG=$home/kit/client.toml XDG_STATE_HOME=$home/state

# same NAME COMMAND…: keeps the answer, without what passes: numbers of the request, and fields that $passing names.
same() {
    local name=$1
    shift
    "$@" | python3 -c 'import json, sys
passing = set(sys.argv[1].split())
def lasting(value, passing=passing):
    if isinstance(value, dict):
        return {name: lasting(inner) for name, inner in value.items() if name not in passing}
    return [lasting(inner) for inner in value] if isinstance(value, list) else value
json.dump(lasting(json.load(sys.stdin), passing | {"index", "request_id"}), sys.stdout)' "${passing-}" > "expected/$name.json"
}
# promise WHAT COMMAND…: what every later release has to do, this one does, too.
promise() {
    local what=$1
    shift
    "$@" > out 2>&1 || { cat out >&2; echo "make: the release itself breaks this: $what" >&2; exit 1; }
}
# What can be done only once is left to the check.
once() { :; }
# until_gone PATTERN: waits until no file fits.
until_gone() {
    local until=$((SECONDS + 60))
    while compgen -G "$1" > /dev/null; do
        [ "$SECONDS" -lt "$until" ] || { grep -hE 'WARN|ERROR' node?.log | tail >&2; echo "make: still there after a minute: $1" >&2; exit 1; }
        sleep 0.2
    done
}

cd "$home"
mkdir -p kept/logins kept/witness expected
"$bin/holdfastd" kit --out kit --port "$port" > /dev/null
# Clients know only the voters.
cp kit/client.toml voters.toml
"$bin/holdfastd" kit --out kit --add --node "id=4,zone=west,client=127.0.0.1:$((port + 4)),peer=127.0.0.1:$((port + 104))" > /dev/null
mv voters.toml kit/client.toml
DAYS=36500 python3 "$here/../../cluster-tests/drills/compat/logins.py" kept/logins pipelines vault ci
# Small files of log and journal: most of a large one would be empty.
# Cheap password hashes keep the check short. The data of 0.3.0 has the default costs.
for node in 1 2 3 4; do
    sed -i -e 's|^segment_bytes = .*|segment_bytes = 262144|' -e 's|^entries_kept = .*|entries_kept = 1|' -e '/^\[backup\]/a to = "../../set"' \
        -e 's|^password_memory_kib = .*|password_memory_kib = 64|' \
        -e '/^client_key = /a client_ca = "../../kept/logins/clients.pem"' "kit/node$node/holdfast.toml"
done
# Records leave the nodes at once here. In the check they stay.
start_nodes HOLDFAST_JOURNAL_KEEP_MS=1
for area in "${areas[@]}"; do
    echo "store: $area"
    "store_$area" > log 2>&1
done
for area in "${areas[@]}"; do
    echo "ask: $area"
    "ask_$area"
done

# One secret changes until two files of the journal are full: a follower drops its first file, which may end later than that of the leader,
# only once all of its records are archived.
# The retention of production would keep those files, so it is suspended meanwhile.
holdfast audit retention delete -e production
printf x | holdfast secret put much/said - -e changing
until [ -e kit/node1/data/journal/0000000100000004.seg ]; do
    mapfile -t said < <(python3 -c 'import secrets
for number in range(16): print(f"--custom=entry-{number}={secrets.token_hex(255)}")')
    holdfast secret metadata much/said -e changing "${said[@]}" > log
done
holdfast secret metadata much/said -e changing --custom entry=short > log
until_gone 'kit/node*/data/journal/0000000100000001.seg'
holdfast audit retention put 400d -e production

# What is wrapped and opened again stands in the log alone. It fills the second file of that, too, and a snapshot lets go of both files.
until [ "$(find kit -path '*/wal/0000000000000004.seg' | wc -l)" = 4 ]; do
    head -c 30000 /dev/urandom | holdfast wrap - -o raw > wrapped
    holdfast unwrap @wrapped -o raw > log
done
holdfast snapshot save
holdfast snapshot prune --keep 1
printf last | holdfast secret put last/written - -e changing
holdfast snapshot save --incremental
holdfast audit verify | grep -oE '[0-9]+:[0-9a-f]{64}' | tail -n 1 > expected/head
# Each node hears within a second that set/ needs no more of its log.
sleep 1
for node in 1 2 3 4; do holdfast cluster raft-snapshot --addr "https://127.0.0.1:$((port + node))"; done
until_gone 'kit/node*/data/wal/000000000000000[12].seg'
for node in "${nodes[@]}"; do
    kill "$node"
    wait "$node"
done
nodes=()
end_nodes

printf '%s\n' "${areas[@]}" > areas
# The index of the journal is built anew, and of two snapshots the newer one is enough.
rm -rf kit/node*/data/index kit/node*/data/backups
for node in 1 2 3 4; do find "kit/node$node/data/snapshots" -type f | sort | head -n -1 | xargs -r rm; done
tar --owner=0 --group=0 --numeric-owner -cf - areas expected kept kit pw reader.token set | gzip -9 > "$here/$release.tar.gz"
ls -l "$here/$release.tar.gz"

#!/usr/bin/env bash
# Starts the programs of this build on data that an earlier release stored, and asks for everything that the release had answered.
# A difference is a broken promise: an upgrade would lose or change something. Ends with 1 when there is one.
#
#   ops/released/check.sh               every release that has a file here; from 0.4.0 on, only the areas that it added or changed
#   ops/released/check.sh 2779ac7       one of them, with all its areas
#
# HOLDFAST_BIN: folder of holdfastd and holdfast, a debug build (default: target/debug).
#
# What is asked stands in areas/, beside what make.sh has a release store. The clusters listen on 127.0.0.1, on the ports that the files name:
# 25601 to 25703 for 2779ac7, 26201 to 26303 for b73c0dc3, 26681 to 26784 for 3dd53686, and 26001 to 26104 where make.sh was told no others.
# No connection in them leads to another machine.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."

bin=$(cd "${HOLDFAST_BIN:-${CARGO_TARGET_DIR:-target}/debug}" && pwd)
program=$bin/holdfast
. "$here/cluster.sh"
home='' kept=0 broken=0
declare -A only_areas=()
trap 'end_nodes; rm -rf "$home"' EXIT
# One process compares all answers: starting Python for each takes longer than the request.
coproc comparer { python3 -S "$here/compare.py"; }

# promise WHAT COMMAND…: the command has to succeed; its last words are shown when it does not.
promise() {
    local what=$1
    shift
    if "$@" > "$home/out" 2> "$home/err"; then
        kept=$((kept + 1))
    else
        broken=$((broken + 1))
        printf 'broken: %s\n' "$what"
        tail -n 5 "$home/err" "$home/out" | cut -c1-300 | sed 's/^/    /'
    fi
}
# What can be done only once, and so is left out by make.sh.
once() { promise "$@"; }
# same NAME COMMAND…: the command prints what the release had printed. Where the release was not asked that, it is not asked here.
same() {
    local name=$1
    shift
    [ ! -e "expected/$name.json" ] || promise "the same answer: $name" answers "expected/$name.json" "$@"
}

# answers FILE COMMAND…: the command prints the JSON in the file. There may be new fields; an export has to be the same.
answers() {
    local expected=$1 differences
    shift
    "$@" > "$home/answer" || return
    printf '%s\t%s\n' "$PWD/$expected" "$home/answer" >&"${comparer[1]}" || return
    IFS= read -r -d '' -u "${comparer[0]}" differences || return
    [ -z "$differences" ] || { printf '%s\n' "$differences" >&2; return 1; }
}

# Everything that a client of the release relies on.
ask() {
    local all
    all=$(cat areas 2> /dev/null || echo basics)
    for area in ${only_areas[${all##*$'\n'}]:-$all}; do "ask_$area"; done
    promise "the journal goes on from its head" holdfast audit verify --all-nodes --expect-head "$(cat expected/head)"
}
new_version() { printf new | holdfast secret put app/db/password - -e staging; }

check() {
    local release=$1 stored
    home=$(mktemp -d)
    tar -C "$home" -xzf "$here/$release.tar.gz"
    cd "$home"
    export HOLDFAST_CONFIG=$home/kit/client.toml XDG_STATE_HOME=$home/state
    # The certificates of a kit are good for a year.
    "$bin/holdfastd" kit --out kit --renew > /dev/null
    # Tokens and values end by the servers' clocks: a debug build takes the time at which the data was stored.
    stored=$(stat -c %Y expected/head)
    if start_nodes HOLDFAST_CLOCK_OFFSET_MS=$(((stored - $(date +%s)) * 1000)); then
        ask
        promise "a new version" new_version
    else
        broken=$((broken + 1))
        echo "broken: a cluster starts on the data of $release"
        tail -n 3 status node*.log | cut -c1-300
    fi
    end_nodes
    cd "$here/../.."
    rm -rf "$home"
}

if [ $# = 0 ]; then
    # For the time budget of CI. The data of 0.3.0 has the other areas. The key is the last area that a release stored.
    only_areas[grants]='standby witness integrations exposures changes grants' # 0.4.0
    only_areas[folders]='exposures changes final_answers credentials admin_requests folders' # 0.5.0
    only_areas[reviews]='proxies admissions scoped_tokens memberships comparisons kept_forms lifecycle scim reviews' # 0.6.0
    for file in "$here"/*.tar.gz; do set -- "$@" "$(basename "$file" .tar.gz)"; done
fi
# The ports are fixed, so two checks take turns.
exec 9< "$here/check.sh"
flock 9
for release in "$@"; do check "$release"; done
echo "released data: $kept promises kept, $broken broken"
[ "$broken" = 0 ]

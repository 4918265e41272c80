# shellcheck shell=bash disable=SC2034 # the variables are for the script that sources this
# The test kit for shell scripts. Changes to the checkout, `root`, and creates the temporary folder `home`. When the script ends, its background
# processes are stopped and the folder is removed. `bin` has the programs: HOLDFAST_BIN, or those of `cargo_profile` (default: debug).
set -euo pipefail
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
bin=$(realpath -m "${HOLDFAST_BIN:-$target/${cargo_profile:-debug}}")
main_script=$(realpath -m -- "$0")
cd "$root"
home=$(mktemp -d) nodes=()
export PYTHONPATH=$root/cluster-tests${PYTHONPATH:+:$PYTHONPATH} XDG_STATE_HOME=$home/state
unset HOLDFAST_TOKEN HOLDFAST_TOKEN_FILE HOLDFAST_ADDR
# `start_node` applies busy-machine.conf, unless TESTKIT_SHIPPED_DEFAULTS is exported. Benchmarks measure what is shipped.
[[ $main_script != "$root"/ops/bench/* ]] || export TESTKIT_SHIPPED_DEFAULTS=1

cleanup() {
    # shellcheck disable=SC2046 # each number is a word
    kill $(jobs -pr) 2> /dev/null || true
    wait 2> /dev/null || true
    rm -rf "$home"
}
trap cleanup EXIT
say() { printf '\n== %s\n' "$*"; }
fail() { printf '%s: %s\n' "$(basename "$0" .sh)" "$*" >&2; exit 1; }
expect() { [ "$2" = "$3" ] || fail "$1: expected '$3', got '$2'"; }
# field EXPRESSION: evaluates a Python expression on the JSON document `d` from standard input.
field() { python3 -c "import json, sys; d = json.load(sys.stdin); print($1)"; }
testkit() { HOLDFAST_BIN=$bin python3 -B -m testkit "$@"; }
# tool NAME: installs it, and prints its folder.
tool() { "$root/cluster-tests/testkit/install.sh" "$1"; }

# require PROGRAM...: ends the script if one is missing. In CI, that is a failure.
require() {
    local program
    for program; do
        command -v "$program" > /dev/null || compgen -G "/usr/lib/postgresql/*/bin/$program" > /dev/null && continue
        echo "NOT CHECKED: the $(basename "$0" .sh) drill, because $program is not installed"
        [ -z "${CI:-}" ]
        exit
    done
}

# await WHAT COMMAND...: repeats the command until it succeeds, for at most `await_seconds`.
await() {
    local deadline=$((SECONDS + ${await_seconds:-60}))
    until "${@:2}" > "$home/awaited" 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "timed out waiting until $1: $(cat "$home/awaited")"
        sleep 0.2
    done
}

# start_server PATTERN COMMAND...: runs it in the background, and waits until it prints a matching line.
start_server() {
    local log
    log=$(mktemp -p "$home")
    "${@:2}" > "$log" 2>&1 &
    await "${*:2} has started" has_printed_or_exited "$1" "$log" $!
    grep -q "$1" "$log" || fail "${*:2} did not start: $(cat "$log")"
}
has_printed_or_exited() { cat "$2" && { grep -q "$1" "$2" || ! kill -0 "$3"; }; }

# create_cluster SIZE [FLAG...]: creates $home/kit, and points `holdfast` at it. `urls` has each node's URL by its id.
create_cluster() {
    testkit create "$home" "$@" > "$home/urls"
    urls=()
    mapfile -t -O 1 urls < <(tr ' ' '\n' < "$home/urls")
    export PATH=$bin:$PATH HOLDFAST_CONFIG=$home/kit/client.toml
}

# start_node ID [SETTING...]: does not wait. `nodes` has each node's process id by its id.
start_node() {
    HOLDFAST_BIN=$bin python3 -B -m testkit node "$home" "$@" &
    nodes[$1]=$!
}

# start_cluster SIZE [SETTING...]: waits until every node answers.
start_cluster() {
    local node
    create_cluster "$1"
    for node in "${!urls[@]}"; do start_node "$node" "${@:2}"; done
    testkit wait "$home" "${!urls[@]}"
}

# For `start_dev`, which has long election timeouts of its own.
cheap_hashes=$(grep ^login.password_memory_kib cluster-tests/testkit/busy-machine.conf)

# start_dev [SETTING...]: runs `holdfastd dev` in $home/dev. `address` is the first node's URL.
# shellcheck disable=SC2120 # the settings are optional
start_dev() {
    local port
    port=$(testkit ports 104)
    [ $# = 0 ] || "$bin/holdfastd" kit --out "$home/dev" --port "$port" "${@/#/--set=}" > /dev/null
    start_server '^ready$' "$bin/holdfastd" dev --data "$home/dev" --port "$port"
    address=https://127.0.0.1:$((port + 1))
}

# Listens on `database_port`. The superuser is postgres, with the password owner-password.
start_postgres() {
    database_port=$(testkit ports 1)
    start_server '^ready$' python3 -B -m testkit postgres "$database_port"
}
# sql USER PASSWORD STATEMENTS
sql() { PGPASSWORD=$2 psql -X -h 127.0.0.1 -p "$database_port" -U "$1" -d postgres -v ON_ERROR_STOP=1 -Atqc "$3"; }

# Puts `bao` on the PATH.
install_bao() {
    [ -n "${BAO:-}" ] || tool openbao > /dev/null
    PATH=$(dirname "$(testkit openbao-path)"):$PATH
}

# start_bao [FLAG...]: listens at `bao_url`, with the root token `root`.
# shellcheck disable=SC2120 # the flags are optional
start_bao() {
    install_bao
    bao_url=http://127.0.0.1:$(testkit ports 2)
    start_server '^ready$' python3 -B -m testkit openbao "${bao_url##*:}" "$@"
}

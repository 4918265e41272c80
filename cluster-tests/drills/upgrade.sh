#!/usr/bin/env bash
# Upgrades a cluster of three node by node from the previous release to this one, while clients of both write and read, and shows that
#   - nodes of both releases run together, have equal states and hand each other new root keys, and the way back works before the last node is new;
#   - with the last one the feature level rises, and the older release does not start any more;
#   - every call is answered, nothing that was acknowledged is lost, and every journal verifies;
#   - at every step: SSO users keep their tokens and entities, a standby is in sync, a witness cosigns, and the backup is current.
# Exits non-zero where anything is otherwise.
#
#   cluster-tests/drills/upgrade.sh OLD NEW        folders with holdfastd and holdfast of the older and of the newer release
#   cluster-tests/drills/upgrade.sh 34294ccd NEW   OLD may also be a commit, which ops/released/build.sh builds first
set -euo pipefail
[ $# = 2 ] || { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
new=$(cd "$2" && pwd)
if [ -d "$1" ]; then old=$(cd "$1" && pwd); else old=$("$(dirname "$(realpath "$0")")/../../ops/released/build.sh" "$1"); fi
await_seconds=120
. "$(dirname "$(realpath "$0")")/../testkit/kit.sh"
export TESTKIT_SHIPPED_DEFAULTS=1
members=(1 2 3) settings=() callers=() has_sso=false
declare -A entities

fail() {
    printf 'drill-upgrade: %s\n' "$*" >&2
    tail -n 15 "$home"/node*.log >&2 || true
    exit 1
}
# One node, asked by the command line of the older release: it is the last that people replace.
at() { local node=$1; shift; "$old/holdfast" --addr "${urls[node]}" --timeout 5s "$@"; }
start() { HOLDFAST_SCRUB_STATE_CHECK_MS=500 bin=$2 start_node "$1" "${settings[@]}"; } # node, folder of the program
is_there() { at "$1" secret get drill/first -e production -o raw; }
replace() { # node, folder of the program
    kill -TERM "${nodes[$1]}"
    wait "${nodes[$1]}" || fail "node $1 did not stop in order"
    start "$1" "$2"
    await "node $1 answers" is_there "$1"
}
# What one node has acknowledged the others show at once.
together() {
    for writes in 1 2 3; do
        printf 'by %s at %s' "$writes" "$SECONDS" | at "$writes" secret put drill/together - -e production > /dev/null
        for reads in 1 2 3; do
            [ "$(at "$reads" secret get drill/together -e production -o raw)" = "$(at "$writes" secret get drill/together -e production -o raw)" ] \
                || fail "node $reads shows something else than node $writes has acknowledged"
        done
    done
}
# newest FIELD OPERATION: a number in the newest record of this operation.
newest() {
    at 1 audit query --operation "$2" --limit 1 -o json -q | field "d['records'][0]['$1']"
}
level() { newest version level.raised; }
risen() { [ "$(level)" -gt "$before" ]; }
reached() { [ "$(level)" = "$1" ]; }
# The level of a new cluster of the newer release.
newer_level() (
    mkdir "$home/fresh"
    home=$home/fresh bin=$new start_cluster 1
    trap 'kill $!; wait' EXIT
    level
)
compared() { [ "$(newest version state.check)" -gt "$1" ]; }
# The node that leads has the digests of all states compared, twice a second. A node whose own differs says so and stops. Each has seen the result
# once it answers after that.
equal_states() {
    await "the states are compared" compared "$(newest seq secret.put)"
    for node in "${members[@]}"; do await "node $node answers" is_there "$node"; done
    ! grep -hE 'has diverged' "$home"/node*.log || fail "the nodes have different states"
}
leads() {
    "$old/holdfast" --timeout 5s cluster status | grep -Eq "^leader +node $1," && return
    "$old/holdfast" --timeout 5s cluster transfer-leader "$1" && false
}
# One node hands a new root key to all others.
new_root_key() {
    await "node $1 leads" leads "$1"
    await "a new root key reaches every node" "$old/holdfast" --timeout 20s operator rotate
}
# call_on NAME TOKEN_FILE: writes and reads until told to stop, with the programs of both releases in turns. Notes the result of each call.
call_on() {
    local number=0 programs=("$new" "$old") ask name value
    until [ -e "$home/stop" ]; do
        number=$((number + 1))
        name=$1$number ask=("${programs[number % 2]}/holdfast" --timeout 10s --token-file "$2" -e production)
        printf 'value %s' "$name" | "${ask[@]}" secret put "drill/all/$name" - -q > /dev/null || { echo "put:$name" >> "$home/failed"; continue; }
        echo "$name" >> "$home/acknowledged"
        value=$("${ask[@]}" secret get "drill/all/$name" -o raw) || { echo "get:$name" >> "$home/failed"; continue; }
        [ "$value" = "value $name" ] || echo "$name" >> "$home/wrong"
    done 2>> "$home/errors"
}

add_standby() {
    local port client peer
    port=$(testkit ports 2)
    client=127.0.0.1:$port peer=127.0.0.1:$((port + 1))
    "$old/holdfastd" kit --out "$home/kit" --add --node "id=4,zone=west,client=$client,peer=$peer" > /dev/null
    members+=(4) urls[4]=https://$client
    start 4 "$old"
    await "node 4 is a standby" "$old/holdfast" cluster standby add 4 --zone west --client-address "$client" --peer-address "$peer"
}
# Its users have permissions only through their group at the provider.
add_sso() {
    command -v npm > /dev/null || { echo "NOT CHECKED: single sign-on, because npm is not installed"; return; }
    tool oidc-provider > /dev/null
    start_server '^ready$' python3 -B cluster-tests/drills/upgrade_sso.py serve "$home" "${urls[1]}"
    at 1 policy put staff --allow 'production:drill/*:read,create' > /dev/null
    at 1 group put staff --policy staff --alias staff --mount oidc > /dev/null
    sso_login ana 1 1
    has_sso=true
}
# sso_login NAME NODE NODE: begins at one node and ends at the other, as behind a load balancer. Writes NAME.token.
sso_login() {
    local login
    login=$(python3 -B cluster-tests/drills/upgrade_sso.py login "$home" "$1" "${urls[$2]}" "${urls[$3]}") || fail "$1 cannot log in"
    expect "the entity of $1" "${login% *}" "${entities[$1]:=${login% *}}"
    (umask 077 && echo "${login#* }" > "$home/$1.token")
    expect "what $1 reads" "$(at "$2" --token-file "$home/$1.token" secret get drill/first -e production -o raw)" first
}
cosigns() {
    rm -f "$home/checkpoint"
    at 1 audit checkpoint --out "$home/checkpoint" &&
        "$new/holdfast" audit verify --keys "$home/audit.keys" --policy "$home/witness/policy" --checkpoint "$home/checkpoint"
}
is_backed_up() { [ "$("$new/holdfast" snapshot verify "$home/backups" -o json | field 'd["restorable"]["revision"]')" -ge "$1" ]; }
# check_services NODE NODE: the nodes are those of the SSO login.
check_services() {
    local record
    record=$(newest seq secret.put)
    if $has_sso; then sso_login ben "$1" "$2"; fi
    await "the standby is in sync" "$old/holdfast" cluster standby status
    await "the witness cosigns" cosigns
    await "record $record is in the backup" is_backed_up "$record"
}

say "three nodes of the older release: $("$old/holdfastd" --version), to become $("$new/holdfastd" --version)"
after=$(newer_level)
bin=$old create_cluster 3
start_server '^ready$' python3 -B -m testkit witness "$home/witness"
settings=("backup.to=$home/backups" checkpoints.every_ms=3600000 "checkpoints.witnesses=$home/witness/policy")
for node in 1 2 3; do start "$node" "$old"; done
put_first() { printf 'first' | at 1 secret put drill/first - -e production; }
await "the cluster answers" put_first
for node in 1 2 3; do await "node $node answers" is_there "$node"; done
before=0
await "the older release has its feature level" risen
add_standby
add_sso
"$old/holdfast" snapshot save > /dev/null
at 1 audit keys --out "$home/audit.keys"
before=$(level)
check_services 1 2
call_on root "$home/kit/root-token" &
callers+=($!)
if $has_sso; then
    call_on ana "$home/ana.token" &
    callers+=($!)
fi

say "the standby is upgraded first"
replace 4 "$new"

for node in 1 2; do
    say "node $node gets the newer release; both run together"
    replace "$node" "$new"
    together
    new_root_key "$node"
    check_services "$node" 3
    new_root_key 3
    check_services 3 "$node"
    together
    equal_states
done

say "the way back: node 2 gets the older release again, then the newer one"
replace 2 "$old"
together
equal_states
check_services 1 2
replace 2 "$new"
together
[ "$(level)" = "$before" ] || fail "the feature level has risen to $(level), which node 3 does not understand"

say "node 3 is the last: the feature level rises from $before to $after"
replace 3 "$new"
await "the feature level rises to $after" reached "$after"
together
equal_states
check_services 3 1

say "the older release does not start any more"
kill -TERM "${nodes[3]}"
wait "${nodes[3]}" || fail "node 3 did not stop in order"
start 3 "$old"
older=${nodes[3]}
ended() { ! kill -0 "$older" 2> /dev/null; }
await "the older release ends" ended
! wait "$older" || fail "the older release ended well"
start 3 "$new"
await "node 3 answers" is_there 3

say "what was acknowledged is there, on every node"
touch "$home/stop"
for caller in "${callers[@]}"; do wait "$caller" || fail "a caller has stopped early"; done
[ ! -e "$home/wrong" ] || fail "read back otherwise than written: $(head -n 3 "$home/wrong" | tr '\n' ' ')"
for node in "${members[@]}"; do
    at "$node" export -e production --prefix drill/all --format json > "$home/export$node.json"
    python3 - "$home/acknowledged" "$home/export$node.json" <<'PY' || fail "node $node has lost what was acknowledged"
import json, sys
names = open(sys.argv[1]).read().split()
found = json.load(open(sys.argv[2]))
lost = [name for name in names if found.get(name) != "value " + name]
print(f"{len(names)} acknowledged writes, {len(lost)} lost {lost[:3] if lost else ''}")
sys.exit(bool(lost) or len(names) < 10)
PY
done
"$new/holdfast" audit verify --all-nodes
[ ! -e "$home/failed" ] || { cat "$home/errors" >&2; fail "these calls failed: $(xargs < "$home/failed")"; }
echo "no call was lost"
"$new/holdfast" snapshot verify "$home/backups" --seal-file "$home/kit/node1/seal.json"
# Her first login since the older release.
if $has_sso; then sso_login ana 1 2; fi

say "the older release said why it did not start"
grep -o 'the cluster uses features of level.*' "$home/node3.log" | tail -n 1 || fail "the older release does not say why it ended"
say "done in $SECONDS s"

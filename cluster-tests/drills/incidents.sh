# shellcheck shell=bash disable=SC2034 # `page` and `deadline` are read by the program that sources this
# Causes the incidents of ops/docs/operate/emergency.md, by their numbers there, on the machines of the installing drill. Waits for the message
# that the page names for each, and then does what the manual says:
#
#   cluster-tests/drills/install.sh --then cluster-tests/drills/incidents.sh
#   HOLDFAST_INCIDENTS='7 13' cluster-tests/drills/install.sh --then cluster-tests/drills/incidents.sh     these alone
#
# An incident that does not end is told with the line that failed and with what the nodes say. The next one is tried if the cluster is well.
# Sourced there: `on MACHINE COMMAND …`, `until_so WHAT COMMAND …`, `walk` and `say` come from that program.

# The client settings that `desk` uses.
settings=kit/client.toml
nodes=(node1 node2 node3)
failed=()

# Says at which step of an incident something went wrong.
where() {
    local at line
    for at in "${!FUNCNAME[@]}"; do
        case ${FUNCNAME[at]} in
            where | fail | inside | on | online | desk | until_so | walk | well) continue ;;
        esac
        line=${BASH_LINENO[at - 1]}
        printf '%s, line %s: %s\n' "${BASH_SOURCE[at]}" "$line" "$(sed -n "${line}p" "${BASH_SOURCE[at]}")" >&2
        [[ ${FUNCNAME[at]} != when_* ]] || return 0
    done
}
fail() {
    where
    printf 'drill-incidents: %s\n' "$*" >&2
    exit 1
}
# Causes an incident and ends it, within three minutes: number, what has happened, function.
incident() {
    local code machine
    case " ${HOLDFAST_INCIDENTS:-$1} " in
        *" $1 "*) ;;
        *) return 0 ;;
    esac
    say "incident $1: $2"
    began=$(date +%s)
    deadline=$((SECONDS + 180))
    # In a condition, a command that fails would end nothing in there.
    set +e
    (
        set -eE
        trap where ERR
        "$3"
    )
    code=$?
    set -e
    if [ $code = 0 ]; then
        say "incident $1 has ended after $(($(date +%s) - began)) s"
        return 0
    fi
    failed+=("incident $1 has not ended by the manual: $2")
    say "${failed[-1]}; health, and the last lines of each node"
    desk 'holdfast cluster health' || true
    for machine in "${nodes[@]}"; do
        printf -- '-- %s\n' "$machine"
        on "$machine" journalctl -u holdfast --no-pager -o cat -n 8 || true
    done
    for _ in $(seq 60); do
        ! desk 'holdfast cluster health' > /dev/null 2>&1 || return 0
        sleep 1
    done
    failed+=("the cluster did not come back after it: what follows was not tried")
    finish
}
# Says what has failed, and ends the drill if anything has.
finish() {
    [ ${#failed[@]} = 0 ] && return 0
    say "the drill has failed"
    printf '%s\n' "${failed[@]}"
    exit 1
}

# Runs commands in the home directory of the operator's machine.
desk() { on desk bash -ec "cd /root; export HOLDFAST_CONFIG=/root/$settings HOLDFAST_YES=1; $1"; }
# Whether the output of an operator's command has this text, whatever its exit code.
hears() { desk "$2 2>&1 || true" | grep "$1" > /dev/null; }
# Whether a node has logged this text since the incident began.
service_says() { on "$1" journalctl -u holdfast --no-pager -o cat --since "@$began" | grep "$2" > /dev/null; }
well() { until_so "all nodes are well" desk 'holdfast cluster health'; }
lose() { on "$1" bash -c 'systemctl stop holdfast; rm -rf /var/lib/holdfast/* /etc/holdfast/*'; }
# Starts a new node on a machine without one: machine, zone, a flag of `invite`. `added` is its number from then on.
new_node() {
    local place=${address[$1]}
    added=$(($(desk 'ls -d kit/node*' | grep -o '[0-9]*$' | sort -n | tail -n 1) + 1))
    desk "holdfast cluster invite kit --host $place --zone $2 --out node$added.ticket ${3:-}
ssh root@$place holdfast install --ticket - < node$added.ticket"
}
# Puts a new node in the place of the one on a machine: machine, zone.
replace_node() {
    local old
    old=$(on "$1" sed -n 's/^id = //p' /etc/holdfast/holdfast.toml)
    lose "$1"
    new_node "$1" "$2" --learner
    until_so "node $added takes the place of node $old" desk "holdfast cluster replace $old --by $added"
    until_so "node $added votes" hears "^$added  *\(voter\|leader\)" 'holdfast cluster status'
    well
}
# Restarts all nodes at addresses of another network.
move() { # from, to
    local at
    for at in 1 2 3; do on "node$at" systemctl stop holdfast; done
    for at in 1 2 3; do
        on "node$at" sed -i "s/\"$1\.$at:/\"$2.$at:/" /etc/holdfast/holdfast.toml
        on "node$at" systemctl start holdfast
    done
}
# Gives node 2 a disk of its own for its data: one that can hang and be full.
give_a_disk() {
    local device major minor
    ! on node2 mountpoint -q /var/lib/holdfast || return 0
    truncate -s 1G "$home/disk"
    mkfs.ext4 -q -F -m 0 "$home/disk"
    device=$(losetup --find --show "$home/disk")
    read -r major minor < <(stat -c '%t %T' "$device")
    on node2 bash -ec "systemctl stop holdfast
mknod /dev/disk-of-data b 0x$major 0x$minor
cp -a /var/lib/holdfast /root/data
mount -t ext4 /dev/disk-of-data /var/lib/holdfast
cp -a /root/data/. /var/lib/holdfast/
chown holdfast: /var/lib/holdfast
rm -r /root/data
systemctl start holdfast"
    # The device goes when nobody has it mounted any more.
    losetup --detach "$device"
    well
}

when_a_node_has_ended() {
    on node2 systemctl stop holdfast
    until_so "health tells" hears 'nothing listens there' 'holdfast cluster health'
    on node2 systemctl restart holdfast
    well
}
when_two_of_three_are_down() {
    for machine in node2 node3; do on "$machine" systemctl stop holdfast; done
    until_so "callers are told" hears 'reaches no majority of the 3 voters' 'holdfast ls -e production'
    for machine in node2 node3; do on "$machine" systemctl restart holdfast; done
    well
}
when_a_file_belongs_to_root() {
    on node2 chown root: /etc/holdfast/seal.key
    on node2 systemctl restart holdfast || true
    until_so "node 2 says what is wrong" service_says node2 'Permission denied'
    until_so "node 2 names the file" service_says node2 "the node's user cannot read /etc/holdfast/seal.key"
    page=ops/docs/operate/emergency.md
    walk on node2 "Fix file ownership"
    well
}
when_the_seal_file_is_gone() {
    on node2 rm /etc/holdfast/seal.json
    on node2 systemctl restart holdfast || true
    until_so "node 2 says what is wrong" service_says node2 'copy seal.json from another node'
    on node1 scp -p /etc/holdfast/seal.json root@10.0.0.2:/etc/holdfast/seal.json
    page=ops/docs/operate/emergency.md
    walk on node2 "Fix file ownership"
    well
}
when_the_key_file_is_gone() {
    on node2 rm /etc/holdfast/seal.key
    on node2 systemctl restart holdfast
    until_so "the seal tells" hears 'its key file' 'holdfast operator status'
    desk 'holdfast operator unseal < kit/node1/seal.key'
    on node1 scp -p /etc/holdfast/seal.key root@10.0.0.2:/etc/holdfast/seal.key
    page=ops/docs/operate/emergency.md
    walk on node2 "Fix file ownership"
    well
}
when_certificates_have_to_be_renewed() {
    page=ops/docs/operate/alerts.md
    walk on desk "Certificates expire"
    for machine in "${nodes[@]}"; do until_so "$machine takes them" service_says "$machine" 'certificates were replaced'; done
    well
}
when_a_clock_is_wrong() {
    # These machines share the clock of their host: a library tells the node another time.
    online node2 apt-get install -qq --no-install-recommends libfaketime > /dev/null
    on node2 bash -ec 'mkdir -p /run/systemd/system/holdfast.service.d
echo "[Service]
Environment=FAKETIME=+1h FAKETIME_DONT_FAKE_MONOTONIC=1 LD_PRELOAD=$(ls /usr/lib/*/faketime/libfaketimeMT.so.1)" \
    > /run/systemd/system/holdfast.service.d/clock.conf
systemctl daemon-reload
systemctl restart holdfast'
    until_so "node 2 says what is wrong" service_says node2 'set it (NTP)'
    until_so "somebody is told" hears 'clock of node 2' 'holdfast alert list'
    on node2 bash -ec 'rm /run/systemd/system/holdfast.service.d/clock.conf
systemctl daemon-reload
systemctl restart holdfast'
    well
}
when_the_cluster_was_sealed() {
    desk 'holdfast operator seal --all'
    until_so "callers are told" hears 'this node is sealed' 'holdfast ls -e production'
    desk 'holdfast operator unseal < kit/node1/seal.key'
    well
}
when_the_root_token_is_lost() {
    desk 'rm -f kit/root-token root-token'
    until_so "callers are told" hears 'no token was given' 'holdfast ls -e production'
    desk 'holdfast operator root --out ./root-token < kit/node1/seal.key; mv root-token kit/; holdfast ls -e production'
}
when_a_folder_was_deleted() {
    desk 'printf kept | holdfast put app/key - -e production
record=$(holdfast snapshot save | grep -o "record [0-9]*" | cut -d " " -f 2)
holdfast rm -r app -e production
holdfast snapshot restore -e production --prefix app/ --at-seq "$record"
[ "$(holdfast get app/key -e production -o raw)" = kept ]'
}
when_a_token_was_stolen() {
    desk 'holdfast token create thief --policy root --ttl 1h --out stolen
HOLDFAST_TOKEN_FILE=stolen holdfast ls -e production
holdfast token revoke "$(holdfast token list | grep " thief " | cut -d " " -f 1)"
! HOLDFAST_TOKEN_FILE=stolen holdfast ls -e production'
}
when_no_snapshots_are_saved() {
    on node1 chown root: /var/backups/holdfast
    until_so "it is told" hears 'Permission denied' 'holdfast snapshot save'
    on node1 chown holdfast: /var/backups/holdfast
    desk 'holdfast snapshot save'
}
when_all_addresses_are_new() {
    for machine in "${machines[@]}"; do ip -n "$machine" address add "${address[$machine]/10.0/10.1}/24" dev host0; done
    move 10.0.0 10.1.0
    desk "sed 's/10\.0\.0\./10.1.0./g' kit/client.toml > kit/moved.toml; echo 'server_name = \"localhost\"' >> kit/moved.toml"
    settings=kit/moved.toml
    until_so "health tells" hears 'nothing heard\|no leader' 'holdfast cluster health'
    page=ops/docs/operate/members.md
    walk on node1 "Change node addresses"
    well
    say "and back"
    deadline=$((SECONDS + 180))
    move 10.1.0 10.0.0
    settings=kit/client.toml
    on node1 holdfastd moved --node 2=10.0.0.2:7200 --node 3=10.0.0.3:7200
    well
}
when_a_disk_hangs() {
    give_a_disk
    # Nobody could end a process that waits for it.
    trap 'on node2 fsfreeze --unfreeze /var/lib/holdfast 2> /dev/null || true' EXIT
    on node2 fsfreeze --freeze /var/lib/holdfast
    # The others go on, and each write is answered.
    desk 'for at in $(seq 5); do printf "$at" | holdfast put "hanging/$at" - -e production > /dev/null; done'
    until_so "health tells" hears 'a write of the log hangs' 'holdfast cluster health'
    on node2 fsfreeze --unfreeze /var/lib/holdfast
    well
}
when_a_disk_is_full() {
    give_a_disk
    on node2 dd if=/dev/zero of=/var/lib/holdfast/other bs=1M status=none || true
    # The others go on, and each write is answered.
    desk 'for at in $(seq 40); do head -c 700000 /dev/urandom | base64 -w 0 | holdfast put "filling/$at" - -e production > /dev/null; done'
    until_so "node 2 says what is wrong" service_says node2 'No space left on device'
    on node2 rm /var/lib/holdfast/other
    well
}
when_data_was_deleted() {
    on node3 bash -c 'systemctl stop holdfast; rm -rf /var/lib/holdfast/*'
    on node3 systemctl start holdfast || true
    until_so "node 3 says what is wrong" service_says node3 'identity.json is missing'
    replace_node node3 c
}
when_a_machine_is_lost() { replace_node node3 c; }
when_a_log_is_damaged() {
    # More than one file of the log holds: damage in the newest entries looks like a write that was cut off.
    desk 'for at in $(seq 20); do head -c 700000 /dev/urandom | base64 -w 0 | holdfast put "log/$at" - -e production > /dev/null; done'
    on node2 systemctl stop holdfast
    on node2 bash -ec 'for file in /var/lib/holdfast/wal/*.seg; do
    dd if=/dev/urandom of="$file" bs=1 seek=8192 count=64 conv=notrunc status=none
done'
    on node2 systemctl start holdfast || true
    until_so "node 2 says what is wrong" service_says node2 'is damaged at offset'
    replace_node node2 b
}
when_a_majority_is_lost() {
    for machine in node2 node3; do lose "$machine"; done
    until_so "callers are told" hears 'reaches no majority of the 3 voters' 'holdfast ls -e production'
    on node1 bash -ec 'systemctl stop holdfast
holdfast operator recover --server-config /etc/holdfast/holdfast.toml --i-accept-loss
systemctl start holdfast'
    new_node node2 b
    new_node node3 c
    well
}
when_all_nodes_are_lost() {
    desk 'printf kept | holdfast put app/key - -e production
holdfast snapshot save'
    for machine in "${nodes[@]}"; do lose "$machine"; done
    desk 'scp -pr kit root@10.0.0.1: && mv kit kit-lost && rm -f node*.ticket'
    page=ops/docs/operate/region-loss.md
    walk on node1 "Restore a lost cluster"
    on node1 bash -ec 'cd /root; rm -r kit; mv kit-restored kit'
    page=ops/docs/operate/install.md
    walk on desk "Keep the kit"
    desk "$(block "Add two nodes" sh)"
    well
    [ "$(desk 'holdfast get app/key -e production -o raw')" = kept ] || fail "a secret did not come back"
}

# The installation has left no root token. This one lasts for an hour.
desk 'holdfast operator root --out kit/root-token < kit/node1/seal.key'
incident 1 "a node has ended" when_a_node_has_ended
incident 3 "two of three nodes are down" when_two_of_three_are_down
incident 20 "a file was copied as root" when_a_file_belongs_to_root
incident 10 "seal.json is gone" when_the_seal_file_is_gone
incident 11 "the key file is gone" when_the_key_file_is_gone
incident 12 "certificates have to be renewed" when_certificates_have_to_be_renewed
incident 13 "a clock is wrong" when_a_clock_is_wrong
incident 15 "somebody has sealed the cluster" when_the_cluster_was_sealed
# The new token lasts for an hour: what follows takes less.
incident 16 "the root token is lost" when_the_root_token_is_lost
incident 17 "a folder was deleted" when_a_folder_was_deleted
incident 18 "a token was stolen" when_a_token_was_stolen
incident 19 "no snapshots are saved" when_no_snapshots_are_saved
incident 14 "all nodes have new addresses" when_all_addresses_are_new
incident 7 "a disk hangs" when_a_disk_hangs
incident 6 "a disk is full" when_a_disk_is_full
incident 9 "the data of a node was deleted" when_data_was_deleted
incident 2 "a machine is lost, and a new one takes its place and address" when_a_machine_is_lost
incident 8 "the log of a node is damaged" when_a_log_is_damaged
incident 4 "two of three nodes are lost for good" when_a_majority_is_lost
# The last one: from then on it is another cluster.
incident 5 "all nodes are lost" when_all_nodes_are_lost
finish
say "all incidents have ended by the manual"

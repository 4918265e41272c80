#!/usr/bin/env bash
# Walks ops/docs/operate/install.md: takes its commands as they stand there to four bare Debian 12 machines (containers with a systemd and a
# network of their own), and shows that one server grows to three, saves snapshots, sends mail, and is read by Prometheus. Exits non-zero where
# anything is otherwise, ten minutes after the bare system is there at the latest. Needs root; nothing stays behind. The operator's
# machine gets the tarball, where that lies beside the package.
#
#   cluster-tests/drills/install.sh                  packs the release programs
#   cluster-tests/drills/install.sh --base FOLDER    keeps the bare system there, for the next time
#   cluster-tests/drills/install.sh --package FILE   takes this Debian package
#   cluster-tests/drills/install.sh --then FILE      runs more steps on the same machines: bash, with `on node1 COMMAND …` and `until_so`
#
# HOLDFAST_BIN names a directory with holdfast and holdfastd to pack instead.
set -euo pipefail
cd "$(dirname "$(realpath "$0")")/../.."

fail() { printf 'drill-install: %s\n' "$*" >&2; exit 1; }
say() { printf '\n== %s\n' "$*"; }
# Where systemd keeps control groups: one tree, or two on older systems.
trees() { ls -d /sys/fs/cgroup/{unified,systemd} 2> /dev/null || echo /sys/fs/cgroup; }

if [ -z "${HOLDFAST_DRILL_HOME:-}" ]; then
    [ "$(id -u)" = 0 ] || fail "only root can make machines"
    missing=()
    for pair in debootstrap:debootstrap systemd-nspawn:systemd-container ip:iproute2 openssl:openssl python3:python3; do
        command -v "${pair%%:*}" > /dev/null || missing+=("${pair#*:}")
    done
    [ ${#missing[@]} = 0 ] || fail "install what is missing: apt-get install ${missing[*]}"
    HOLDFAST_DRILL_HOME=$(mktemp -d)
    export HOLDFAST_DRILL_HOME
    code=0
    # What is mounted and started in there ends with it.
    unshare --mount --pid --fork --kill-child --mount-proc --propagation private "$0" "$@" || code=$?
    rm -rf "$HOLDFAST_DRILL_HOME"
    for tree in $(trees); do find "$tree/$(basename "$HOLDFAST_DRILL_HOME")" -depth -type d -exec rmdir {} + 2> /dev/null || true; done
    exit "$code"
fi

home=$HOLDFAST_DRILL_HOME base=$home/base package='' more=''
while [ $# -ge 2 ]; do
    case $1 in
        --base) base=$2 ;;
        --package) package=$2 ;;
        --then) more=$2 ;;
        *) fail "there is no option $1" ;;
    esac
    shift 2
done
page=ops/docs/operate/install.md
declare -A address=([desk]=10.0.0.9 [node1]=10.0.0.1 [node2]=10.0.0.2 [node3]=10.0.0.3)
machines=(desk node1 node2 node3)

# Waits until a command succeeds; what is waited for comes first.
until_so() {
    local what=$1
    shift
    until "$@" > "$home/last" 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || { cat "$home/last" >&2; fail "not in time: $what"; }
        sleep 0.5
    done
}
# Runs a command on a machine. `online` lends it this machine's network, for packages.
on() { inside "--net" "$@"; }
online() { inside "" "$@"; }
inside() {
    local network=$1 machine=$2
    shift 2
    # shellcheck disable=SC2086 # no network is no argument
    nsenter --target "$(cat "$home/$machine.leader")" --mount --uts --ipc --pid --cgroup $network \
        env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
}
# The block of this kind below a heading of the page.
block() {
    PYTHONPATH=cluster-tests python3 -B -m testkit blocks "${page#ops/docs/}" "$1" "$2"
}
# Runs the commands below a heading, as they stand there, in root's home, and says yes to what they ask.
walk() { # way, machine, heading
    local commands
    commands=$(block "$3" sh)
    [ -n "$commands" ] || fail "$page has no commands below \"$3\""
    say "$2: $3"
    printf '%s\n' "$commands"
    "$1" "$2" bash -ec "cd /root
$commands" < <(yes)
}

make_base() {
    local mirror
    [ ! -e "$base/root/is-whole" ] || return 0
    say "a bare Debian 12"
    # shellcheck disable=SC2016 # apt-get fills it in
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | head -n 1)
    debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,iproute2,openssh-server bookworm "$base" "$mirror" > "$home/debootstrap" 2>&1 \
        || { tail -n 5 "$home/debootstrap" >&2; fail "no bare system"; }
    rm -f "$base/etc/machine-id"
    touch "$base/etc/machine-id" "$base/root/is-whole"
}

# All machines hang on one network, which nobody else is on.
make_network() {
    mkdir -p /run/netns
    mount -t tmpfs drill /run/netns
    ip netns add switch
    ip -n switch link add lan type bridge
    ip -n switch link set lan up
    for machine in "${machines[@]}"; do
        ip netns add "$machine"
        ip -n switch link add "$machine" type veth peer name host0 netns "$machine"
        ip -n switch link set "$machine" master lan up
        ip -n "$machine" link set lo up
        ip -n "$machine" address add "${address[$machine]}/24" dev host0
        ip -n "$machine" link set host0 up
    done
}

# Runs a command in a control group of its own: two systemds in one would end each other's services.
apart() {
    local tree group
    for tree in $(trees); do
        group=$tree/$(basename "$home")/$1
        mkdir -p "$group"
        echo "$BASHPID" > "$group/cgroup.procs"
    done
    exec "${@:2}"
}
start() {
    local machine=$1 root=$home/$1
    mkdir -p "$root" "$home/upper/$machine" "$home/work/$machine" "$home/backups"
    mount -t overlay -o "lowerdir=$base,upperdir=$home/upper/$machine,workdir=$home/work/$machine" overlay "$root"
    install -D -m 600 "$home/key.pub" "$root/root/.ssh/authorized_keys"
    install -m 600 "$home/key" "$root/root/.ssh/id_ed25519"
    echo 'StrictHostKeyChecking accept-new' > "$root/root/.ssh/config"
    printf '127.0.0.1 localhost %s\n%s mail.example.com\n10.0.0.1 holdfast.example.org\n' "$machine" "${address[desk]}" > "$root/etc/hosts"
    install -D -m 644 "$home/mail-authority.pem" "$root/usr/local/share/ca-certificates/mail.crt"
    cp "$package" "$root/root/"
    [ -z "$tarball" ] || cp "$tarball" "$root/root/"
    cp -L /etc/resolv.conf "$root/etc/resolv.conf"
    # Its own network, the right to lock memory, and the directory that all nodes share.
    apart "$machine" systemd-nspawn --quiet --register=no --keep-unit --directory="$root" --machine="$machine" --network-namespace-path="/run/netns/$machine" \
        --resolv-conf=off --link-journal=no --capability=CAP_IPC_LOCK --bind="$home/backups:/var/backups/holdfast" --boot > "$home/$machine.console" 2>&1 < /dev/null &
    local spawned=$!
    # Before it, there are children that only prepare its start.
    until_so "$machine starts" pgrep -P "$spawned" -x systemd
    pgrep -P "$spawned" -x systemd > "$home/$machine.leader"
    until_so "$machine has started" on "$machine" systemctl is-system-running --wait
}

# A mail server with STARTTLS, whose authority the machines trust. It writes what it gets to a file.
make_mail() {
    local name=/CN=mail.example.com
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=mail-authority -keyout "$home/mail-authority.key" -out "$home/mail-authority.pem" 2> /dev/null
    openssl req -newkey rsa:2048 -nodes -subj "$name" -keyout "$home/mail.key" -out "$home/mail.csr" 2> /dev/null
    openssl x509 -req -in "$home/mail.csr" -CA "$home/mail-authority.pem" -CAkey "$home/mail-authority.key" -CAcreateserial -days 2 \
        -extfile <(echo 'subjectAltName=DNS:mail.example.com') -out "$home/mail.pem" 2> /dev/null
}
serve_mail() {
    ip netns exec desk python3 - "$home" <<'PY' &
import socketserver, ssl, sys
home = sys.argv[1]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(f"{home}/mail.pem", f"{home}/mail.key")

class Mail(socketserver.StreamRequestHandler):
    def handle(self):
        stream, is_safe = self.rfile, False
        say = lambda line: self.request.sendall(line.encode() + b"\r\n")
        say("220 mail.example.com")
        while line := stream.readline().decode().strip().upper():
            if line.startswith("EHLO"):
                say("250 mail.example.com" if is_safe else "250-mail.example.com\r\n250 STARTTLS")
            elif line == "STARTTLS":
                say("220 go on")
                self.request = context.wrap_socket(self.request, server_side=True)
                stream, is_safe = self.request.makefile("rb"), True
            elif line == "DATA":
                say("354 go on")
                with open(f"{home}/mails", "ab") as mails:
                    while (text := stream.readline()) not in (b".\r\n", b""):
                        mails.write(text)
                say("250 taken")
            elif line == "QUIT":
                return say("221 bye")
            else:
                say("250 well" if is_safe else "530 STARTTLS first")

socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("10.0.0.9", 587), Mail).serve_forever()
PY
}

ask_prometheus() { on desk promtool query instant http://127.0.0.1:9090 "$1"; }
# Which panels of the dashboards have nothing to show yet.
look_at_dashboards() {
    local all=0 empty=0 query answer
    while read -r query; do
        all=$((all + 1))
        answer=$(ask_prometheus "$query" < /dev/null) || fail "Prometheus does not answer: $query"
        [ -n "$answer" ] || { empty=$((empty + 1)); printf 'nothing yet: %s\n' "$query"; }
    done < <(ops/deploy/monitoring/dashboards.py --queries)
    echo "$((all - empty)) of $all queries of the dashboards have an answer"
    [ $((empty * 3)) -lt $((all * 2)) ] || fail "most of the dashboards show nothing"
}

if [ -z "$package" ]; then
    say "the package"
    ops/package.sh "$home/package"
    package=$(ls "$home"/package/*.deb)
fi
tarball=$(find "$(dirname "$package")" -maxdepth 1 -name 'holdfast-*-linux-*.tar.gz' | head -n 1)
make_base
deadline=$((SECONDS + 600))
make_network
make_mail
ssh-keygen -q -t ed25519 -N '' -f "$home/key"
for machine in "${machines[@]}"; do start "$machine"; done
serve_mail

for machine in "${machines[@]}"; do
    online "$machine" apt-get update -qq
    if [ "$machine" = desk ] && [ -n "$tarball" ]; then
        walk on desk "Install from the tarball"
    else
        walk online "$machine" "Install the package"
    fi
done
say "node1: what the service may do"
on node1 systemd-analyze security --no-pager --offline=true --threshold=15 /usr/lib/systemd/system/holdfast.service | tail -n 1
walk on node1 "Install the first server" | tee "$home/installed"
! on node1 test -e /root/kit/root-token || fail "the root token was left behind"
walk on desk "Keep the kit"
say "desk: Log in"
page=ops/docs/operate/one-server.md block "Log in" sh > "$home/desk/root/log-in.sh"
grep '^https://' "$home/installed" | PYTHONPATH=cluster-tests python3 -B -m testkit accept \
    "$(declare -p home; declare -f inside); inside --net desk bash -ec 'cd /root; . log-in.sh'"
page=ops/docs/operate/one-server.md walk on desk "Test the backup and keep the kit"
walk on desk "Add two nodes"
[ "$(on desk holdfast cluster status | grep -cE '^[123] +(voter|leader)')" = 3 ] || fail "not all three nodes vote"
all_pass() { on desk holdfast cluster health; }
until_so "all nodes are well" all_pass
walk on desk "Check cluster health"
for machine in node1 node2 node3; do
    on "$machine" systemctl is-enabled holdfast > /dev/null || fail "$machine comes back without its node"
    on "$machine" systemctl reload holdfast
    on "$machine" holdfastd check
done
walk on desk "Send alerts by email"
until_so "the mail arrives" grep -q '^Subject: .*' "$home/mails"
grep -E '^(Subject|From|To):' "$home/mails"

say "desk: Watch it"
online desk apt-get install -qq --no-install-recommends prometheus > /dev/null 2>&1 || fail "no Prometheus"
{ echo 'global: { scrape_interval: 2s, evaluation_interval: 2s }'; block "Watch it" yaml; } > "$home/desk/etc/prometheus/prometheus.yml"
on desk promtool check config /etc/prometheus/prometheus.yml
on desk systemctl restart prometheus
three_up() { ask_prometheus 'sum(up{job="holdfast"})' | grep -q '=> 3 '; }
until_so "Prometheus reads all nodes" three_up
enough() { ask_prometheus 'count_over_time(holdfast_ready[1m]) > 10' | grep -q node1\\\|10.0.0.1; }
until_so "Prometheus has read for a while" enough
look_at_dashboards
ask_prometheus ALERTS
# Most rules wait for minutes before they fire: what is pending counts here, too.
raised=$(ask_prometheus 'ALERTS{severity="critical"}') || fail "Prometheus does not say which alerts there are"
[ -z "$raised" ] || fail "a new cluster raises a critical alert"
for wanted in 'sum(holdfast_ready) == 3' 'sum(holdfast_leader) == 1'; do
    [ -n "$(ask_prometheus "$wanted")" ] || fail "Prometheus does not find that $wanted"
done

say "what the manual says of a node that is restarted"
on node2 systemctl restart holdfast
until_so "node 2 is well again" all_pass
for machine in node1 node2 node3; do on "$machine" journalctl -u holdfast --no-pager -p warning -o cat; done
say "every command of $page works as written, $SECONDS s after the start"
# shellcheck source=/dev/null
[ -z "$more" ] || . "$more"
say "done in $SECONDS s"

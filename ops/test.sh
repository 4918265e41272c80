#!/usr/bin/env bash
# Everything that a submission must pass: the checks, then every test. Installs what it needs where it may.
set -euo pipefail
cd "$(dirname "$0")/.."

missing=()
command -v mkfs.ext4 > /dev/null || missing+=(e2fsprogs)
command -v python3 > /dev/null || missing+=(python3)
command -v curl > /dev/null || missing+=(curl)
# Libraries that read what `holdfast export` writes.
python3 -c 'import dotenv, yaml' 2> /dev/null || missing+=(python3-dotenv python3-yaml)
# Databases whose users rotate in the tests, which start them by themselves.
[ -d /usr/lib/postgresql ] || missing+=(postgresql)
[ -x /usr/sbin/mariadbd ] || missing+=(mariadb-server)
command -v redis-server > /dev/null || missing+=(redis-server)
[ -x /usr/sbin/pgbouncer ] || missing+=(pgbouncer)
# The directory (LDAP) that knows people's passwords; the tests start it by themselves.
[ -x /usr/sbin/slapd ] || missing+=(slapd)
# The host that lets in whoever has a signed key; the tests start it by themselves.
command -v ssh > /dev/null || missing+=(openssh-client)
[ -x /usr/sbin/sshd ] || missing+=(openssh-server)
if [ ${#missing[@]} -gt 0 ] && [ "$(id -u)" = 0 ] && command -v apt-get > /dev/null; then
    apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${missing[@]}" > /dev/null
fi

# Libraries of Node that read it, where the machine has npm.
if command -v npm > /dev/null; then
    readers=$(realpath -m "${CARGO_TARGET_DIR:-target}")/node-readers
    [ -d "$readers/node_modules/js-yaml" ] || npm install --silent --no-audit --no-fund --prefix "$readers" dotenv@17.4.2 js-yaml@4.3.3 || true
    export NODE_PATH=$readers/node_modules
fi

# Each thing is built once here: what a second build would reuse only fills the disk.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
# Whole clusters run here, so each crate is optimized across its parts. That is what Cargo means by `false`; the profile says `off`.
export CARGO_PROFILE_DEV_LTO=false
# Each crate is linted as it is built. Cargo has to see the arguments of clippy, too: otherwise it takes them for changed, and each of its
# commands builds all crates again.
export RUSTC_WORKSPACE_WRAPPER=$PWD/ops/lint.sh CLIPPY_ARGS=-D__CLIPPY_HACKERY__warnings

cargo xtask verify --except clippy,doc
# What could not be checked is said again at the end.
unchecked=""
ops/deny.sh || { [ $? = 3 ] || exit 1; unchecked="NOT CHECKED: all known faults of packages; ops/deny.sh says why."; }
ops/check-alerts.sh || { [ $? = 3 ] || exit 1; unchecked+=" NOT CHECKED: the alert rules; ops/check-alerts.sh says why."; }
# The tests of whole clusters run the programs themselves. Both are built together: by itself each would have another tokio, and with it
# everything that uses it.
cargo build --workspace --bins --tests --examples
cargo test --workspace --quiet --config "target.'cfg(unix)'.runner = ['$PWD/ops/test-program.sh']"
# What earlier releases stored, opened and read by the programs that were built for the tests.
HOLDFAST_BIN=${CARGO_TARGET_DIR:-target}/debug ops/released/check.sh
# What the manual shows a newcomer, with the same programs.
HOLDFAST_BIN=${CARGO_TARGET_DIR:-target}/debug ops/newcomer.sh
# A password that changes five times under a pool of connections, and a leader that dies on the way.
HOLDFAST_BIN=${CARGO_TARGET_DIR:-target}/debug ops/drill-rotation.sh short
# Faults at real nodes for a moment; what this machine does not allow is skipped, and said.
HOLDFAST_BIN=${CARGO_TARGET_DIR:-target}/debug ops/chaos-smoke.sh 10s
[ -z "$unchecked" ] || echo "$unchecked" >&2

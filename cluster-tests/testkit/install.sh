#!/usr/bin/env bash
# Installs what tests, checks and benchmarks need beside Rust. versions.txt lists the tools.
#
#   install.sh         what every run of ops/test.sh needs. Debian's servers are installed only as root
#   install.sh TOOL    one tool, unless it is up to date. Prints its folder, target/tools/TOOL. Exits with 3 if its installer is missing
set -euo pipefail
self=$(realpath "$0")
cd "$(dirname "$self")/../.."

if [ $# = 0 ]; then
    missing=()
    command -v mkfs.ext4 > /dev/null || missing+=(e2fsprogs)
    command -v python3 > /dev/null || missing+=(python3)
    python3 -c 'import ensurepip' 2> /dev/null || missing+=(python3-venv)
    command -v curl > /dev/null || missing+=(curl)
    [ -x /bin/ps ] || missing+=(procps)
    # Libraries that read what `holdfast export` writes.
    python3 -c 'import dotenv, yaml' 2> /dev/null || missing+=(python3-dotenv python3-yaml)
    # Servers that the tests start by themselves.
    [ -d /usr/lib/postgresql ] || missing+=(postgresql)
    [ -x /usr/sbin/mariadbd ] || missing+=(mariadb-server)
    command -v redis-server > /dev/null || missing+=(redis-server)
    [ -x /usr/sbin/pgbouncer ] || missing+=(pgbouncer)
    [ -x /usr/sbin/slapd ] || missing+=(slapd)
    [ -x /usr/sbin/haproxy ] || missing+=(haproxy)
    command -v openssl > /dev/null || missing+=(openssl)
    command -v ssh > /dev/null || missing+=(openssh-client)
    [ -x /usr/sbin/sshd ] || missing+=(openssh-server)
    [ -x /usr/sbin/rsyslogd ] && compgen -G '/usr/lib/*/rsyslog/lmnsd_gtls.so' > /dev/null || missing+=(rsyslog rsyslog-gnutls)
    # The browser and the reverse proxy of the web UI's tests.
    command -v chromium-headless-shell > /dev/null || command -v chromium > /dev/null || missing+=(chromium-headless-shell)
    [ -x /usr/sbin/nginx ] || missing+=(nginx)
    command -v softhsm2-util > /dev/null || missing+=(softhsm2)
    compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' > /dev/null || missing+=(libfaketime)
    # Makes system calls fail.
    command -v strace > /dev/null || missing+=(strace)
    # For libFuzzer.
    command -v c++ > /dev/null || missing+=(g++)
    if [ ${#missing[@]} -gt 0 ] && [ "$(id -u)" = 0 ] && command -v apt-get > /dev/null; then
        apt-get update -qq
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${missing[@]}" > /dev/null
    fi
    for tool in python-tools openbao; do "$self" $tool > /dev/null; done
    for tool in node-readers oidc-provider; do "$self" $tool > /dev/null || true; done
    exit
fi

tool=$1 folder=$(realpath -m "${CARGO_TARGET_DIR:-target}/tools/$1")
# One line for each package: INSTALLER PACKAGE.
wanted=$(awk -F '[][ ]' -v tool="$tool" '/^\[/ { installer = $2 == tool ? $3 : ""; next } installer && /^[^#]/ { print installer, $0 }' \
    cluster-tests/testkit/versions.txt)
wanted=${wanted//\$LLVM_MAJOR/${LLVM_MAJOR:-}}
[ -n "$wanted" ] || { echo "error: cluster-tests/testkit/versions.txt has no tool \"$tool\"" >&2; exit 2; }

with_pip() { python3 -m venv "$folder" && "$folder/bin/pip" install --quiet --disable-pip-version-check "$@"; }
with_uv() {
    python3 -m venv --without-pip "$folder"
    printf '%s\n' "$@" > "$folder/requirements.txt"
    "$("$self" uv)/bin/uv" pip install --quiet --system-certs --python "$folder" --requirement "$folder/requirements.txt"
}
with_npm() { npm install --loglevel error --ignore-scripts --no-audit --no-fund --prefix "$folder" "$@"; }
with_micromamba() { micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$@"; }
with_cargo() { cargo install --quiet --locked --debug --root "$folder" "$@"; }
# Unpacks one program, because installing its package would start a server.
with_dpkg-deb() (
    mkdir "$folder" && cd "$folder"
    apt-get download -qq "$1" 2> /dev/null || { apt-get update -qq && apt-get download -qq "$1"; }
    dpkg-deb --fsys-tarfile ./*.deb | tar -x --strip-components=2 "./usr/bin/$tool"
    rm ./*.deb
)
# Unpacks whole packages, which needs no root.
with_dpkg() (
    mkdir -p "$folder" && cd "$folder"
    apt-get download -qq "$@" 2> /dev/null || { apt-get update -qq && apt-get download -qq "$@"; }
    for package in ./*.deb; do dpkg --extract "$package" . && rm "$package"; done
)
# Unpacks the programs of a package from another Debian release, if this machine's mirror has it.
with_apt-get() (
    mkdir "$folder" && cd "$folder"
    mirror=$(apt-get indextargets --format "\$(REPO_URI)" 'Label: Debian' 'Architecture: amd64' | tail -1)
    [ -n "$mirror" ] && curl --silent --fail --location --output package.deb "$mirror$1" || exit 3
    sha256sum --check --quiet <<< "$2  package.deb"
    dpkg-deb --fsys-tarfile package.deb | tar -x --strip-components=2 ./usr/bin
    rm package.deb
)

mkdir -p "$(dirname "$folder")"
exec 9> "$folder.lock"
flock 9
if [ "$wanted" != "$(cat "$folder/installed" 2> /dev/null)" ]; then
    rm -rf "$folder"
    PATH=$folder/bin:$PATH
    for installer in $(cut -d ' ' -f 1 <<< "$wanted" | uniq); do
        [[ $installer =~ pip|uv ]] || command -v "$installer" > /dev/null || { echo "cannot install $tool without $installer" >&2; exit 3; }
        mapfile -t packages < <(sed -n "s/^$installer //p" <<< "$wanted")
        "with_$installer" "${packages[@]}" >&2
    done
    echo "$wanted" > "$folder/installed"
fi
echo "$folder"

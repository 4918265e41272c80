#!/usr/bin/env bash
# Packs both programs: a tarball for any Linux with the same C library or a newer one, a wheel, and a Debian
# package with a service, its user, man pages, completions, the license and third-party notices. The notices need cargo and python3.
# Usage: ops/package.sh [--target TARGET] [FOLDER]
# TARGET: x86_64-unknown-linux-gnu, aarch64-unknown-linux-gnu or aarch64-apple-darwin (default: this machine). macOS gets no Debian package.
# FOLDER: where the packages go, replacing earlier ones of any target (default: target/package).
# HOLDFAST_BIN: the directory with the programs (default: `ops/dist/build.sh --pgo` builds them).
set -euo pipefail
cd "$(dirname "$0")/.."

# shellcheck source=dist/target.sh
. ops/dist/target.sh
target=
if [ "${1:-}" = --target ] && [ -n "${2:-}" ]; then
    target=$2
    shift 2
fi
[[ $# -le 1 && ${1:-} != -* ]] || fail "invalid arguments. Usage: ops/package.sh [--target TARGET] [FOLDER]"
select_target ${target:+"$target"}
emulator=qemu-${triple%%-*}-static
[ -z "$cross" ] || require "On Debian, install crossbuild-essential-$architecture and qemu-user-static" "${cross}strip" "$emulator"

out=${1:-target/package}
bin=${HOLDFAST_BIN:-$dist}
if [ -z "${HOLDFAST_BIN:-}" ]; then
    why=$(pgo_obstacle) pgo=--pgo
    if [ -n "$why" ]; then
        echo "warning: the server is built without profile-guided optimization, and will be slower: $why" >&2
        pgo=
    fi
    ops/dist/build.sh ${pgo:+"$pgo"} ${target:+"$target"}
fi
if [[ $system = linux && $("${cross}objdump" -p "$bin/holdfast") == *NEEDED* ]]; then
    echo "warning: $bin/holdfast is not linked statically, so it will not run in every container. ops/dist/build.sh builds one that is" >&2
fi
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
# The programs print their own version, man pages and completions, so those of another architecture are emulated.
runnable=$bin
if [ -n "$cross" ]; then
    runnable=$home
    for program in holdfast holdfastd; do
        printf '#!/usr/bin/env bash\nexec %q -L %q %q "$@"\n' "$emulator" "${QEMU_LD_PREFIX:-/usr/${cross%-}}" "$bin/$program" > "$runnable/$program"
        chmod +x "$runnable/$program"
    done
fi
version=$("$runnable/holdfastd" --version | cut -d' ' -f2)
# The time of the commit makes the versions of two builds differ, so that apt takes the newer one. A tagged release has only its number.
built=$(TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M --format=%cd.%h 2> /dev/null || true)
[ -z "$(git tag --points-at HEAD "v$version" 2> /dev/null)" ] || built=
version=$version${built:++$built}
mkdir -p "$out"
out=$(cd "$out" && pwd)
# `apt-get install ./holdfast_*.deb` would also take packages of an earlier build.
rm -f "$out"/holdfast_*.deb "$out"/holdfast-*.tar.gz
umask 022

# Everything that both packages hold, as it lies on a machine.
tree=$home/tree
install -D -m 755 -t "$tree/usr/bin" "$bin/holdfast" "$bin/holdfastd"
if [ "$system" = macos ]; then strip -x "$tree"/usr/bin/*; else "${cross}strip" --strip-unneeded "$tree"/usr/bin/*; fi
install -D -m 644 -t "$tree/usr/lib/systemd/system" ops/deploy/systemd/holdfast.service ops/deploy/agent/holdfast-agent.service
install -D -m 644 -t "$tree/usr/share/holdfast/agent" ops/deploy/agent/{agent.toml,*.yaml}
install -D -m 644 ops/deploy/systemd/sysusers.conf "$tree/usr/lib/sysusers.d/holdfast.conf"
install -D -m 644 -t "$tree/usr/share/holdfast/prometheus" ops/deploy/monitoring/alerts.yml
install -D -m 644 -t "$tree/usr/share/holdfast/grafana" ops/deploy/monitoring/dashboards/*.json
install -D -m 755 -t "$tree/usr/share/holdfast" ops/verify-journal.py ops/audit/verify-audit.py
# The gRPC contract. The examples expect it in ../../proto.
install -D -m 644 -t "$tree/usr/share/holdfast/proto" proto/proto/{buf.yaml,service-config.json}
install -D -m 644 -t "$tree/usr/share/holdfast/proto/holdfast/v1" proto/proto/holdfast/v1/*.proto
(umask 022 && proto/java-contract.sh "$tree/usr/share/holdfast/proto-java")
install -D -m 644 -t "$tree/usr/share/holdfast/examples/go" proto/examples/go/{buf.gen.yaml,go.mod,main.go}
install -D -m 644 -t "$tree/usr/share/holdfast/examples/node" proto/examples/node/{main.js,package.json}
# The whole manual, so that every link in it leads somewhere. Links of the README begin at the root of the sources.
manual=$tree/usr/share/doc/holdfast
mkdir -p "$manual"
cp -R ops/docs/. "$manual"
sed -e 's|](ops/docs/|](|g' -e 's|](ops/deploy/LICENSE)|](LICENSE)|' README.md > "$manual/README.md"
install -m 644 ops/deploy/LICENSE "$manual/LICENSE"
install -m 644 ops/deploy/debian/copyright "$manual/copyright"
ops/deploy/notices.py "$triple" > "$manual/THIRD-PARTY-NOTICES"
mkdir -p "$tree"/usr/share/man/man{1,8}
"$runnable/holdfast" man "$tree/usr/share/man/man1" > /dev/null 2>&1
ops/deploy/manual-page.sh "$runnable/holdfastd" > "$tree/usr/share/man/man8/holdfastd.8"
gzip -9n "$tree"/usr/share/man/man?/*
mkdir -p "$tree/usr/share/bash-completion/completions" "$tree/usr/share/zsh/vendor-completions" "$tree/usr/share/fish/vendor_completions.d"
"$runnable/holdfast" completion bash > "$tree/usr/share/bash-completion/completions/holdfast"
"$runnable/holdfast" completion zsh > "$tree/usr/share/zsh/vendor-completions/_holdfast"
"$runnable/holdfast" completion fish > "$tree/usr/share/fish/vendor_completions.d/holdfast.fish"

# macOS has no systemd.
[ "$system" = linux ] || rm -r "${tree:?}/usr/lib"

name=holdfast-$version-$system-$architecture
cp -a "$tree" "$home/$name"
tar -C "$home" --owner=0 --group=0 --sort=name -czf "$out/$name.tar.gz" "$name"
python3 proto/python/tools/bin_wheel.py "$tree/usr/bin" "$out" "$version" --licenses "$manual" ${target:+--target "$target"} > /dev/null

if [ "$system" = linux ] && command -v dpkg-deb > /dev/null; then
    # The oldest C library that has all that the programs ask for.
    needed=$("${cross}objdump" -p "$tree"/usr/bin/* | grep -o 'GLIBC_[0-9.]*' | cut -d_ -f2 | sort -uV | tail -1)
    mkdir "$tree/DEBIAN"
    sed -e "s/@VERSION@/$version/" -e "s/@ARCHITECTURE@/$architecture/" -e "s/@LIBC@/$needed/" -e "s/@SIZE@/$(du -sk "$tree/usr" | cut -f1)/" \
        ops/deploy/debian/control > "$tree/DEBIAN/control"
    install -m 755 -t "$tree/DEBIAN" ops/deploy/debian/{postinst,prerm,postrm}
    dpkg-deb --root-owner-group -Zxz --build "$tree" "$out/holdfast_${version}_$architecture.deb" > /dev/null
fi
ls -lh "$out"

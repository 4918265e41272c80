#!/usr/bin/env bash
# Builds the programs that are shipped and measured, into target/dist:
#
#   holdfastd              with link-time optimization (LTO)
#   holdfast, ops-bench    with LTO, and linked statically on Linux
#
# It does nothing if the sources have not changed, unless --pgo is new.
# Usage: ops/dist/build.sh [--pgo] [TARGET]
# --pgo: also use profile-guided optimization (PGO) for holdfastd, as packages do. The server is built twice, and runs ops/dist/train.sh in between.
# TARGET: a target of ops/package.sh. Cross-compiled programs go into target/dist-TARGET.
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck source=target.sh
. ops/dist/target.sh
pgo=
if [ "${1:-}" = --pgo ]; then
    pgo=yes
    shift
fi
select_target "$@"
if [ -n "$pgo" ]; then
    why=$(pgo_obstacle)
    [ -z "$why" ] || fail "cannot use --pgo: $why"
fi
if [ -n "$cross" ]; then
    require "On Debian, install crossbuild-essential-$architecture" "${cross}gcc"
    linker=CARGO_TARGET_$(tr 'a-z-' 'A-Z_' <<< "$triple")_LINKER
    export "$linker=${!linker:-${cross}gcc}"
fi
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
out=$(realpath -m "$dist") work=$target/dist-build

# build FLAG CARGO_ARGUMENT...: with --target, the compiler flag does not apply to build scripts and macros.
build() { CARGO_ENCODED_RUSTFLAGS=$1 cargo build --locked --profile dist --target "$triple" --target-dir "$work" "${@:2}"; }
# take DIRECTORY PROGRAM...
take() { (cd "$work/$triple/dist" && install -D -t "$1" "${@:2}"); }

# Identifies the sources and the tools. Outside a Git checkout it is never the same twice.
fingerprint() {
    {
        rustc -vV
        git ls-files -z --cached --others --exclude-standard -- ':!*.md' | xargs -0r sha256sum || date +%s%N
    } 2> /dev/null | sha256sum
}

build_server() { AWS_LC_SYS_NO_JITTER_ENTROPY=0 build "$1" -p node --bin holdfastd; }

# Builds a server that counts its branches, trains it, and writes the counts to `profile`.
train() {
    local training=$work/training
    rm -rf "$training"
    build_server "-Cprofile-generate=$training/counts"
    take "$training" holdfastd
    ln -s "$out/holdfast" "$out/ops-bench" "$training"
    HOLDFAST_BIN=$training ops/dist/train.sh
    "$(ops/dist/llvm-tool.sh llvm-profdata)" merge --output "$profile" "$training"/counts/*.profraw
}

sources=$(fingerprint) profile=$work/holdfastd.profdata
if [[ $(cat "$out/sources" 2> /dev/null) != "$sources" || -n $pgo && ! -e $out/with-pgo ]]; then
    rm -f "$out/sources" "$out/with-pgo"
    # The CPU jitter entropy source of AWS-LC takes 35 ms of each process. ops/docs/audit/security.md says why the CLI is safe without it.
    if [ "$system" = macos ]; then
        AWS_LC_SYS_NO_JITTER_ENTROPY=1 build '' -p ops-cli --bin holdfast
        take "$out" holdfast
    else
        # In a static program, getrandom cannot look up its libc function, and would need /dev/urandom. 0x1f separates the flags.
        AWS_LC_SYS_NO_JITTER_ENTROPY=1 build $'-Ctarget-feature=+crt-static\x1f--cfg=getrandom_backend="linux_getrandom"' \
            -p ops-cli -p ops-bench --bin holdfast --bin ops-bench
        take "$out" holdfast ops-bench
    fi
    [ -z "$pgo" ] || train
    build_server "${pgo:+-Cprofile-use=$profile}"
    take "$out" holdfastd
    [ -z "$pgo" ] || touch "$out/with-pgo"
    echo "$sources" > "$out/sources"
fi
if [ "$system" = macos ]; then
    echo "$out has holdfastd and holdfast (LTO)"
else
    optimization=LTO
    [ ! -e "$out/with-pgo" ] || optimization='LTO and PGO'
    echo "$out has holdfastd ($optimization), and holdfast and ops-bench (LTO, static)"
fi

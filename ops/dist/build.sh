#!/usr/bin/env bash
# Builds the programs that are shipped and measured, into target/dist:
#
#   holdfastd              with link-time optimization (LTO)
#   holdfast, ops-bench    with LTO, and linked statically
#
# It does nothing if the sources have not changed.
set -euo pipefail
cd "$(dirname "$0")/../.."

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
out=$target/dist work=$target/dist-build
host=$(rustc --print host-tuple)

# build FLAG CARGO_ARGUMENT...: with --target, the compiler flag does not apply to build scripts and macros.
build() { CARGO_ENCODED_RUSTFLAGS=$1 cargo build --locked --profile dist --target "$host" --target-dir "$work" "${@:2}"; }
# take DIRECTORY PROGRAM...
take() { (cd "$work/$host/dist" && install -D -t "$1" "${@:2}"); }

# Identifies the sources and the tools. Outside a Git checkout it is never the same twice.
fingerprint() {
    {
        rustc -vV
        git ls-files -z --cached --others --exclude-standard -- ':!*.md' | xargs -0r sha256sum || date +%s%N
    } 2> /dev/null | sha256sum
}

sources=$(fingerprint)
if [ "$(cat "$out/sources" 2> /dev/null)" != "$sources" ]; then
    rm -f "$out/sources"
    # The CPU jitter entropy source of AWS-LC takes 35 ms of each process. ops/docs/audit/security.md says why the CLI is safe without it.
    # In a static program, getrandom cannot look up its libc function, and would need /dev/urandom. 0x1f separates the flags.
    AWS_LC_SYS_NO_JITTER_ENTROPY=1 build $'-Ctarget-feature=+crt-static\x1f--cfg=getrandom_backend="linux_getrandom"' \
        -p ops-cli -p ops-bench --bin holdfast --bin ops-bench
    take "$out" holdfast ops-bench
    AWS_LC_SYS_NO_JITTER_ENTROPY=0 build '' -p node --bin holdfastd
    take "$out" holdfastd
    echo "$sources" > "$out/sources"
fi
echo "$out has holdfastd (LTO), and holdfast and ops-bench (LTO, static)"

#!/usr/bin/env bash
# Builds one crate of ours for ops/test.sh, and says what clippy finds in it. Cargo calls it as ops/checks/lint.sh RUSTC ARGUMENT…
#
# `cargo clippy` finds the same, but checks all packages of others once more, apart from building them: minutes on two processors.
set -euo pipefail

: "${CLIPPY_ARGS:?ops/test.sh sets it}"
# Optimizing a crate in one piece takes less processor time than optimizing 16 pieces and joining them.
# An incremental build compiles only the pieces that changed. With its default of 256, and joined, the domain takes three times as long.
tuning=()
case " $* " in
    *" opt-level=1 "*" incremental="*) tuning=(-C codegen-units=32 -C lto=off) ;;
    *" opt-level="[1-3]" "*) tuning=(-C codegen-units=1) ;;
esac
# Debug assertions also check the pointers in all generic code of the standard library, which costs a tenth of the build and matters only
# beside unsafe code. Other crates keep just their own assertions and the overflow checks.
if [ -n "${CARGO_MANIFEST_DIR:-}" ] && ! grep -rqsF 'allow(unsafe_code' "$CARGO_MANIFEST_DIR/src" "$CARGO_MANIFEST_DIR/tests"; then
    tuning+=(-C debug-assertions=off -C overflow-checks=on --cfg debug_assertions -A explicit_builtin_cfgs_in_flags)
fi
# The tests start thousands of processes. At a fixed address, each saves up to 400,000 relocations.
case "$OSTYPE $* " in linux*" --crate-type bin "* | linux*" --test "*) [ -z "${CARGO_MANIFEST_DIR:-}" ] || tuning+=(-C relocation-model=static) ;; esac
exec clippy-driver "$@" "${tuning[@]}"

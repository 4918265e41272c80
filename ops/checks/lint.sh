#!/usr/bin/env bash
# Builds one crate of ours for ops/test.sh, and says what clippy finds in it. Cargo calls it as ops/checks/lint.sh RUSTC ARGUMENT…
#
# `cargo clippy` finds the same, but checks all packages of others once more, apart from building them: minutes on two processors.
# The flags below depend on no source file, and are here only because a profile cannot express them.
set -euo pipefail

: "${CLIPPY_ARGS:?ops/test.sh sets it}"
# Debug assertions also check the pointers in all generic code of the standard library, which costs a tenth of the build and matters only
# beside unsafe code. Other packages keep just their own assertions and the overflow checks.
case "${CARGO_PKG_NAME:-}" in
    node | storage | chaos | cluster-tests) flags=() ;;
    *) flags=(-C debug-assertions=off -C overflow-checks=on --cfg debug_assertions -A explicit_builtin_cfgs_in_flags) ;;
esac
# Optimizing a crate in one piece takes less processor time than optimizing 16 pieces and joining them.
# An incremental build compiles only the pieces that changed. With its default of 256, and joined, the domain takes three times as long.
case " $* " in
    *" opt-level=1 "*" incremental="*) flags+=(-C codegen-units=32 -C lto=off) ;;
    *" opt-level="[1-3]" "*) flags+=(-C codegen-units=1) ;;
esac
# At level 1, a crate calls its dependencies' unoptimized copies of generic functions, down to an atomic load. At level 2 it has its own,
# and HTTP/2 takes half the time. That is worth the longer build only for the library that every heartbeat passes through.
case "${CARGO_PKG_NAME:-} $* " in "raft "*" --crate-type lib "*" opt-level=1 "*) flags+=(-C opt-level=2) ;; esac
# The tests start thousands of processes. At a fixed address, each saves up to 400,000 relocations.
case "$OSTYPE $* " in linux*" --crate-type bin "* | linux*" --test "*) flags+=(-C relocation-model=static) ;; esac
# Without a package, cargo only asks the compiler about itself.
[ -n "${CARGO_MANIFEST_DIR:-}" ] || flags=()
exec clippy-driver "$@" "${flags[@]}"

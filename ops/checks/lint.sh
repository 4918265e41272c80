#!/usr/bin/env bash
# Builds one crate of ours for ops/test.sh, and says what clippy finds in it. Cargo calls it as ops/checks/lint.sh RUSTC ARGUMENT…
#
# `cargo clippy` finds the same, but checks all packages of others once more, apart from building them: minutes on two processors.
# The flags below are the same for every crate, and are here only because a profile cannot express them.
set -euo pipefail

: "${CLIPPY_ARGS:?ops/test.sh sets it}"
# Our own assertions and the overflow checks stay on. Those on pointers in the standard library's generic code cost a tenth of the build.
flags=(-C debug-assertions=off -C overflow-checks=on --cfg debug_assertions -A explicit_builtin_cfgs_in_flags)
# The tests start thousands of processes. At a fixed address, each saves up to 400,000 relocations.
case "$OSTYPE $* " in linux*" --crate-type bin "* | linux*" --test "*) flags+=(-C relocation-model=static) ;; esac
# Without a package, cargo only asks the compiler about itself.
[ -n "${CARGO_MANIFEST_DIR:-}" ] || flags=()
exec clippy-driver "$@" "${flags[@]}"

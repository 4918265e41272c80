#!/usr/bin/env bash
# Cargo calls this in place of rustc. It instruments the crates below COVERAGE_ROOT, but not their dependencies or build scripts.
#
# Counters live in a mapped file that all processes of a program share, so a server that a test kills still counts.
[[ ${CARGO_MANIFEST_DIR:-}/ == "$COVERAGE_ROOT"/* && ${CARGO_CRATE_NAME:-build_script} != build_script* ]] || exec "$@"
exec "$@" -Cinstrument-coverage -Cllvm-args=-runtime-counter-relocation -Cllvm-args=-instrprof-atomic-counter-update-all

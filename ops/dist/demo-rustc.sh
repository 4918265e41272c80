#!/usr/bin/env bash
# Cargo calls this in place of rustc for our crates in `ops/demo.sh`.
#
# Lints are left to `ops/test.sh`, and unoptimized code needs none of LLVM's default passes. Together they take 5 % of the time.
command=("$@" --cap-lints allow -Cno-prepopulate-passes)
# The server's crates wait for each other, and nothing waits for the command line.
[ "${CARGO_PKG_NAME:-}" != ops-cli ] || exec nice -n 19 "${command[@]}"
exec "${command[@]}"

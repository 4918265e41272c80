#!/usr/bin/env bash
# Cargo calls this in place of rustc for `ops/demo.sh`. The server's crates wait for each other, and nothing waits for the command line,
# so that is compiled at the lowest priority.
[ "${CARGO_PKG_NAME:-}" != ops-cli ] || exec nice -n 19 "$@"
exec "$@"

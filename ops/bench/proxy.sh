#!/usr/bin/env bash
# Compares calls through `holdfast run --proxy` and three nodes with direct calls, and with npm's varlock. All reach one nginx on
# loopback, with a dummy key. Exits with 1 unless:
#
#   - a call takes at most one audited read plus 2 ms longer than a direct call (medians);
#   - 64 callers get at least varlock's rate;
#   - a large download and a large upload each add less than 32 MiB to the memory of every node and of `run`;
#   - 64 such transfers at once cause no election.
#
#   ops/bench/proxy.sh [--mib 1024] [--seconds 10]   the size of a transfer, and the time for each latency and rate
#   ops/bench/proxy.sh --mib 64 --seconds 1          a quick run
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast (default: target/release).
cargo_profile=release
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$(realpath "$0")")/../../cluster-tests/testkit/kit.sh"
varlock=$(tool varlock)
HOLDFAST_BIN=$bin python3 -uB ops/bench/proxy.py "$home" "$varlock" "$@"

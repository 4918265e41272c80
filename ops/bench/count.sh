#!/usr/bin/env bash
# Counts the work of three nodes per read, write and login: instructions, allocations, system calls and writes to peer connections.
# With two builds it also prints the ratios. It needs Valgrind and a C compiler. count.py describes the method.
#
#   ops/bench/count.sh OLD [NEW]    folders with holdfastd and holdfast. --help lists the options
set -euo pipefail
exec python3 -B "$(dirname "$0")/count.py" "$@"

#!/usr/bin/env bash
# Questions about the last week, on two nodes of which one has ten times the history. Exits with 1 if one takes more than 1.3 times as
# long there, or an answer is wrong. It needs libfaketime.
#
#   ops/bench/history.sh [LOGINS]      logins in each week, with ten reads each (default: 60)
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast; without it the dist build is made and used.
. "$(dirname "$0")/measuring.sh"
exec python3 -B ops/bench/history.py "$@"

#!/usr/bin/env bash
# What a standby region lags and costs, and how long its promotion takes. Exits with 1 if the lag reaches 1 s at p99, slow or dead standbys
# add 10 % to the primary's p99, or the promotion takes 10 s.
#
#   ops/bench/standby.sh [SECONDS [SECRETS [RATE]]]   the length of one case, the size at the promotion, and requests per second
#                                                     (default: 30, 100000 and 200)
#   ops/bench/standby.sh 0 [SECRETS]                  only the promotion
#
# HOLDFAST_BIN names a directory with holdfastd and holdfast; without it the dist build is made and used.
. "$(dirname "$0")/measuring.sh"
exec python3 -B ops/bench/standby.py "$@"

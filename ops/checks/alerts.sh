#!/usr/bin/env bash
# Runs the tests of the alert rules, and compares the dashboards with the program that makes them. Both are in ops/deploy/monitoring.
# Exits 3 where the rules could not be tested, because there is no promtool here and none to be had from Debian.
set -euo pipefail
cd "$(dirname "$0")/../.."

ops/deploy/monitoring/dashboards.py --check
promtool=$(command -v promtool) || promtool=$(cluster-tests/testkit/install.sh promtool)/bin/promtool ||
    { echo "NOT CHECKED: the alert rules. promtool (Debian's package prometheus) is not here." >&2; exit 3; }
"$promtool" check rules ops/deploy/monitoring/alerts.yml > /dev/null
# With its small heap, promtool would spend a quarter of its time collecting garbage.
(cd ops/deploy/monitoring && GOGC=1000 "$promtool" test rules alerts.test.yml)

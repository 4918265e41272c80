#!/usr/bin/env bash
# Builds and runs tests. Without arguments: everything that a change must pass. `ops/test.sh --help` describes the rest.
set -euo pipefail
ops=$(realpath "$(dirname "$0")")
command -v python3 > /dev/null || "$ops/../cluster-tests/testkit/install.sh"
PYTHONPATH=$ops exec python3 -B -u -m testrunner "$@"

#!/usr/bin/env bash
# Runs the Python SDK of an earlier release, with its own tests, against the programs of this build.
# Usage: ops/released/sdk.sh COMMIT [PYTEST ARGUMENTS]
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../../cluster-tests/testkit/kit.sh"

# The tests also read the manual and the contract of their release.
git archive "${1:?name a commit}" | tar -x -C "$home"
tools=$(tool python-tools)
cd "$home/proto/python"
unset PYTHONPATH XDG_STATE_HOME PYTHONDONTWRITEBYTECODE
HOLDFAST_BIN=$bin CARGO_TARGET_DIR=$target "$tools/bin/python" -m pytest --quiet -rfEs "${@:2}"

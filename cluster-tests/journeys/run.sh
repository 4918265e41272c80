#!/usr/bin/env bash
# Runs the acceptance suite. Usage: cluster-tests/journeys/run.sh [PYTEST ARGUMENTS]
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../testkit/kit.sh"

install_bao
# Without npm, the tests say that they were not run.
tool oidc-provider > /dev/null || [ $? = 3 ]
HOLDFAST_BIN=$bin PYTHONPATH=$PYTHONPATH:cluster-tests/drills/pipelines "$(tool python-tools)/bin/python" -B -m pytest \
    -p no:cacheprovider --verbose --tb=short -rs --basetemp "$home/pytest" cluster-tests/journeys "$@"

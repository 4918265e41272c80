#!/usr/bin/env bash
# Prints the path of the virtual environment with the pinned Python tools. Builds it first if it is missing or the list has changed.
# Usage: tools=$(ops/checks/python-env.sh); "$tools/bin/ruff" check
set -euo pipefail
cd "$(dirname "$0")/../.."

list=ops/checks/python-requirements.txt
tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/python-tools")
mkdir -p "$(dirname "$tools")"
exec 9> "$tools.lock"
flock 9
if ! cmp -s "$list" "$tools/requirements.txt"; then
    python3 -m venv --clear "$tools" >&2
    # uv installs the rest several times faster than pip.
    "$tools/bin/pip" install --quiet --disable-pip-version-check "$(grep '^uv==' "$list")" >&2
    "$tools/bin/uv" pip install --quiet --system-certs --python "$tools" --requirement "$list" >&2
    cp "$list" "$tools/requirements.txt"
fi
echo "$tools"

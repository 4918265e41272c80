#!/usr/bin/env bash
# Lints every Python and shell file that is not in unlinted.txt, tests included, and type-checks the Python files that are not tests.
set -euo pipefail
cd "$(dirname "$0")/../.."

tools=$(cluster-tests/testkit/install.sh python-tools)
PATH=$tools/bin:$PATH

# checked PATTERN...: the files of the repository that match and are not exempt, committed or not.
checked() { git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf ops/checks/unlinted.txt || true; }

status=0
mapfile -t shell < <(checked '*.sh' .ci/run)
shellcheck --external-sources --source-path=SCRIPTDIR "${shell[@]}" || status=1

mapfile -t python < <(checked '*.py')
if [ ${#python[@]} -gt 0 ]; then
    ruff check --quiet --no-cache "${python[@]}" || status=1
    ruff format --quiet --no-cache --diff "${python[@]}" || status=1
fi

# A project's pyproject.toml says how it is type-checked. All other sources are checked together, in strict mode.
outside=(':!:*/tests/*' ':!:*/e2e/*' ':!:*/test_*.py' ':!:*/conftest.py')
for manifest in $(checked '*/pyproject.toml'); do
    pyright --pythonpath "$tools/bin/python" --project "$manifest" || status=1
    outside+=(":!:$(dirname "$manifest")/*")
done
mapfile -t sources < <(checked '*.py' "${outside[@]}")
if [ ${#sources[@]} -gt 0 ]; then
    pyright --pythonpath "$tools/bin/python" --project .pyrightconfig.json "${sources[@]}" || status=1
fi
exit $status

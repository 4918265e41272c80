#!/usr/bin/env bash
# Checks the web UI: types, lint, that ops/web/dist is what the sources build and passes the secret scan, and browser tests against a real cluster.
# Usage: ops/checks/web.sh                 the checks and the quick browser tests
#        ops/checks/web.sh --all           the checks and all browser tests (also needs slapd and redis-server)
#        ops/checks/web.sh --checks        only the checks
#        ops/checks/web.sh --only PATTERN  only the browser tests whose name matches
# Needs Node.js 26 with npm, nginx, PostgreSQL, and chromium-headless-shell (faster) or chromium on PATH, or a browser in CHROMIUM.
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
set -euo pipefail
cd "$(dirname "$0")/../.."

case "${1:-}" in
    "") pattern='^quick' ;;
    --all) pattern=. ;;
    --checks) ;;
    --only) pattern=${2:?--only needs a pattern} ;;
    *) echo "unknown option $1: use --all, --checks or --only PATTERN" >&2; exit 2 ;;
esac
HOLDFAST_BIN=$(realpath -m "${HOLDFAST_BIN:-${CARGO_TARGET_DIR:-target}/debug}")
export HOLDFAST_BIN
if [ ! -x "$HOLDFAST_BIN/holdfastd" ]; then
    echo "$HOLDFAST_BIN does not contain holdfastd. Build it, or set HOLDFAST_BIN." >&2
    exit 2
fi
for program in npm "${CHROMIUM:-$(command -v chromium-headless-shell || echo chromium)}"; do
    if ! command -v "$program" > /dev/null; then
        echo "NOT CHECKED: the web UI, because $program is missing"
        [ -z "${CI:-}" ]
        exit
    fi
done

cd ops/web
# The checks and the browser tests may run at the same time.
exec {lock}< package.json
flock "$lock"
if [ package-lock.json -nt node_modules/.package-lock.json ]; then
    npm ci --ignore-scripts --no-audit --no-fund --loglevel error
fi
exec {lock}<&-
if [ "${1:-}" != --only ]; then
    npm run --silent lint
    built=$(mktemp -d)
    trap 'rm -rf "$built"' EXIT
    npm run --silent build -- --outDir "$built" --emptyOutDir --logLevel warn
    if ! diff --recursive --brief dist "$built"; then
        echo "ops/web/dist is out of date. Run 'npm run build' in ops/web, and commit the result." >&2
        exit 1
    fi
    # Minified code can look like an assigned password, as `{Password:e=>…}` does. Rewrite the source: a baseline entry lasts one build.
    "$HOLDFAST_BIN/holdfast" scan --quiet dist
fi
[ "${1:-}" != --checks ] || exit 0
node --test-reporter=spec --test-name-pattern="$pattern" tests/run.js | sed --unbuffered '/test name does not match pattern/d'

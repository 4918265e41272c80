#!/usr/bin/env bash
# Counts the words of the guides and of the whole user manual, and exits with 1 if either is over its budget.
set -euo pipefail
cd "$(dirname "$0")/../docs"

status=0
# check NAME BUDGET FOLDER...
check() {
    local words
    words=$(find "${@:3}" -name '*.md' -not -path './develop/*' -exec cat {} + | LC_ALL=C.UTF-8 wc -w)
    echo "$1: $words words, of at most $2"
    if [ "$words" -gt "$2" ]; then
        echo "error: shorten the $1 by $((words - $2)) words" >&2
        status=1
    fi
}

check guides 45000 use operate audit
check "user manual" 130000 .
exit $status

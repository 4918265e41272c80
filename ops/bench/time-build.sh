#!/usr/bin/env bash
# How long it takes to build: a fresh clone of each revision, one after the other on this machine, which should have nothing else to do.
#
#   ops/bench/time-build.sh                     what is committed here
#   ops/bench/time-build.sh OLD HEAD            two revisions beside each other
#   ops/bench/time-build.sh --tests OLD HEAD    with `ops/test.sh`, too: up to 100 minutes more for each
#
# For each: `ops/demo.sh` until "Done", and the crate that took the most CPU time. Then one end-to-end test for the first time, and again
# after one line of the domain has changed. Packages are downloaded before the clock starts. A revision takes about half an hour, and 10 GB.
#
# HOLDFAST_DEMO_PORT: as for ops/demo.sh.
. "$(dirname "$0")/../../cluster-tests/testkit/kit.sh"

with_tests=false
if [ "${1:-}" = --tests ]; then
    with_tests=true
    shift
fi
[ $# -gt 0 ] || set -- HEAD
revisions=()
for revision in "$@"; do revisions+=("$(git rev-parse --short --verify "$revision^{commit}")"); done
origin=$PWD
unset HOLDFAST_BIN CARGO_TARGET_DIR

# Cargo calls it in place of rustc.
cat > "$home/timed-rustc" << 'END'
#!/usr/bin/env bash
TIMEFORMAT="%R %U %S ${CARGO_CRATE_NAME:-}"
exec {errors}>&2
{ time "$@" 2>&"$errors"; } 2>> "$(dirname "$0")/crates"
END
chmod +x "$home/timed-rustc"

# line WHAT SECONDS USER SYSTEM
line() { awk -v revision="$revision" -v what="$1" '{ printf "%-9s  %-36s %5.0f s %7.0f s\n", revision, what, $1, $2 + $3 }' <<< "${*:2}"; }

# timed WHAT COMMAND…: what the command says is shown only when it fails.
timed() {
    local what=$1 TIMEFORMAT='%R %U %S' spent
    shift
    spent=$({ time "$@" > "$home/log" 2>&1; } 2>&1) || { tail -n 30 "$home/log" >&2; fail "$what failed"; }
    line "$what" "$spent"
}

printf '%-9s  %-36s %7s %9s\n' revision '' time CPU
for revision in "${revisions[@]}"; do
    git clone --quiet --no-checkout "$origin" "$home/clone"
    cd "$home/clone"
    git checkout --quiet --detach "$revision"
    cargo fetch --quiet
    RUSTC_WRAPPER=$home/timed-rustc timed 'ops/demo.sh, from nothing' ops/demo.sh
    read -r seconds user system crate < <(sort -rn -k 2 "$home/crates")
    line "of that, the costliest crate: $crate" "$seconds" "$user" "$system"
    if $with_tests; then
        timed 'ops/test.sh, the first time' ops/test.sh
        timed 'ops/test.sh, already built' ops/test.sh
        rm -r target/debug
    fi
    # The first revisions cannot run a single test.
    if [ -d ops/testrunner ]; then
        timed 'one test, the first time' ops/test.sh ops/cli/e2e/test_propose.py
        # Code, not a comment: after a comment the compiler has nothing to optimize again.
        sed -i 's/reached", limits::ROLES_MAX)/reached", limits::ROLES_MAX.max(1))/' node/domain/src/decide/policies.rs
        ! git diff --quiet || fail 'the line that is changed is not there'
        timed 'one test, after a change' ops/test.sh ops/cli/e2e/test_propose.py
    fi
    cd "$origin"
    rm -rf "$home/clone" "$home/crates"
done

#!/usr/bin/env bash
# Everything that a change must pass, in phases. Prints the time of each, and what could not be checked.
#
#   ops/test.sh             all phases but the optional ones
#   ops/test.sh all         the optional ones, and then the others
#   ops/test.sh optional    only the optional ones
#   ops/test.sh PHASE...    only these; ops/docs/develop/testing.md describes them
#   ops/test.sh --list      their names
#
# With CI=true a test of the default phases fails when its server is missing. Otherwise it is listed as NOT CHECKED.
# shellcheck disable=SC2329 # phases are called by name
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=cluster-tests/testkit/moto.sh
. cluster-tests/testkit/moto.sh

# Each of these has the machine to itself.
exclusive=(build rust timing)
# Then three lanes run side by side. The last has a lower priority, so it holds the phases without deadlines.
first_lane=(aws rotation chaos sdk journeys sync recovery)
second_lane=(delivery issuing web)
# The checks that only compute come last, beside `recovery`, which mostly waits.
third_lane=(released evidence newcomer tour compat doctests verify scripts packages alerts scan)
phases=("${exclusive[@]}" "${first_lane[@]}" "${second_lane[@]}" "${third_lane[@]}")
# The optional phases do not fit the time budget, or download several hundred MB. After `stress`, they run in three lanes.
# Only two of them start servers: with more, nodes on two cores miss their election timeouts.
# `rustdoc` comes last, because it locks the build directory that the first three of the first lane need.
first_optional_lane=(mysql kubernetes cloud drills browser chart witness terraform grpc policies)
second_optional_lane=(decade stores buckets pipelines)
third_optional_lane=(manual fuzz rustdoc)
optional=(stress "${first_optional_lane[@]}" "${second_optional_lane[@]}" "${third_optional_lane[@]}")

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export HOLDFAST_BIN=$target/debug NODE_PATH=$target/tools/node-readers/node_modules
# Dependencies are built as by a plain `cargo build --workspace`, and shared with it. Our own crates are built apart: once, without debug
# information, and linted on the way. Cargo has to see the arguments of clippy too, or each of its commands builds them again.
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
export RUSTC_WORKSPACE_WRAPPER=$PWD/ops/checks/lint.sh CLIPPY_ARGS=-D__CLIPPY_HACKERY__warnings
# With huge pages for its allocator, the compiler is about 5 % faster.
compiler_memory=thp:always,metadata_thp:always

# Programs and tests are built together: apart, each would get other features of its dependencies.
phase_build() { MALLOC_CONF=$compiler_memory cargo build --workspace --bins --tests --examples --keep-going; }
phase_verify() { "$HOLDFAST_BIN/ops-xtask" verify --except clippy,doc; ops/manual/length.sh; }
phase_scripts() { ops/checks/scripts.sh; }
phase_packages() { partly "security advisories; ops/checks/deny.sh says why" ops/checks/deny.sh; }
phase_alerts() { partly "the alert rules; ops/checks/alerts.sh says why" ops/checks/alerts.sh; }
phase_rust() {
    export HOLDFAST_KILLS=${HOLDFAST_KILLS:-10} HOLDFAST_POWER_CUTS=${HOLDFAST_POWER_CUTS:-10} HOLDFAST_WALKS=${HOLDFAST_WALKS:-96}
    # The same commit gets the same cases here. Other runs of the property tests draw new ones.
    export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
    local chosen background code=0
    chosen="not $(modules 'timed|slow|moto|mysql8|kube_apiserver|cloud_account')"
    # These only compute and have no deadline, so they get the processor while the others wait for their servers.
    local computing='package(node-domain-tests) or package(storage-crypto) or package(ops-scan)'
    (
        renice --priority 19 --pid "$BASHPID" > /dev/null
        phase=rust-background NEXTEST_PROFILE=background nextest "($chosen) and ($computing)"
    ) > "$target/rust-background.log" 2>&1 &
    background=$!
    nextest "($chosen) and not ($computing)" || code=$?
    wait "$background" || code=$?
    cat "$target/rust-background.log"
    return "$code"
}
phase_stress() { nextest "$(modules 'slow|repeated')"; }
phase_timing() { nextest "$(modules timed)" --test-threads "$(nproc)"; }
phase_aws() { start_moto "$target"; nextest "$(modules moto)" --test-threads 2; }
phase_doctests() { cargo test --workspace --doc --quiet; }
phase_released() { ops/released/check.sh; }
phase_newcomer() { cluster-tests/drills/newcomer.sh; }
phase_tour() { cluster-tests/drills/tour.sh; }
phase_compat() { cluster-tests/drills/compat.sh 1 500; }
phase_rotation() { logged cluster-tests/drills/rotation.sh short; }
phase_issuing() { logged cluster-tests/issuing/run.sh; }
phase_chaos() { cluster-tests/drills/chaos-smoke.sh 10s; }
phase_sdk() { logged ops/checks/python-sdk.sh -rfEs; }
phase_delivery() { logged python3 -B -m unittest discover -s ops/cli/e2e; }
# Its tests mostly wait, and the other lanes have stopped their servers by then. The largest files start first, as they tend to take longest.
phase_recovery() {
    find cluster-tests/recovery -name 'test_*.py' -printf '%s %f\n' | sort -rn | cut -d ' ' -f 2 |
        logged xargs -n 1 -P 3 python3 -B -m unittest discover -s cluster-tests/recovery -p
}
phase_evidence() { logged python3 -B -m unittest discover -s cluster-tests/evidence; }
phase_journeys() { logged cluster-tests/journeys/run.sh; }
phase_web() { logged ops/checks/web.sh; }
phase_scan() { "$HOLDFAST_BIN/holdfast" scan .; }
phase_sync() { logged cluster-tests/drills/stores.sh short; }
phase_drills() {
    export HOLDFAST_DRILLS=1
    cluster-tests/drills/import-vault.sh
    logged cluster-tests/drills/break-glass.sh
    python3 -B cluster-tests/drills/region_loss.py
    logged python3 -B -m unittest discover -s cluster-tests/recovery -k RandomHistory -k test_owner -k FailingUploads -k BackgroundFill
    cluster-tests/drills/chaos-smoke.sh 90s regions
    ops/released/check.sh 3dd53686
    logged cluster-tests/journeys/run.sh -k 'killed_again or one_address'
}
phase_decade() { HOLDFAST_DRILLS=1 logged cluster-tests/journeys/run.sh -k ten_years; }
phase_stores() { logged cluster-tests/drills/stores.sh; }
phase_policies() { cluster-tests/drills/vault-policies.sh 10000 1; }
phase_browser() { logged ops/checks/web.sh --only '^(?!quick)\w'; }
phase_rustdoc() { env -u RUSTC_WORKSPACE_WRAPPER -u CLIPPY_ARGS "$HOLDFAST_BIN/ops-xtask" verify --only doc; }
phase_fuzz() { env -u RUSTC_WORKSPACE_WRAPPER -u CLIPPY_ARGS ops/checks/fuzz.sh --check; }
phase_terraform() { logged cluster-tests/drills/terraform.sh; }
phase_pipelines() { logged cluster-tests/drills/pipelines.sh; }
phase_mysql() { with_conda MYSQL_BIN "$(modules mysql8)"; }
phase_chart() {
    command -v micromamba > /dev/null || { not_checked "phase chart; it needs micromamba"; return; }
    local tool
    for tool in kubernetes helm; do PATH=$(cluster-tests/testkit/install.sh $tool)/bin:$PATH; done
    PYTHONPATH=cluster-tests logged python3 -B -m unittest discover -s cluster-tests/kubernetes
}
phase_buckets() { PYTHONPATH=cluster-tests/recovery logged python3 -B -m unittest discover -v -s cluster-tests/buckets; }
# It gets the test programs of this build: `cargo test -p` would compile their dependencies again, with other features.
phase_cloud() {
    export HOLDFAST_TEST_PROGRAMS=$target/test-programs
    local built id path='import json, sys; print(json.load(sys.stdin)["rust-binaries"][sys.argv[1]]["binary-path"])'
    built=$("$target/tools/python-tools/bin/cargo-nextest" nextest list --workspace --list-type binaries-only --message-format json)
    mkdir -p "$HOLDFAST_TEST_PROGRAMS"
    for id in node-adapters::conformance node-kms::it storage-backup; do
        ln -sf "$(python3 -c "$path" "$id" <<< "$built")" "$HOLDFAST_TEST_PROGRAMS/${id%::*}"
    done
    start_moto "$target"
    PYTHONPATH=ops/cli/e2e logged python3 -B -m unittest discover -v -s cluster-tests/cloud
}
phase_kubernetes() { with_conda KUBERNETES_BIN "$(modules kube_apiserver)"; }
phase_manual() { partly "the built manual; it needs mdbook or micromamba" ops/manual/build.py; }
phase_grpc() { partly "the gRPC examples; they need micromamba, npm and Debian" with_grpc_tools; }
phase_witness() { partly "the real litewitness; name its folder in LITEWITNESS_BIN" with_litewitness; }

# modules 'A|B': the filter of cargo-nextest for the tests in modules of these names, at any depth.
modules() { echo "test(/(^|::)($1)::/)"; }

not_checked() { echo "NOT CHECKED: $1" >> "$unchecked"; }
not_checked_in() { grep -o 'NOT CHECKED: [^<]*' "$1" >> "$unchecked" || true; }
# logged COMMAND...: keeps its output, and notes what it could not check.
logged() { "$@" 2>&1 | tee "$target/$phase.log"; not_checked_in "$target/$phase.log"; }

# partly WHAT COMMAND...: the command exits with 3 when all is well, but it could not check WHAT.
partly() {
    local code=0
    "${@:2}" || code=$?
    if [ "$code" = 3 ]; then not_checked "$1"; else return "$code"; fi
}

# nextest FILTER [OPTION...]: runs these Rust tests, and notes what those that passed could not check.
nextest() {
    local code=0
    "$target/tools/python-tools/bin/cargo-nextest" nextest run --workspace --config-file .cargo/nextest.toml --filterset "$@" || code=$?
    mv "target/nextest/${NEXTEST_PROFILE:-default}/junit.xml" "$target/nextest-$phase.xml"
    not_checked_in "$target/nextest-$phase.xml"
    return "$code"
}

# with_conda VARIABLE FILTER: runs these Rust tests with the folder of the phase's programs in VARIABLE.
with_conda() {
    local programs=${!1:-} code=0
    [ -n "$programs" ] || programs=$(cluster-tests/testkit/install.sh "$phase")/bin || code=$?
    [ "$code" != 3 ] || { not_checked "phase $phase; it needs micromamba, or a folder of programs in $1"; return; }
    [ "$code" = 0 ]
    export "$1=$programs"
    nextest "$2"
}

with_grpc_tools() {
    local tools
    tools=$(cluster-tests/testkit/install.sh grpc) || return
    { type protoc javac && [ -e /usr/share/java/protobuf.jar ]; } &> /dev/null ||
        not_checked "generated Java; it needs Debian's default-jdk-headless, protobuf-compiler and libprotobuf-java"
    GRPC_TOOLS=$tools python3 -B -m unittest discover -s cluster-tests/grpc
}

with_litewitness() {
    local programs=${LITEWITNESS_BIN:-}
    [ -n "$programs" ] || programs=$(cluster-tests/testkit/install.sh litewitness)/bin || return
    LITEWITNESS_BIN=$programs python3 -B -m unittest discover -s ops/cli/e2e -p test_witnesses.py
}

# Runs one phase in a subshell that stops at its first error, and notes the time and the result.
run() {
    local phase=$1 began=$SECONDS result=passed
    printf '\n== %s\n' "$phase"
    set +e
    (set -e; "phase_$phase")
    # shellcheck disable=SC2181 # in a condition, `set -e` would have no effect in the subshell
    [ $? = 0 ] || result=FAILED
    set -e
    printf '%-11s %5d s  %s\n' "$phase" $((SECONDS - began)) "$result" | tee -a "$summary"
}

failed() { awk '$NF == "FAILED" { print $1 }' "$summary" | xargs; }

# Runs the default phases after the build.
run_defaults() {
    local name
    for name in "${exclusive[@]:1}"; do run "$name"; done
    run_lane 0 "${second_lane[@]}" > "$target/second-lane.log" 2>&1 &
    run_lane 5 "${third_lane[@]}" > "$target/third-lane.log" 2>&1 &
    run_lane 0 "${first_lane[@]}"
    wait
    cat "$target/second-lane.log" "$target/third-lane.log"
    for name in "${phases[@]}"; do grep -q "^$name " "$summary" || echo "$name did not finish: FAILED" >> "$summary"; done
}

run_optional() {
    local name
    run stress
    # Nodes hash passwords and accept connections at niceness 10. Beside a lane of a higher priority, logins would time out.
    run_lane 10 "${second_optional_lane[@]}" > "$target/second-optional-lane.log" 2>&1 &
    run_lane 19 "${third_optional_lane[@]}" > "$target/third-optional-lane.log" 2>&1 &
    run_lane 10 "${first_optional_lane[@]}"
    wait
    cat "$target"/{second,third}-optional-lane.log
    for name in "${optional[@]}"; do grep -q "^$name " "$summary" || echo "$name did not finish: FAILED" >> "$summary"; done
}

# run_lane NICENESS PHASE...
run_lane() (
    renice --priority $(($(nice) + $1)) --pid "$BASHPID" > /dev/null
    for name in "${@:2}"; do run "$name"; done
)

# Debian's psql and pyenv's python3 are scripts that take longer to start than the programs behind them. The tests start each hundreds of times.
bypass_launchers() {
    local program
    for program in /usr/lib/postgresql/*/bin/psql "$(python3 -c 'import sys; print(sys.executable)')"; do
        if [ -x "$program" ] && [[ :$PATH: != *":${program%/*}:"* ]]; then PATH=${program%/*}:$PATH; fi
    done
}

if [ "${1:-}" = --list ]; then
    echo "${phases[*]}; optional: ${optional[*]}"
    exit
fi
with_defaults=false with_optional=false
case "$*" in
    "") with_defaults=true ;;
    all) with_defaults=true with_optional=true; set -- build ;;
    optional) with_optional=true; set -- build ;;
esac
for name in "$@"; do
    declare -F "phase_$name" > /dev/null || { echo "error: there is no phase \"$name\". Phases: $("$0" --list)" >&2; exit 2; }
done

summary=$(mktemp) unchecked=$(mktemp)
trap 'rm -f "$summary" "$unchecked"' EXIT
[ $# != 0 ] || not_checked "the optional phases (${optional[*]}); ops/test.sh all runs them too"

# Downloads overlap the build. Every phase but these three uses what it builds.
cluster-tests/testkit/install.sh &
installer=$!
if printf '%s\n' "${@:-build}" | grep -qvxE 'scripts|packages|alerts'; then run build; fi
wait "$installer" || { echo "error: cluster-tests/testkit/install.sh could not install the tools of the tests" >&2; exit 1; }
if [ -z "$(failed)" ]; then
    bypass_launchers
    # CI does not run the optional phases, so they are the likelier to fail, and come first.
    if $with_optional; then run_optional; fi
    if $with_defaults; then run_defaults; fi
    for name in "$@"; do [ "$name" = build ] || run "$name"; done
fi

printf '\n== summary\n'
cat "$summary"
printf '%-11s %5d s\n' total "$SECONDS"
sort -u "$unchecked"
[ -z "$(failed)" ] || { echo "error: to repeat what failed, run: ops/test.sh $(failed)" >&2; exit 1; }

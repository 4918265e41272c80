#!/usr/bin/env bash
# Usage: provide.sh NEED... -- COMMAND...
# Installs or starts what a suite needs, and runs the command. If an installer is missing, it says NOT CHECKED and exits with 77.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=cluster-tests/testkit/moto.sh
. cluster-tests/testkit/moto.sh
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
# The parent is measure.c. plugin/job_cpu.py adds up its descendants.
export TEST_JOB_PID=$PPID

# install TOOL WHAT: sets `folder`. WHAT cannot be checked without the tool.
install() {
    local code=0
    folder=$(cluster-tests/testkit/install.sh "$1") || code=$?
    [ "$code" != 3 ] || { echo "NOT CHECKED: $2"; exit 77; }
    return "$code"
}

# conformance.py gets the test programs of this build: `cargo test -p` would compile their dependencies again, with other features.
link_test_programs() {
    export HOLDFAST_TEST_PROGRAMS=$TEST_JOB_FOLDER/test-programs
    local built id path='import json, sys; print(json.load(sys.stdin)["rust-binaries"][sys.argv[1]]["binary-path"])'
    built=$("$target/tools/python-tools/bin/cargo-nextest" nextest list --workspace --list-type binaries-only --message-format json)
    mkdir -p "$HOLDFAST_TEST_PROGRAMS"
    for id in node-adapters::conformance node-kms::it storage-backup; do
        ln -sf "$(python3 -c "$path" "$id" <<< "$built")" "$HOLDFAST_TEST_PROGRAMS/${id%::*}"
    done
}

while [ "$1" != -- ]; do
    case $1 in
        python:*) cluster-tests/testkit/install.sh "${1#python:}" > /dev/null ;;
        moto) start_moto "$TEST_JOB_FOLDER" ;;
        bao) PATH=$(dirname "$(PYTHONPATH=cluster-tests python3 -m testkit openbao-path)"):$PATH ;;
        test-programs) link_test_programs ;;
        mysql | kubernetes | litewitness)
            variable=${1^^}_BIN
            if [ -z "${!variable:-}" ]; then
                install "$1" "the real $1, which could not be installed; name the folder of its programs in $variable"
                export "$variable=$folder/bin"
            fi
            ;;
        compose | direnv)
            install "$1" "a project's variables in Docker Compose and direnv; they need micromamba"
            PATH=$folder/bin:$PATH
            ;;
        helm | kubelet)
            for tool in "${1/helm/kubernetes}" helm; do
                install "$tool" "the Helm chart; it needs micromamba"
                PATH=$folder/bin:$PATH
            done
            ;;
        clients)
            for tool in client-sdks gh; do install "$tool" "real clients of the credential proxy; they need npm and Debian"; done
            # Without micromamba, only the tests that need these say NOT CHECKED.
            cluster-tests/testkit/install.sh client-runtimes > /dev/null || [ $? = 3 ]
            ;;
        grpc)
            install grpc "the gRPC examples; they need micromamba, npm and Debian"
            export GRPC_TOOLS=$folder
            { type protoc javac && [ -e /usr/share/java/protobuf.jar ]; } &> /dev/null ||
                echo "NOT CHECKED: generated Java; it needs Debian's default-jdk-headless, protobuf-compiler and libprotobuf-java"
            ;;
        *) echo "error: provide.sh does not know \"$1\"" >&2; exit 2 ;;
    esac
    shift
done
"${@:2}"

# shellcheck shell=bash disable=SC2034
# The platforms that are packaged. Sourced by ops/dist/build.sh and ops/package.sh.

fail() { echo "error: $1" >&2; exit 2; }

# select_target [TARGET]: without an argument, selects this machine. Sets:
#   triple                  the Rust target
#   system, architecture    as in the names of the packages
#   cross                   the prefix of the C compiler and binutils; empty for a native build
#   dist                    the directory for the programs
select_target() {
    local host
    host=$(rustc --print host-tuple)
    triple=${1-$host} system=linux cross='' dist=${CARGO_TARGET_DIR:-target}/dist
    case $triple in
        x86_64-unknown-linux-gnu) architecture=amd64 ;;
        aarch64-unknown-linux-gnu) architecture=arm64 ;;
        aarch64-apple-darwin) system=macos architecture=arm64 ;;
        *) [ $# = 0 ] || fail "unknown target \"$triple\". Use x86_64-unknown-linux-gnu, aarch64-unknown-linux-gnu or aarch64-apple-darwin" ;;
    esac
    [ $# != 0 ] || architecture=$(dpkg --print-architecture 2> /dev/null || uname -m)
    if [ "$triple" != "$host" ]; then
        [[ $system = linux && $host = *-linux-* ]] || fail "$triple cannot be built or packaged on $host. Run this on the target's platform"
        cross=${triple%%-*}-linux-gnu- dist=$dist-$triple
    elif [ "$system" = macos ]; then
        require "Run \`brew install coreutils findutils gnu-tar\`" brew ginstall gxargs gtar
        local formula
        for formula in coreutils findutils gnu-tar; do PATH=$(brew --prefix "$formula")/libexec/gnubin:$PATH; done
    fi
}

# Prints why the selected target cannot be built with profile-guided optimization here, or nothing if it can.
pgo_obstacle() {
    if [[ $system != linux || -n $cross ]]; then
        echo "the training runs only on Linux, and only for the machine's own architecture"
    elif ! ops/dist/llvm-tool.sh llvm-profdata > /dev/null; then
        echo "no llvm-profdata matches this rustc. Run \`rustup component add llvm-tools\`"
    fi
}

# require ADVICE PROGRAM...
require() {
    local program
    for program in "${@:2}"; do command -v "$program" > /dev/null || fail "$program is not installed. $1"; done
}

#!/usr/bin/env bash
# Regenerates fixtures/, so that the tests need neither old programs nor the Git history.
# Usage: ops/released/deployments/make-fixtures.sh BIN    BIN has the program holdfast of 0.4.0
old=$(realpath "${1:?name the folder with holdfast 0.4.0}")
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../../../cluster-tests/testkit/kit.sh"
fixtures=$root/ops/released/deployments/fixtures

[[ $("$old/holdfast" --version) == "holdfast 0.4.0"* ]] || fail "$old/holdfast is not release 0.4.0"
(cd "$home" && env -i HOME="$home" "$old/holdfast" init -e development --prefix orders/)
cp "$home/.holdfast.toml" "$fixtures/project-0.4.0.toml"
git show c2d100c9:ops/deploy/kubernetes/holdfast/values.yaml > "$fixtures/values-0.3.0.yaml"
# The SDK itself: a local server that it wrote would be larger, and have keys and certificates that expire.
git archive c2d100c9 proto/python/src proto/python/fedzk-compat/src | gzip -9n > "$fixtures/sdk-0.3.0.tar.gz"

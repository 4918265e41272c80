#!/usr/bin/env bash
# Regenerates files/, so that the test needs neither old programs nor the Git history.
# Usage: ops/released/projects/make-files.sh BIN    BIN has the program holdfast of 0.6.0
old=$(realpath "${1:?name the folder with holdfast 0.6.0}")
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../../../cluster-tests/testkit/kit.sh"
files=$root/ops/released/projects/files

# write NAME ARGUMENT...: stores the file that `holdfast init ARGUMENT...` writes.
write() {
    (cd "$home" && env -i HOME="$home" "$old/holdfast" init "${@:2}")
    mv "$home/.holdfast.toml" "$files/$1.toml"
}

[[ $("$old/holdfast" --version) == "holdfast 0.6.0"* ]] || fail "$old/holdfast is not release 0.6.0"
# 0.3.0 had no command that writes the file. These are the settings of the example in its manual.
git -C "$root" show c2d100c9:ops/docs/use/sessions.md | sed -n 11,12p > "$files/no-version.toml"
# version-1-unmarked.toml is what `holdfast init -e development --prefix orders/` of 0.4.0 wrote.
write version-1 --prefix shared/ --prefix orders/
write version-1-without-folders
write version-2 orders
write version-3 orders --shared shared

#!/usr/bin/env bash
# Runs the commands of ops/docs/use/tour.md as they are written. Exits with 1 if one fails, or does not have the effect that the page describes.
#
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../testkit/kit.sh"

[ -x "$bin/holdfast" ] || fail "$bin does not contain holdfast. Build it, or set HOLDFAST_BIN."
# A stand-in for the checkout, whose server avoids the default ports.
programs=$home/checkout/target/demo
mkdir -p "$programs"
ln -s "$PWD/proto" "$home/checkout/proto"
ln -s "$bin/holdfast" "$programs/holdfast"
printf '#!/usr/bin/env bash\nexec %q "$@" --port %q\n' "$bin/holdfastd" "$(testkit ports 104)" > "$programs/holdfastd"
chmod +x "$programs/holdfastd"

testkit guide use/tour.md > "$home/tour.sh"

unset PYTHONPATH "${!HOLDFAST_@}" "${!GIT_@}"
cd "$home/checkout"
TMPDIR=$home XDG_STATE_HOME=$home/state GIT_CONFIG_GLOBAL=/dev/null timeout 300 bash "$home/tour.sh" < /dev/null 2>&1 |
    tee "$home/output" || fail "a command of the tour failed"

printed() { grep -qE -- "$2" "$home/output" || fail "the output does not show $1"; }
printed "the link to the web UI" "https://.*/ui/"
printed "the secret in Python" '<Secret shop/api-key v1> has 32 characters'
printed "the secret in the program" 'API_KEY has 32 characters'
printed "that the rotated value leaked" 'shop/api-key.*v2.*notes.txt|notes.txt.*shop/api-key.*v2'
printed "the exit code of the scan" '^exit code 11$'
printed "the denial before break-glass" '^exit code 4$'
printed "the value that the grant read" 'db.production.example.com'
say "Done: the tour works as written."

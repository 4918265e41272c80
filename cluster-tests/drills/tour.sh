#!/usr/bin/env bash
# Runs the commands of the README, of its three ways in and of ops/docs/use/tour.md as they are written. Exits with 1 if one fails, prints
# a warning that its page does not explain, or does not have the effect that its page describes.
#
# Usage: tour.sh [readme] [developer] [operator] [auditor] [tour]    (default: all)
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../testkit/kit.sh"

[ -x "$bin/holdfast" ] || fail "$bin does not contain holdfast. Build it, or set HOLDFAST_BIN."
# The pages work outside the checkout, wherever `mktemp` leads. A space in that path finds missing quotes.
workspace="$home/my files"
programs=$home/checkout/target/demo
port=$(testkit ports 104)
mkdir -p "$workspace" "$programs" "$home/checkout/ops"

# The operator's server is no child of this script.
stop_installed_server() {
    local file
    for file in "$workspace"/*/server.pid; do
        [ ! -e "$file" ] || { kill -KILL "$(cat "$file")" 2> /dev/null || true; rm "$file"; }
    done
}
trap 'stop_installed_server; cleanup' EXIT

# wrap PROGRAM COMMAND FLAGS: puts the program into the stand-in for the checkout, and adds the flags to that command.
wrap() {
    # shellcheck disable=SC2016 # the wrapper expands them
    printf '#!/usr/bin/env bash\n[ "$1" != %s ] || set -- "$@" %s\nexec %q "$@"\n' "$2" "$3" "$bin/$1" > "$programs/$1"
    chmod +x "$programs/$1"
}
# Servers avoid the default ports.
wrap holdfastd dev "--port $port"
wrap holdfast install "--port $((port + 10)) --peer-port $((port + 11))"
ln -s "$root/proto" "$home/checkout/proto"
ln -s "$root/ops/demo.sh" "$root/ops/deploy" "$home/checkout/ops"
# The README's `ops/test.sh` is what runs this script.
ln -s "$(type -P true)" "$home/checkout/ops/test.sh"

# Writes a `python3` whose virtual environments borrow the test kit's pip: installing pip into each compiles all of its modules.
wrap_python() {
    local pip
    pip=$(tool uv)/bin/pip
    mkdir -p "$home/python"
    printf '#!/usr/bin/env bash\npython=%q pip=%q\n' "$(type -P python3)" "$pip" > "$home/python/python3"
    cat >> "$home/python/python3" << 'END'
[ "${1:-} ${2:-}" = "-m venv" ] || exec "$python" "$@"
"$python" "$@" --without-pip || exit
printf '#!/usr/bin/env bash\nexec %q --python %q "$@"\n' "$pip" "$(realpath "$3")/bin/python" > "$3/bin/pip"
chmod +x "$3/bin/pip"
END
    chmod +x "$home/python/python3"
}

# follow PAGE [NAME=VALUE...]: runs its commands from the stand-in, with these variables and none of Holdfast's.
follow() {
    page=$1
    say "$page"
    testkit guide "$page" > "$home/page.sh"
    (
        # The pages are for a terminal. With CI set, `run` would mask what they print.
        unset CI PYTHONPATH "${!HOLDFAST_@}" "${!GIT_@}"
        cd "$home/checkout"
        env TMPDIR="$workspace" XDG_CONFIG_HOME="$home/config" GIT_CONFIG_GLOBAL=/dev/null "${@:2}" timeout 300 bash "$home/page.sh"
    ) < /dev/null 2>&1 | tee "$home/output" || fail "a command of $page failed"
}
printed() { grep -qE -- "$2" "$home/output" || fail "the output of $page does not show $1"; }
# has_no_warnings [PATTERN]: except for those that match.
has_no_warnings() {
    ! grep -E '^warning|WARN' "$home/output" | grep -vE -- "${1:-^$}" || fail "$page does not explain that warning"
}

readme() {
    # With HOLDFAST_BIN, the demo builds nothing.
    follow ../../README.md HOLDFAST_BIN="$bin" HOLDFAST_DEMO_PORT="$port"
    printed "the end of the demo" '^Done: '
    printed "the secret in the program" '^[A-Za-z0-9]{32}$'
    printed "its reader" '^root +v1 +1 '
    has_no_warnings
}

developer() {
    follow use/first-steps.md PATH="$programs:$PATH"
    printed "the login" '^logged in as developer'
    printed "the secret in the program" '^postgres://localhost/shop$'
    printed "the new secret" '^SESSION_KEY +shop/SESSION_KEY'
    printed "the personal override" '^postgres://localhost/mine$'
    printed "the placeholder" '^holdfast-proxy-vendor$'
    printed "that the API accepted the proxy's key" '^200$'
    has_no_warnings 'can read vendor/key'
}

operator() {
    follow operate/first-steps.md PATH="$programs:$PATH"
    stop_installed_server
    printed "the result of the drill" '^ok +secrets of production: 1 of 1'
    printed "the outage" '^exit code 7$'
    printed "the restored value" 'still here'
    has_no_warnings
}

auditor() {
    follow audit/first-steps.md PATH="$programs:$PATH"
    printed "the reader" '^orders-api +v1 '
    printed "that the auditor created the report" '^soc2: valid: .* as eve recorded them'
    printed "that its verdicts hold" '^soc2: valid: its counts and verdicts were recomputed'
    has_no_warnings
}

tour() {
    wrap_python
    # Most installed modules are never imported, so pip need not compile them.
    follow use/tour.md PATH="$home/python:$PATH" PIP_COMPILE=false
    printed "the link to the web UI" "https://.*/ui/"
    printed "the secrets in the program" 'postgres://localhost/shop; API_KEY has 32 characters'
    printed "the secret in Python" '<Secret shop/API_KEY v1> has 32 characters'
    printed "that the rotated value leaked" 'shop/API_KEY.*v2.*notes.txt|notes.txt.*shop/API_KEY.*v2'
    printed "the exit code of the scan" '^exit code 11$'
    printed "the denial before break-glass" '^exit code 4$'
    printed "the value that the grant read" 'db.production.example.com'
    has_no_warnings
}

[ $# != 0 ] || set -- readme developer operator auditor tour
for name; do
    case $name in
        readme | developer | operator | auditor | tour) "$name" ;;
        *) fail "there is no page called $name" ;;
    esac
done
say "Done: the pages work as written."

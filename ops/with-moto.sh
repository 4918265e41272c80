#!/usr/bin/env bash
# Runs a script with tests beside moto (from PyPI), a server that speaks what AWS speaks, on a free port of this machine: MOTO is its address,
# and MOTO_PYTHON a python for questions to it. The server ends with the script.
set -euo pipefail

# Built before the server runs, so that it runs for seconds only; with the whole workspace, so that nothing is built twice.
${CARGO:-cargo} build --workspace --bins --test it

target=${CARGO_TARGET_DIR:-target}
venv=$target/moto-venv
mkdir -p "$target"
if [ ! -x "$venv/bin/moto_server" ]; then
    python3 -m venv --without-pip "$venv"
    # The extra "server" would bring the libraries of all other services too.
    "$("$(dirname "$0")/checks/python-env.sh")/bin/uv" pip install --quiet --system-certs --python "$venv" 'moto[s3]==5.2.5' flask flask-cors
fi
export MOTO_PYTHON=$venv/bin/python

port=$("$MOTO_PYTHON" -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
"$venv/bin/moto_server" -H 127.0.0.1 -p "$port" > "$target/moto.log" 2>&1 &
server=$!
trap 'kill "$server" 2> /dev/null || true; wait "$server" 2> /dev/null || true' EXIT

for _ in $(seq 100); do
    if ! kill -0 "$server" 2> /dev/null; then
        break
    fi
    if "$MOTO_PYTHON" -c "import socket; socket.create_connection(('127.0.0.1', $port), 1)" 2> /dev/null; then
        MOTO=http://127.0.0.1:$port "$@"
        exit
    fi
    sleep 0.2
done
echo "error: the server did not start; it said:" >&2
cat "$target/moto.log" >&2
exit 1

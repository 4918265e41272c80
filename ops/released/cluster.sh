# To be sourced by make.sh and check.sh: a cluster of three on this machine, and the ways to ask it. `bin` has the programs. The folder at hand
# has the cluster in kit/, what its clients have kept in kept/, and what the release has answered in expected/.

# Each area has a file in areas/, with store_AREA and ask_AREA. The first is there in every release.
areas=(basics standby logins vault keys certificates rotation approvals audit_streams posture protection proofs stores break_glass pipelines groups scan offboarding invitations
    witness integrations exposures changes grants final_answers credentials admin_requests folders proxies
    admissions scoped_tokens memberships comparisons kept_forms lifecycle scim reviews)
for area in "${areas[@]}"; do . "$here/areas/$area.sh"; done

unset HOLDFAST_TOKEN HOLDFAST_TOKEN_FILE HOLDFAST_ADDR HOLDFAST_ENV
export HOLDFAST_YES=true HOLDFAST_TIMEOUT=30s
nodes=() witness=''
mapfile -t busy_machine < <(grep '^[a-z]' "$here/../../cluster-tests/testkit/busy-machine.conf")

end_nodes() {
    for node in "${nodes[@]}" $witness; do kill "$node" 2> /dev/null || true; done
    for node in "${nodes[@]}" $witness; do wait "$node" 2> /dev/null || true; done
    nodes=() witness=''
}

# start_nodes VARIABLE=VALUE…: what the nodes alone find in their environment. Fails where they are no cluster after a minute.
start_nodes() {
    address=$(sed -n 's/^addr = \["\([^"]*\)".*/\1/p' kit/client.toml)
    if [ -d kept/witness ]; then
        PYTHONPATH=$here/../../cluster-tests python3 -B -m testkit witness kept/witness > witness.log &
        witness=$!
        eventually grep -qs '^ready$' witness.log || return
        set -- "$@" HOLDFAST_CHECKPOINTS_EVERY_MS=3600000 "HOLDFAST_CHECKPOINTS_WITNESSES=$PWD/kept/witness/policy"
    fi
    # Parsing the system's trust store takes long in a debug build.
    set -- "SSL_CERT_FILE=$here/../../cluster-tests/testkit/trust-store.crt" SSL_CERT_DIR= "$@"
    for node in kit/node?; do
        env "$@" "$bin/holdfastd" server --config "$node/holdfast.toml" "${busy_machine[@]/#/--set=}" > "${node#kit/}.log" 2>&1 &
        nodes+=($!)
    done
    eventually "$bin/holdfast" cluster status > status 2>&1
}

# eventually COMMAND…: waits up to a minute for background work, until the command succeeds.
eventually() {
    local deadline=$((SECONDS + 60))
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.2
    done
}

# The command line of the release that asks.
holdfast() { "$program" "$@"; }

# vault METHOD PATH [BODY]: asks the API of Vault, by the root token or by $token. With $wrap the answer is wrapped for so long.
vault() {
    curl --silent --show-error --fail-with-body --noproxy '*' --max-time 60 --cacert kit/ca.pem --header "X-Vault-Wrap-TTL: ${wrap-}" \
        --header "X-Vault-Token: ${token-$(< kit/root-token)}" --request "$1" ${3:+--data "$3"} "$address/v1/$2"
}

# rest PATH [CURL_OPTION…]: a request to the REST API, with the root token.
rest() {
    curl --silent --show-error --fail-with-body --noproxy '*' --max-time 60 --cacert kit/ca.pem \
        --header "Authorization: Bearer $(< kit/root-token)" "${@:2}" "$address/api/v1/$1"
}

# json NAME=TEXT…: an object of texts.
json() { python3 -S -c 'import json, sys; print(json.dumps(dict(item.split("=", 1) for item in sys.argv[1:])))' "$@"; }

# field data/token: what stands there in the answer that comes in.
field() {
    python3 -S -c 'import functools, json, sys
step = lambda found, name: found[int(name) if isinstance(found, list) else name]
print(functools.reduce(step, sys.argv[1].split("/"), json.load(sys.stdin)))' "$1"
}

# rows LIST PATTERN COMMAND…: the items of this list in the answer whose name matches. Other areas change the rest.
rows() {
    "${@:3}" | python3 -S -c 'import json, re, sys
found = [row for row in json.load(sys.stdin)[sys.argv[1]] if re.fullmatch(sys.argv[2], row["name"])]
print(json.dumps({sys.argv[1]: found})) if found else sys.exit(f"no name matches {sys.argv[2]}")' "$1" "$2"
}

# is TEXT COMMAND…: the command prints this text.
is() {
    local text=$1 found
    shift
    found=$("$@") && [ "$found" = "$text" ] || { printf 'not %s: %s\n' "$text" "$found" >&2; return 1; }
}

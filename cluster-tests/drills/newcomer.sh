#!/usr/bin/env bash
# Runs what the manual shows a newcomer: make the keys of a cluster, unseal it, make a role and a user with a second factor, log in, be
# refused what the role does not allow, revoke the root token, and get another with the shares. Exits non-zero where anything is not as the
# manual says.
# HOLDFAST_BIN: where the programs are (default: target/debug).
. "$(dirname "$0")/../testkit/kit.sh"

# Runs a command that has to be refused with exit code 4 (not allowed).
refused() {
    local code=0
    "$@" || code=$?
    [ "$code" = 4 ] || fail "exit code $code instead of 4 (not allowed): $*"
}

say "a cluster without keys"
create_cluster 3 --seal none
for node in 1 2 3; do start_node $node; done
all_listen() { [ "$(holdfast operator status 2>&1 | tee "$home/status" | grep -c uninitialized)" = 3 ]; }
await "all nodes listen" all_listen
cat "$home/status"

say "its keys: five shares, any three of which unseal"
holdfast operator init --shares 5 --threshold 3 -o json > "$home/keys.json"
share() { python3 -c 'import json,sys; print(json.load(open(sys.argv[1]))["shares"][int(sys.argv[2])])' "$home/keys.json" "$1"; }
python3 -c 'import json,sys; print(json.load(open(sys.argv[1]))["root_token"])' "$home/keys.json" > "$home/root-token"
chmod 600 "$home/root-token"

say "unseal: three people, a share each"
for at in 0 2 4; do share "$at" | holdfast operator unseal; done
holdfast operator status

export HOLDFAST_TOKEN_FILE=$home/root-token
for _ in $(seq 100); do holdfast cluster status > /dev/null 2>&1 && break; sleep 0.2; done

say "a policy, a role, a secret"
holdfast policy put developer --allow 'development:app/*:read,list,create,update'
holdfast role put developers --policy developer --description "writes the application"
printf 'hunter2' | holdfast secret put app/db - -e development
printf 'correct horse' | holdfast secret put app/db - -e production

say "a user with a second factor"
printf 'correct horse battery staple' > "$home/ana.password"
holdfast user create ana --role developers --ttl 8h --password-file "$home/ana.password"
holdfast user totp enrol ana -o json > "$home/totp.json"
code() {
    python3 - "$home/totp.json" "$1" <<'PY'
import base64, hashlib, hmac, json, struct, sys, time, urllib.parse
uri = json.load(open(sys.argv[1]))["uri"]
secret = urllib.parse.parse_qs(urllib.parse.urlparse(uri).query)["secret"][0]
key = base64.b32decode(secret + "=" * (-len(secret) % 8))
digest = hmac.new(key, struct.pack(">Q", int(time.time()) // 30 + int(sys.argv[2])), hashlib.sha1).digest()
at = digest[-1] & 15
print("%06d" % ((struct.unpack(">I", digest[at:at + 4])[0] & 0x7FFFFFFF) % 10**6))
PY
}
holdfast user totp confirm ana "$(code 0)"
unset HOLDFAST_TOKEN_FILE

say "ana logs in, and is refused what her role does not allow"
holdfast login ana --password-file "$home/ana.password" --code "$(code 1)"
holdfast token get
[ "$(holdfast secret get app/db -e development --reveal -o raw)" = hunter2 ] || fail "ana does not read what she may"
refused holdfast secret get app/db -e production --reveal
refused holdfast policy list

say "a token for a machine, and the journal"
export HOLDFAST_TOKEN_FILE=$home/root-token
holdfast token create ci/build --role developers --ttl 1h --orphan --out "$home/ci.token"
HOLDFAST_TOKEN_FILE=$home/ci.token holdfast secret get app/db -e development
refused env HOLDFAST_TOKEN_FILE="$home/ci.token" "$bin/holdfast" secret get app/db -e production
holdfast audit query --limit 8
holdfast audit verify --all-nodes

say "an auditor's check of an export, without any program of ours"
head=$(holdfast audit verify | grep -oE '[0-9]+:[0-9a-f]{64}')
holdfast audit export --out "$home/journal.hfj"
ops/verify-journal.py "$home/journal.hfj" "$head"
printf x | dd of="$home/journal.hfj" bs=1 seek=1000 conv=notrunc status=none
! ops/verify-journal.py "$home/journal.hfj" 2> /dev/null || fail "a changed journal was not noticed"

say "the root token has done its work"
for _ in $(seq 60); do holdfast operator status > "$home/status" 2>&1; grep -q 'a root token that never expires' "$home/status" && break; sleep 0.2; done
grep 'a root token that never expires' "$home/status" || fail "operator status does not say that the root token is left over"
holdfast token revoke --self --yes
unset HOLDFAST_TOKEN_FILE
rm "$home/root-token"
[ "$(holdfast secret get app/db -e development --reveal -o raw)" = hunter2 ] || fail "ana needs the root token"
HOLDFAST_TOKEN_FILE=$home/ci.token holdfast secret get app/db -e development

say "the way back in: whoever opens the seal gets another, for an hour"
for at in 0 2 4; do share "$at"; done | holdfast operator root --out "$home/root-again"
HOLDFAST_TOKEN_FILE=$home/root-again holdfast policy list
say "Done: sealed, unsealed, logged in with two factors, refused what is not allowed, no root token left over, and all of it is on the journal."

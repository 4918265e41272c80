#!/usr/bin/env bash
# `holdfast import vault` from a real OpenBao, which comes from PyPI: awkward things go in there, and `bao` compares both sides.
# HOLDFAST_BIN: where the programs are (default: target/debug). MANY: plain secrets beside them.
. "$(dirname "$0")/../testkit/kit.sh"

holdfast=${HOLDFAST:-$bin/holdfast}
start_bao
start_dev
unset HOLDFAST_ENV VAULT_ADDR VAULT_TOKEN VAULT_NAMESPACE VAULT_CACERT BAO_NAMESPACE BAO_CACERT
export HOME=$home HOLDFAST_CONFIG=$home/dev/client.toml BAO_ADDR=$bao_url BAO_TOKEN=root
here() {
    BAO_ADDR=$address BAO_CACERT=$home/dev/ca.pem BAO_TOKEN=$(cat "$home/dev/root-token") bao "$@"
}

say "awkward things in OpenBao"
put() { bao kv put "$@" > /dev/null; }
json() { bao kv put "$1" - > /dev/null <<< "$2"; }
json secret/empty '{}'
put secret/blank value=
json secret/letters '{"grün 🔑": "naïve\nlines\t\"quoted\" \\ \u0000", "a.b/c": "日本語"}'
json secret/nested '{"list": [1, null, {"deep": {"er": [true, "x"]}}], "port": 5432, "rate": 0.1, "large": 9007199254740991, "none": null}'
put 'secret/with spaces/and 100%/x?y=1#z' value=odd
put secret/folder value=secret
put secret/folder/inner value=below
for value in one two three four five; do put secret/versions value=$value; done
bao kv delete -versions=2 secret/versions
bao kv destroy -versions=3 secret/versions
bao kv metadata put -max-versions=2 -custom-metadata=team=payments -custom-metadata=owner=ana secret/gap
for value in one two three four five; do put secret/gap value=$value; done
put secret/gone value=old
bao kv delete secret/gone
bao kv metadata put -delete-version-after=2h -cas-required=true secret/described
bao secrets enable -path=team/app -description='of the team' -version=2 kv
bao write team/app/config max_versions=20 > /dev/null
put -mount=team/app db password=s3cret
bao secrets enable -path=old -version=1 kv
put -mount=old 'plain key' ttl=30m value=1
json secret/refused "{\"$(printf 'n%.0s' {1..200})\": \"a name that is too long here\"}"
python3 - "${bao_url##*:}" "${MANY:-500}" << 'PYTHON'
import http.client, json, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
for number in range(int(sys.argv[2])):
    body = json.dumps({"data": {"number": number}})
    connection.request("POST", f"/v1/secret/data/many/{number % 100}/{number}", body, {"X-Vault-Token": "root"})
    assert connection.getresponse().read()
PYTHON
bao policy write app - <<< 'path "secret/data/app/*" { capabilities = ["read"] }'
bao policy write team - <<< 'path "team/app/data/*" { capabilities = ["read", "create", "update"] }'
bao policy write templated - <<< 'path "secret/data/{{identity.entity.name}}/*" { capabilities = ["read"] }'
bao policy write unsupported - <<< 'path "secret/data/{{identity.entity.aliases.auth_jwt_1.metadata.team}}/*" { capabilities = ["deny"] }'
bao secrets enable transit
bao auth enable approle
bao auth enable -path=ci approle
bao auth enable userpass
bao write auth/approle/role/web token_policies=app token_ttl=20m secret_id_num_uses=3 > /dev/null
bao write auth/approle/role/periodic token_policies=app token_period=1h > /dev/null
bao write auth/ci/role/deploy token_policies=team token_bound_cidrs=10.0.0.0/8 > /dev/null
bao write auth/userpass/users/ana password='correct horse battery' token_policies=app > /dev/null

bao secrets enable -path=production -version=2 kv
bao auth tune -max-lease-ttl=1h approle
bao write auth/approle/role/batch token_policies=app token_type=batch token_no_default_policy=true > /dev/null
bao kv metadata put -delete-version-after=1h secret/expiring
put secret/expiring value=1
{ bao policy read default; echo 'path "secret/data/shared/*" { capabilities = ["read"] }'; } | bao policy write default -
put -mount=production payroll value=1

say "what would be done"
"$holdfast" import vault --dry-run
if here kv list secret/ 2> /dev/null; then fail "the dry run has written something"; fi

say "an import that is interrupted"
"$holdfast" import vault --yes > /dev/null 2>&1 &
importing=$!
for _ in $(seq 200); do here kv list secret/many > "$home/begun" 2> /dev/null && break; done
kill -9 "$importing" && wait "$importing" 2> /dev/null || true
echo "$(grep -c / "$home/begun") of 100 folders were begun"

# What a kill leaves between writing a placeholder and destroying it.
json secret/many/refused "{\"$(printf 'n%.0s' {1..200})\": 1}"
here kv put secret/many/refused holdfast_import='placeholder for a refused value' > /dev/null

say "the import"
"$holdfast" import vault --yes | tee "$home/first" || [ "${PIPESTATUS[0]}" = 9 ]
grep -q 'not taken: policies: unsupported' "$home/first" || fail "an unsupported policy was not reported"
grep -q 'secret/many/refused: version 1 was refused in an earlier import' "$home/first" || fail "a placeholder was taken for a value"
for refused in refused many/refused; do
    [[ $(here kv metadata get -format=json "secret/$refused") == *'"destroyed": true'* ]] || fail "the placeholder of $refused is readable"
done

for changed in production/ auth/approle/ secret/expiring; do
    grep -q "not taken: $changed:" "$home/first" || fail "$changed means something else here, and that was not reported"
done
[[ $(here policy read default) == *secret/data/shared* ]] || fail "the rule that was added to the policy default is missing"
[[ $(here read -format=json secret/data/expiring) == *'"deletion_time": "2'* ]] || fail "a version has lost its expiry"
if here kv get secret/payroll > /dev/null 2>&1; then fail "production/ was merged into secret/"; fi
[ "$(here read -field=token_type auth/approle/role/batch)" = batch ] || fail "a role has lost its token type"

say "every value and all that is known of it, by the client of both"
export -f here
export home address
python3 - << 'PYTHON'
import json, subprocess, sys

def ask(side: str, *words: str):
    """The answer of `bao`; none where it fails."""
    command = ["bao", *words] if side == "there" else ["bash", "-c", 'here "$@"', "here", *words]
    asked = subprocess.run(command, capture_output=True, text=True)
    return json.loads(asked.stdout) if asked.returncode == 0 and asked.stdout.strip() else None

def walk(mount: str, folder: str = ""):
    for name in ask("there", "kv", "list", "-format=json", f"-mount={mount}", folder) or []:
        if name == "many/":
            continue
        yield from walk(mount, folder + name) if name.endswith("/") else [folder + name]

compared = 0
for mount in ["secret", "team/app", "old"]:
    for path in walk(mount):
        if path == "refused":
            continue
        known = {side: (ask(side, "kv", "metadata", "get", "-format=json", f"-mount={mount}", path) or {}).get("data") for side in ("there", "here")}
        versions = (known["there"] or {}).get("versions") or {"0": {}}
        for number in versions:
            of_version = [] if mount == "old" else [f"-version={number}"]
            there, here = [ask(side, "kv", "get", "-format=json", f"-mount={mount}", *of_version, path) for side in ("there", "here")]
            values = [answer and (answer["data"]["data"] if mount != "old" else answer["data"]) for answer in (there, here)]
            assert values[0] == values[1], f"{mount} {path} v{number} has another value"
            compared += values[0] is not None
        if known["there"]:
            for about in ["current_version", "custom_metadata", "max_versions", "cas_required", "delete_version_after"]:
                assert known["there"][about] == known["here"][about], f"{mount} {path}: {about}: {known}"
print(f"{compared} values are the same")
assert compared > 12
for path in ["sys/policies/acl/app", "sys/policies/acl/team", "sys/policies/acl/templated", "auth/approle/role/web/role-id", "team/app/config"]:
    there, here = [ask(side, "read", "-format=json", path)["data"] for side in ("there", "here")]
    same = [name for name in ("policy", "role_id", "max_versions") if name in there]
    assert same and all(there[name] == here[name] for name in same), f"{path}: {there} {here}"
PYTHON
secret=$(here write -field=secret_id -f auth/approle/role/web/secret-id)
here write auth/approle/login role_id="$(bao read -field=role_id auth/approle/role/web/role-id)" secret_id="$secret" > /dev/null

say "the same again"
"$holdfast" import vault --yes -o json > "$home/again" || [ $? = 9 ]
python3 - "$home/again" "${MANY:-500}" << 'PYTHON'
import json, sys
text, documents, decoder = open(sys.argv[1]).read().strip(), [], json.JSONDecoder()
while text:
    document, end = decoder.raw_decode(text)
    documents.append(document)
    text = text[end:].lstrip()
done = next(document["done"] for document in documents if "done" in document)
for area in done:
    print(area)
assert all(area["new"] == area["newer"] == 0 for area in done), "something was written again"
assert sum(area["there"] for area in done) > int(sys.argv[2])
PYTHON

say "all of it came, once"

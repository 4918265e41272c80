# Who logs in, and by what: second factors, machines, certificates, tokens of other services, and what is handed over.

store_logins() {
    holdfast user create bob --role developers --require-totp --password-file pw
    holdfast user totp enrol bob -o json > kept/totp
    holdfast user totp confirm bob "$(code_of kept/totp)"
    holdfast machine create ci --role developers --ttl 20m --max-ttl 30d --secret-id-uses 1000
    holdfast machine secret-id create ci --out kept/ci.secret-id
    holdfast cert-role put backup --common-name backup --role developers --bind-cidr 127.0.0.0/8
    openssl x509 -in kept/logins/issuer.pem -noout -modulus | python3 -c 'import base64, json, sys
number = bytes.fromhex(sys.stdin.read().strip().split("=")[1])
print(json.dumps({"keys": [{"kty": "RSA", "e": "AQAB", "n": base64.urlsafe_b64encode(number).decode().rstrip("=")}]}))' > kept/logins/jwks.json
    holdfast issuer put pipelines --url https://pipelines.example.org --audience holdfast --jwks-file kept/logins/jwks.json \
        --bound-claim /kubernetes.io/namespace=shop --role developers
    printf 'handed over' | holdfast wrap - --ttl 7d --description 'a text' -o raw > kept/wrapped
    printf 'opened' | holdfast wrap - --ttl 7d -o raw > kept/opened
    holdfast unwrap @kept/opened
    holdfast token create ci/gone --role developers -o raw > kept/revoked
    HOLDFAST_TOKEN=$(< kept/revoked) holdfast token revoke --self
}

ask_logins() {
    passing='failures last_used recovery_codes_left' same users holdfast user list -o json
    passing=last_used same machines holdfast machine list -o json
    passing=uses_left same secret-ids holdfast machine secret-id list ci -o json
    same cert-roles holdfast cert-role list -o json
    same issuers holdfast issuer list -o json
    promise "a machine" lets_in --machine "$(holdfast machine list -o json | field machines/0/role_id)" --secret-id-file kept/ci.secret-id
    promise "a client certificate" lets_in --certificate backup --cert-file kept/logins/client.pem --key-file kept/logins/client.key
    promise "a signed token" lets_in --issuer pipelines --jwt-file kept/logins/pipelines.jwt
    once "a wrapped text waits" holdfast unwrap --lookup @kept/wrapped
    promise "a text that was unwrapped is gone" refused holdfast unwrap @kept/opened
    promise "a revoked token is refused" refused env HOLDFAST_TOKEN="$(< kept/revoked)" "$program" secret get app/config -e production
    promise "no login without a second factor" refused holdfast login bob --password-file pw -o raw
    once "a wrapped text opens" is 'handed over' holdfast unwrap @kept/wrapped -o raw
    once "a recovery code" lets_in bob --password-file pw --code "$(field recovery_codes/0 < kept/totp)"
}

refused() { ! "$@" > /dev/null 2>&1; }

# The code that an authenticator shows now, by RFC 6238.
code_of() {
    python3 - "$1" << 'PY'
import base64, hashlib, hmac, json, struct, sys, time, urllib.parse

secret = urllib.parse.parse_qs(urllib.parse.urlparse(json.load(open(sys.argv[1]))["uri"]).query)["secret"][0]
key = base64.b32decode(secret + "=" * (-len(secret) % 8))
digest = hmac.new(key, struct.pack(">Q", int(time.time()) // 30), hashlib.sha1).digest()
at = digest[-1] & 15
print("%06d" % ((struct.unpack(">I", digest[at:at + 4])[0] & 0x7FFFFFFF) % 10**6))
PY
}

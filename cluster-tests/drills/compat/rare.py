"""What clients ask rarely. It stands between other requests, which have left the mounts `two` and `one`."""

from servers import Json
from steps import MERGE, TEXT, Step, capabilities, names


def setting(name: str, value: Json, field: str | None = None) -> list[Step]:
    """A setting of a role that has an address of its own: read, changed, taken away, and the same where there is no role."""
    at, field = f"auth/approle/role/rare/{name}", field or name.replace("-", "_")
    return [
        Step("GET", at),
        Step("POST", at, {field: value}),
        Step("GET", at),
        Step("DELETE", at),
        Step("GET", at),
        Step("GET", at.replace("rare", "none")),
        Step("DELETE", at.replace("rare", "none")),
    ]


ROLES = [
    Step("POST", "sys/policies/acl/rare", {"policy": 'path "two/data/*" ' + capabilities("read")}),
    Step("POST", "auth/approle/role/rare", {"token_policies": ["rare"], "token_max_ttl": "2h"}),
    *setting("policies", ["rare"], "token_policies"),
    *setting("token-ttl", "30m"),
    *setting("token-max-ttl", "90m"),
    *setting("secret-id-ttl", "1h"),
    *setting("secret-id-num-uses", 4),
    *setting("token-bound-cidrs", ["127.0.0.0/8"]),
    *setting("secret-id-bound-cidrs", ["127.0.0.0/8"]),
    *setting("bound-cidr-list", ["127.0.0.0/8"]),
    *setting("period", 0),
    Step("POST", "auth/approle/role/rare/token-num-uses", {"token_num_uses": 0}),
    Step("GET", "auth/approle/role/rare/local-secret-ids"),
    Step("GET", "auth/approle/role/rare"),
    Step("POST", "auth/approle/role/rare/secret-id", {}, keep=("accessor", "data/secret_id_accessor")),
    Step("POST", "auth/approle/role/rare/secret-id-accessor/destroy", {"secret_id_accessor": "{accessor}"}),
    Step("DELETE", "auth/approle/role/rare/secret-id-accessor/destroy", {"secret_id_accessor": "none"}),
    Step("DELETE", "auth/approle/role/rare/secret-id/destroy?secret_id=none"),
    Step("POST", "auth/approle/tidy/secret-id"),
    Step("DELETE", "auth/approle/role/rare"),
]

TOKENS = [
    Step("POST", "auth/token/create", {"policies": ["rare"], "ttl": "1h"}, keep=("rare", "auth/client_token")),
    Step("POST", "auth/token/lookup", {"token": "{rare}"}, keep=("accessor", "data/accessor")),
    Step("POST", "auth/token/renew-accessor", {"accessor": "{accessor}"}),
    Step("POST", "auth/token/renew-accessor", {"accessor": "none"}),
    Step("POST", "sys/capabilities-accessor", {"accessor": "{accessor}", "paths": ["two/data/a"]}),
    Step("POST", "sys/capabilities-accessor", {"accessor": "none", "paths": ["two/data/a"]}),
    Step("POST", "auth/token/lookup-self"),
    Step("GET", "auth/token/lookup"),
    Step("POST", "sys/leases/lookup", {"lease_id": "auth/token/create/{accessor}"}),
    Step("POST", "sys/leases/renew", {"lease_id": "none"}),
    Step("POST", "sys/leases/renew/none"),
    Step("LIST", "sys/leases/lookup"),
    Step("POST", "auth/token/revoke-self", token="{rare}"),
    Step("GET", "auth/token/lookup-self", token="{rare}"),
    Step("POST", "sys/leases/revoke", {"lease_id": "none"}),
    Step("POST", "sys/leases/revoke/none"),
    Step("POST", "sys/leases/revoke-force/none"),
    Step("POST", "sys/leases/tidy"),
    Step("POST", "auth/token/tidy"),
    Step("LIST", "auth/token/accessors"),
    Step("POST", "auth/token/revoke-orphan", {"token": "none"}),
    Step("POST", "auth/kubernetes/login", {"role": "none", "jwt": "none"}, token=""),
    Step("POST", "auth/cert/login", {"name": "none"}, token=""),
]

SYSTEM = [
    Step("GET", "sys/auth"),
    Step("GET", "sys/mounts"),
    Step("GET", "sys/internal/ui/mounts"),
    Step("GET", "sys/auth/token"),
    Step("GET", "sys/auth/none"),
    Step("POST", "sys/auth/team", {"type": "userpass"}),
    Step("GET", "sys/auth/team/tune"),
    Step("POST", "sys/auth/team/tune", {"description": "of the team", "default_lease_ttl": "1h"}),
    Step("GET", "sys/auth/team/tune"),
    Step("POST", "sys/auth/team/tune", {"max_lease_ttl": 12345678}),
    Step("GET", "sys/auth/team/tune"),
    Step("POST", "auth/team/users/ana", {"password": "correct horse battery"}),
    Step("LIST", "auth/team/users"),
    Step("DELETE", "sys/auth/team"),
    Step("LIST", "auth/team/users"),
    Step("DELETE", "sys/policies/acl/rare"),
    Step("LIST", "sys/policy"),
    Step("POST", "sys/remount", {"from": "two", "to": "moved"}, keep=("moving", "migration_id")),
    Step("GET", "sys/remount/status/{moving}"),
    Step("GET", "two/config"),
    Step("POST", "sys/remount", {"from": "moved", "to": "two"}),
    Step("POST", "sys/remount", {"from": "none", "to": "two"}),
    Step("GET", "sys/wrapping/lookup", token="wrong"),
    Step("GET", "sys/key-status"),
    Step("POST", "sys/rotate"),
    Step("POST", "sys/rotate/keyring"),
    Step("GET", "sys/generate-root-token/attempt"),
    Step("DELETE", "sys/generate-root-token/attempt"),
    Step("GET", "sys/rotate/root/init"),
    Step("DELETE", "sys/rotate/root/init"),
    Step("PATCH", "two/metadata/none", {"custom_metadata": {"a": "b"}}, MERGE),
]

KEYS = [
    Step("POST", "sys/mounts/transit", {"type": "transit", "options": {"version": "1"}}),
    Step("POST", "sys/mounts/transit", {"type": "transit"}),
    Step("POST", "transit/keys/rare", {"type": "ecdsa-p256"}),
    Step("POST", "transit/sign/rare/sha2-256", {"input": TEXT}, keep=("signature", "data/signature")),
    Step("POST", "transit/verify/rare/sha2-256", {"input": TEXT, "signature": "{signature}"}),
    Step("POST", "transit/verify/rare/sha2-512", {"input": TEXT, "signature": "{signature}"}),
    Step("POST", "transit/hmac/rare/sha2-512", {"input": TEXT}),
    Step("GET", "transit/wrapping_key"),
    Step("POST", "transit/random/16", {"format": "hex"}),
    Step("POST", "transit/random/platform", {"bytes": 8}),
    Step("POST", "transit/random/all/8"),
    Step("DELETE", "sys/mounts/transit"),
]

TOOLS = [
    Step("POST", "sys/tools/hash", {"input": TEXT}),
    Step("POST", "sys/tools/hash/sha2-512", {"input": TEXT, "format": "base64"}),
    Step("POST", "sys/tools/random", {"bytes": 8}),
    Step("POST", "sys/tools/random/16", {"format": "hex"}),
    Step("POST", "sys/tools/random/platform"),
    Step("POST", "sys/tools/random/all/8"),
]

DATABASES = [
    Step("POST", "sys/mounts/reports", {"type": "database"}),
    *names("reports/config"),
    *names("reports/roles"),
    Step("DELETE", "sys/mounts/reports"),
]

RARE = ROLES + TOKENS + SYSTEM + KEYS + TOOLS + DATABASES

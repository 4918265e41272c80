"""The keys of Azure Key Vault and of Google Cloud KMS, for seals. The logins are those of the stores.

A ciphertext is a random handle to the plaintext, so it decrypts only unchanged, with its key and its associated data.
"""

import base64
import re
import secrets

from . import azure, gcp, gcp_secret
from .service import Call, Request, Response, reply

# RSA-OAEP with SHA-256 and a key of 2048 bits.
MAX_WRAPPED_BYTES = 190


class KeyVaultKeys(azure.KeyVault):
    def __init__(self, *names: str) -> None:
        super().__init__()
        self.enabled = dict.fromkeys(names, True)
        self.denial = ""
        self.version = secrets.token_hex(16)
        self.plaintexts: dict[tuple[str, str, str], str] = {}

    def handle(self, request: Request, call: Call) -> Response:
        match = re.fullmatch(
            r"GET /keys/([\w-]+)|POST /keys/([\w-]+)/(\w+)/(wrapkey|unwrapkey)", f"{request.method} {request.path}"
        )
        is_authenticated = self.is_valid(request.header("Authorization").removeprefix("Bearer "))
        if not match or not is_authenticated or request.query.get("api-version") not in azure.API_VERSIONS:
            return super().handle(request, call)
        name, version, body = match[1] or match[2], match[3] or self.version, request.json() or {}
        kid = f"{self.url}/keys/{name}/{version}"
        if name not in self.enabled:
            raise azure.error(404, "KeyNotFound", f"A key with (name/id) {name} was not found in this key vault.")
        if not self.enabled[name]:
            return reply({"error": {"code": "Forbidden", "innererror": {"code": "KeyDisabled"}}}, 403)
        if self.denial:
            raise azure.error(403, "Forbidden", self.denial)
        if match[1]:
            return reply({"key": {"kid": kid, "kty": "RSA"}})
        if body.keys() == {"alg", "value"} and body["alg"] == "RSA-OAEP-256" and re.fullmatch(r"[\w-]+", body["value"]):
            if match[4] == "wrapkey" and len(body["value"]) * 3 // 4 <= MAX_WRAPPED_BYTES:
                handle = secrets.token_urlsafe(256)
                self.plaintexts[name, version, handle] = body["value"]
                return reply({"kid": kid, "value": handle})
            if match[4] == "unwrapkey" and (plaintext := self.plaintexts.get((name, version, body["value"]))):
                return reply({"kid": kid, "value": plaintext})
        raise azure.error(400, "BadParameter", "The parameter is incorrect.")


class CloudKms(gcp.SecretManager):
    KEYS = "projects/test/locations/global/keyRings/ring/cryptoKeys"

    def __init__(self, *names: str) -> None:
        super().__init__()
        self.enabled = dict.fromkeys(names, True)
        self.primary, self.oldest_enabled, self.may_encrypt = 1, 1, True
        self.key_versions: dict[str, int] = {}
        self.plaintexts: dict[tuple[str, str, str], str] = {}

    def handle(self, request: Request, call: Call) -> Response:
        match = re.fullmatch(rf"POST /v1/{self.KEYS}/([\w-]+):(encrypt|decrypt)", f"{request.method} {request.path}")
        if not match:
            return super().handle(request, call)
        if not self.is_valid(request.header("Authorization").removeprefix("Bearer ")):
            return self.failure("unauthenticated", call)
        name, body = match[1], request.json() or {}
        if name not in self.enabled:
            raise gcp_secret.error("NOT_FOUND", f"CryptoKey {name} not found.")
        if not self.enabled[name]:
            raise gcp_secret.error("FAILED_PRECONDITION", f"{name} is not enabled, current state is: DISABLED.")
        context = body.pop("additionalAuthenticatedData", "")
        if (match[2], *body) == ("encrypt", "plaintext"):
            if not self.may_encrypt:
                raise gcp_secret.error("PERMISSION_DENIED", "Permission 'cloudkms.cryptoKeyVersions.useToEncrypt' denied.")
            handle = base64.b64encode(secrets.token_bytes(113)).decode()
            self.key_versions[handle] = self.primary
            self.plaintexts[name, context, handle] = body["plaintext"]
            return reply({"name": f"{self.KEYS}/{name}/cryptoKeyVersions/{self.primary}", "ciphertext": handle})
        if (match[2], *body) == ("decrypt", "ciphertext") and (found := self.plaintexts.get((name, context, body["ciphertext"]))):
            version = self.key_versions[body["ciphertext"]]
            if version < self.oldest_enabled:
                raise gcp_secret.error("FAILED_PRECONDITION", f"{version} is not enabled, current state is: DISABLED.")
            return reply({"plaintext": found, "usedPrimary": True} if version == self.primary else {"plaintext": found})
        raise gcp_secret.error("INVALID_ARGUMENT", "The request is invalid.")

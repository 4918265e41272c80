"""A CI system's signing key, for identity tokens that a real server accepts."""

import base64
import json
import subprocess
import time
import uuid


def base64url(content):
    return base64.urlsafe_b64encode(content).rstrip(b"=").decode()


def openssl(*arguments):
    return subprocess.run(["openssl", *arguments], capture_output=True, check=True).stdout


class Issuer:
    def __init__(self, folder):
        self._key, self._signed = folder / "key.pem", folder / "signed"
        openssl("genpkey", "-algorithm", "ed25519", "-out", self._key)
        public = openssl("pkey", "-in", self._key, "-pubout", "-outform", "DER")[-32:]
        self.jwks = json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": base64url(public)}]})

    def sign(self, **claims):
        now = int(time.time())
        claims = {"aud": "holdfast", "sub": "app", "jti": uuid.uuid4().hex, "iat": now, "exp": now + 600, **claims}
        signed = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "EdDSA", "kid": "k"}, claims))
        self._signed.write_text(signed)
        return f"{signed}.{base64url(openssl('pkeyutl', '-sign', '-rawin', '-inkey', self._key, '-in', self._signed))}"

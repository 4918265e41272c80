"""A pipeline for each test, and a local key that signs identity tokens in place of the CI system."""

import base64
import json
import re
import time
import uuid

from harness import Case, openssl

GITHUB = "https://token.actions.githubusercontent.com"


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class PipelineCase(Case):
    def setUp(self):
        super().setUp()
        openssl(self.home, "genpkey -algorithm ed25519 -out key")
        public = openssl(self.home, "pkey -in key -pubout -outform DER")[-32:]
        self.write("jwks", json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": base64url(public)}]}))
        self.define("--issuer github --repository-id 4711")

    def define(self, flags):
        """Admits every branch, unless the flags bind a ref."""
        branches = "" if "ref=" in flags else "--bound-claim 'ref=*'"
        self.sh(f"holdfast pipeline put $APP --jwks-file jwks --prefix $APP/ --may-write $APP/ {branches} {flags}")

    def jwt(self, **changes):
        claims = {"iss": GITHUB, "aud": "holdfast", "sub": "job", "exp": int(time.time()) + 600, "jti": str(uuid.uuid4())}
        claims |= {"repository": "acme/shop", "repository_id": "4711", "sha": "c0ffee", "actor": "ana", "ref": "refs/tags/v1"}
        signed = ".".join(base64url(json.dumps(part).encode()) for part in [{"alg": "EdDSA"}, claims | changes])
        self.write("signed", signed)
        return f"{signed}.{base64url(openssl(self.home, 'pkeyutl -sign -rawin -inkey key -in signed'))}"

    def job(self, line, **claims):
        return self.attempt(line, HOLDFAST_ID_TOKEN=self.jwt(**claims))

    def output(self, line, **claims):
        return self.sh(line, HOLDFAST_ID_TOKEN=self.jwt(**claims))

    def last_run(self):
        return self.json(f"holdfast pipeline history get {self.json('holdfast pipeline history list $APP')['runs'][0]['id']}")

    def exported(self, flags=""):
        """What a GitHub runner would mask, and the variables that it would set."""
        self.write("env", "")
        printed = self.output(f"GITHUB_ACTIONS=true GITHUB_ENV=env holdfast pipeline begin $APP --export github {flags}")
        masks = [line[len("::add-mask::") :].replace("%25", "%") for line in printed.splitlines() if line.startswith("::")]
        return masks, {name: value for name, _, value in re.findall(r"(?s)(\w+)<<(\w+)\n(.*?)\n\2\n", self.read("env"))}

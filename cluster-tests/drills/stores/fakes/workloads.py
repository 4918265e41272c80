"""What the three clouds tell about a workload, at one address: STS, Entra ID, the metadata services and their key set."""

import base64
import json
import uuid
from dataclasses import replace
from functools import cached_property

from . import aws_login, azure_login
from .aws import SecretsManager
from .service import Call, Json, Request, Response, openssl, reply

KEYS_PATH = "/.well-known/jwks.json"
GOOGLE_PATH = "/computeMetadata/v1/instance/service-accounts/default/identity"
ROLE = f"arn:aws:iam::{aws_login.ACCOUNT}:role/shop/web"
SESSION = f"arn:aws:sts::{aws_login.ACCOUNT}:assumed-role/web/i-0abc"
APPLICATION, OBJECT_ID = "3333cccc-3333-3333-3333-333333333333", "4444dddd-4444-4444-4444-444444444444"
SERVICE_ACCOUNT = "104729553016487735420"
PLACEMENT = {"region": aws_login.REGION, "availability-zone": aws_login.REGION + "a"}


class Workloads(SecretsManager):
    """STS of a region is at `/sts/REGION/`, and that of the default region also at `/`."""

    def __init__(self) -> None:
        super().__init__()
        self.reset()

    def reset(self) -> None:
        # Who signs requests to STS.
        self.caller = SESSION
        # Replace those of each token.
        self.claims: Json = {}
        # Replaces each answer.
        self.answer: Response | None = None
        self.requests: list[Request] = []

    def identify(self, request: Request) -> Call:
        return Call(request.form().get("Action", request.path), "login")

    def handle(self, request: Request, call: Call) -> Response:
        if request.path == KEYS_PATH:
            return reply({"keys": list(self.public_keys.values())})
        self.requests.append(request)
        if self.answer:
            return self.answer
        if request.path == GOOGLE_PATH:
            return self.google(request)
        if name := azure_login.operation(request.path):
            return self.azure(request, name)
        if call.operation in ("GetCallerIdentity", "GetWebIdentityToken"):
            return self.sts(request, call.operation)
        if place := PLACEMENT.get(request.path.removeprefix("/latest/meta-data/placement/").rstrip("/")):
            return Response(200, place.encode())
        return aws_login.login(self, request, "InstanceCredentials" if request.path.startswith("/latest/") else call.operation)

    def sts(self, request: Request, action: str) -> Response:
        region = request.path.removeprefix("/sts").strip("/") or aws_login.REGION
        aws_login.authenticate(self, replace(request, path="/"), "sts", region)
        if action == "GetCallerIdentity":
            return aws_login.sts_reply(action, {"Arn": self.caller, "UserId": "AROTEST", "Account": self.caller.split(":")[4]})
        form = request.form()
        algorithm, seconds = form.get("SigningAlgorithm", ""), int(form.get("DurationSeconds", 300))
        if algorithm not in self.public_keys or "Audience.member.1" not in form or not 60 <= seconds <= 3600:
            raise aws_login.sts_error("ValidationError", "A value failed to satisfy its constraint", 400)
        token = self.sign(algorithm, seconds, iss=self.url, aud=form["Audience.member.1"], sub=ROLE, jti=str(uuid.uuid4()))
        return aws_login.sts_reply(action, {"WebIdentityToken": token})

    def azure(self, request: Request, name: str) -> Response:
        response, tenant = azure_login.login(self, request, name, APPLICATION), azure_login.TENANT
        if response.status != 200:
            return response
        claims = {"iss": f"https://sts.windows.net/{tenant}/", "tid": tenant, "oid": OBJECT_ID, "sub": OBJECT_ID}
        return reply({**json.loads(response.body), "access_token": self.sign("RS256", 3600, aud=APPLICATION, **claims)})

    def google(self, request: Request) -> Response:
        if request.header("Metadata-Flavor") != "Google":
            return Response(403)
        token = self.sign("RS256", 3600, iss="https://accounts.google.com", aud=request.query["audience"], sub=SERVICE_ACCOUNT)
        return Response(200, token.encode())

    @cached_property
    def public_keys(self) -> dict[str, Json]:
        """Generates a key for each algorithm."""
        curve, rsa = self.folder / "ES384", self.folder / "RS256"
        openssl("ecparam", "-genkey", "-name", "secp384r1", "-out", curve)
        openssl("genrsa", "-out", rsa, "2048")
        point = openssl("pkey", "-in", curve, "-pubout", "-outform", "DER")[-96:]
        modulus = bytes.fromhex(openssl("rsa", "-in", rsa, "-noout", "-modulus").decode().partition("=")[2])
        return {
            "ES384": {"kid": "ec", "kty": "EC", "crv": "P-384", "x": base64url(point[:48]), "y": base64url(point[48:])},
            "RS256": {"kid": "rsa", "kty": "RSA", "n": base64url(modulus), "e": "AQAB"},
        }

    def sign(self, algorithm: str, seconds: int, **claims: str) -> str:
        header = {"alg": algorithm, "typ": "JWT", "kid": self.public_keys[algorithm]["kid"]}
        payload = {"iat": int(self.now()), "exp": int(self.now()) + seconds, **claims, **self.claims}
        message = ".".join(base64url(json.dumps(part).encode()) for part in (header, payload))
        signature = openssl("dgst", f"-sha{algorithm[2:]}", "-sign", self.folder / algorithm, given=message.encode())
        if algorithm == "ES384":
            # From a DER sequence of two integers to their fixed-width form.
            end = 4 + signature[3]
            signature = b"".join(number[-48:].rjust(48, b"\0") for number in (signature[4:end], signature[end + 2 :]))
        return f"{message}.{base64url(signature)}"


def base64url(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).rstrip(b"=").decode()

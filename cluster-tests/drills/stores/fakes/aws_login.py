"""AWS Signature Version 4, STS, and the credentials endpoints of containers and of EC2 (IMDSv2)."""

import calendar
import hashlib
import hmac
import re
import time
from urllib.parse import quote

from .service import TOKEN_SECONDS, Json, Refusal, Request, Response, Service, present, reply

REGION = "eu-west-1"
ACCOUNT = "111122223333"
OTHER_ACCOUNT = "444455556666"
ROLE = f"arn:aws:iam::{ACCOUNT}:role/holdfast"
KEY_ID, OTHER_KEY_ID, SESSION_KEY_ID = "AKIDTEST", "AKIDOTHERACCOUNT", "ASIDTESTSESSION0000"
SECRET_KEYS = {KEY_ID: "not-a-secret", OTHER_KEY_ID: "not-a-secret-either", SESSION_KEY_ID: "not-a-session-secret"}
EXTERNAL_ID = "test-external-id"
WEB_IDENTITY = "test-web-identity"
CONTAINER_PATH, CONTAINER_AUTHORIZATION = "/container-credentials", "test-container-authorization"
INSTANCE_PATH = "/latest/meta-data/iam/security-credentials/"
MAX_SKEW_SECONDS = 300
AUTHORIZATION = re.compile(
    r"AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/[\w-]+/\w+/aws4_request), ?SignedHeaders=([\w;-]+), ?Signature=([0-9a-f]{64})"
)


def credentials(url: str) -> Json:
    return {
        "region": REGION,
        "account": ACCOUNT,
        "access_key_id": KEY_ID,
        "secret_access_key": SECRET_KEYS[KEY_ID],
        "other_access_key_id": OTHER_KEY_ID,
        "other_secret_access_key": SECRET_KEYS[OTHER_KEY_ID],
        "role_arn": ROLE,
        "external_id": EXTERNAL_ID,
        "web_identity_token": WEB_IDENTITY,
        "metadata_endpoint": url,
        "container_credentials_uri": url + CONTAINER_PATH,
        "container_authorization_token": CONTAINER_AUTHORIZATION,
    }


def error(code: str, message: str, status: int = 400) -> Refusal:
    return Refusal(reply({"__type": code, "Message": message}, status, "application/x-amz-json-1.1"))


def sts_error(code: str, message: str, status: int = 403) -> Refusal:
    body = f"<ErrorResponse><Error><Type>Sender</Type><Code>{code}</Code><Message>{message}</Message></Error></ErrorResponse>"
    return Refusal(Response(status, body.encode(), {"Content-Type": "text/xml"}))


def authenticate(store: Service, request: Request, service: str, region: str = REGION) -> str:
    """Verifies the signature, and returns the caller's account."""

    def refuse(code: str, sts_code: str, message: str) -> Refusal:
        return sts_error(sts_code, message) if service == "sts" else error(code, message)

    match = AUTHORIZATION.fullmatch(request.header("Authorization"))
    date = request.header("X-Amz-Date")
    if not match or not re.fullmatch(r"\d{8}T\d{6}Z", date):
        raise refuse("MissingAuthenticationTokenException", "MissingAuthenticationToken", "Missing Authentication Token")
    key_id, scope, signed, signature = match.groups()
    token = request.header("X-Amz-Security-Token")
    if key_id not in SECRET_KEYS or (key_id == SESSION_KEY_ID) != bool(token):
        raise refuse("UnrecognizedClientException", "InvalidClientTokenId", "The security token in the request is invalid.")
    if token and not store.is_valid(token):
        raise refuse("ExpiredTokenException", "ExpiredToken", "The security token included in the request is expired")
    required = {"host"} | {name.lower() for name in request.headers if name.lower().startswith("x-amz-")}
    problem = None
    if scope != f"{date[:8]}/{region}/{service}/aws4_request":
        problem = f"Credential should be scoped to the date, to {region} and to {service}."
    elif abs(calendar.timegm(time.strptime(date, "%Y%m%dT%H%M%SZ")) - time.time()) > MAX_SKEW_SECONDS:
        problem = "Signature expired."
    elif missing := required - {"x-amz-user-agent"} - set(signed.split(";")):
        problem = f"These headers must be signed: {', '.join(sorted(missing))}."
    elif signature != sign(request, SECRET_KEYS[key_id], scope, signed):
        problem = "The request signature we calculated does not match the signature you provided."
    if problem:
        raise refuse("InvalidSignatureException", "SignatureDoesNotMatch", problem)
    return OTHER_ACCOUNT if key_id == OTHER_KEY_ID else ACCOUNT


def sign(request: Request, secret_key: str, scope: str, signed: str) -> str:
    query = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(request.query.items()))
    headers = "".join(f"{name}:{' '.join(request.header(name).split())}\n" for name in signed.split(";"))
    canonical = "\n".join([request.method, quote(request.path), query, headers, signed, hashlib.sha256(request.body).hexdigest()])
    text = "\n".join(["AWS4-HMAC-SHA256", request.header("X-Amz-Date"), scope, hashlib.sha256(canonical.encode()).hexdigest()])
    key = f"AWS4{secret_key}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def login(store: Service, request: Request, action: str) -> Response:
    if action == "InstanceCredentials":
        return instance_credentials(store, request)
    if request.path == CONTAINER_PATH:
        if request.header("Authorization") != CONTAINER_AUTHORIZATION:
            return reply({"Code": "AccessDenied", "Message": "invalid authorization token"}, 401)
        return reply(session(store, "Token"))
    given = {**request.query, **request.form()}
    if given.get("Version") != "2011-06-15" or action not in ("AssumeRole", "AssumeRoleWithWebIdentity", "GetCallerIdentity"):
        raise sts_error("InvalidAction", "Could not find the operation for this version", 400)
    if action == "AssumeRoleWithWebIdentity":
        if given.get("WebIdentityToken", "").strip() != WEB_IDENTITY:
            raise sts_error("InvalidIdentityToken", "The web identity token could not be validated", 400)
    else:
        account = authenticate(store, request, "sts")
        if action == "GetCallerIdentity":
            return sts_reply(action, {"Arn": f"arn:aws:iam::{account}:user/test", "UserId": "AIDTEST", "Account": account})
    if not re.fullmatch(r"[\w+=,.@-]{2,64}", given.get("RoleSessionName", ""), re.ASCII):
        raise sts_error("ValidationError", "Value at 'roleSessionName' failed to satisfy constraint", 400)
    if not 900 <= int(given.get("DurationSeconds", TOKEN_SECONDS)) <= TOKEN_SECONDS:
        raise sts_error("ValidationError", "Value at 'durationSeconds' failed to satisfy constraint", 400)
    if given.get("RoleArn") != ROLE or (action == "AssumeRole" and given.get("ExternalId") != EXTERNAL_ID):
        raise sts_error("AccessDenied", f"The caller is not authorized to perform: sts:{action} on this resource")
    user = {"Arn": f"arn:aws:sts::{ACCOUNT}:assumed-role/holdfast/{given['RoleSessionName']}", "AssumedRoleId": "AROTEST:session"}
    return sts_reply(action, {"Credentials": xml(session(store, "SessionToken")), "AssumedRoleUser": xml(user)})


def instance_credentials(store: Service, request: Request) -> Response:
    if (request.method, request.path) == ("PUT", "/latest/api/token"):
        lifetime = request.header("X-aws-ec2-metadata-token-ttl-seconds")
        return (
            Response(200, store.issue_token().encode(), {"X-aws-ec2-metadata-token-ttl-seconds": lifetime})
            if lifetime
            else Response(400)
        )
    if not store.is_valid(request.header("X-aws-ec2-metadata-token")):
        return Response(401)
    if request.path == INSTANCE_PATH + "holdfast":
        return reply({"Code": "Success", "Type": "AWS-HMAC", **session(store, "Token")})
    return Response(200, b"holdfast") if request.path == INSTANCE_PATH else Response(404)


def session(store: Service, token_field: str) -> Json:
    return {
        "AccessKeyId": SESSION_KEY_ID,
        "SecretAccessKey": SECRET_KEYS[SESSION_KEY_ID],
        token_field: store.issue_token(),
        "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + TOKEN_SECONDS)),
    }


def xml(fields: Json) -> str:
    return "".join(f"<{name}>{value}</{name}>" for name, value in present(fields).items())


def sts_reply(action: str, result: Json) -> Response:
    content = xml({f"{action}Result": xml(result), "ResponseMetadata": xml({"RequestId": "test"})})
    body = f'<{action}Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/">{content}</{action}Response>'
    return Response(200, body.encode(), {"Content-Type": "text/xml"})

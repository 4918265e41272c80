"""Microsoft Entra ID's token endpoint, and the managed identity endpoints of virtual machines and App Service."""

import time

from .service import TOKEN_SECONDS, Json, Request, Response, Service, reply

TENANT = "11111111-1111-1111-1111-111111111111"
CLIENT_ID = "22222222-2222-2222-2222-222222222222"
# With characters that a form must escape.
CLIENT_SECRET = "not~a+secret&at=all"
FEDERATED_TOKEN = "test-federated-token"
IDENTITY_HEADER = "test-identity-header"
RESOURCE = "https://vault.azure.net"
ASSERTION_TYPE = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
INSTANCE_PATH, APP_SERVICE_PATH = "/metadata/identity/oauth2/token", "/msi/token"


def credentials(url: str) -> Json:
    return {
        "authority": url,
        "tenant_id": TENANT,
        "client_id": CLIENT_ID,
        "client_secret": CLIENT_SECRET,
        "federated_token": FEDERATED_TOKEN,
        "metadata_endpoint": url,
        "identity_endpoint": url + APP_SERVICE_PATH,
        "identity_header": IDENTITY_HEADER,
    }


def operation(path: str) -> str | None:
    if path.endswith("/oauth2/v2.0/token"):
        return "Token"
    if path.endswith("/v2.0/.well-known/openid-configuration"):
        return "OpenIdConfiguration"
    return {INSTANCE_PATH: "InstanceIdentity", APP_SERVICE_PATH: "AppServiceIdentity"}.get(path)


def error(code: str, description: str, status: int = 400) -> Response:
    return reply({"error": code, "error_description": description}, status)


def login(store: Service, request: Request, name: str, resource: str = RESOURCE) -> Response:
    if name in ("InstanceIdentity", "AppServiceIdentity"):
        return managed_identity(store, request, name == "InstanceIdentity", resource)
    if request.path.split("/")[1] != TENANT:
        return error("invalid_request", "AADSTS90002: Tenant not found.")
    if name == "OpenIdConfiguration":
        base = f"{store.url}/{TENANT}"
        endpoints = {"token_endpoint": f"{base}/oauth2/v2.0/token", "authorization_endpoint": f"{base}/oauth2/v2.0/authorize"}
        return reply({"issuer": f"{base}/v2.0", **endpoints})
    form = request.form()
    if request.method != "POST" or form.get("grant_type") != "client_credentials":
        return error("invalid_request", "AADSTS900144: The request body must contain the parameter 'grant_type'.")
    if form.get("client_id") != CLIENT_ID:
        return error("unauthorized_client", "AADSTS700016: The application was not found in the directory.")
    if form.get("scope") != f"{resource}/.default":
        return error("invalid_scope", "AADSTS1002012: The provided value for scope is not valid.")
    if "client_assertion" in form:
        if (form.get("client_assertion_type"), form["client_assertion"].strip()) != (ASSERTION_TYPE, FEDERATED_TOKEN):
            return error("invalid_client", "AADSTS700211: No matching federated identity record found.", 401)
    elif form.get("client_secret") != CLIENT_SECRET:
        return error("invalid_client", "AADSTS7000215: Invalid client secret provided.", 401)
    return reply({"token_type": "Bearer", "expires_in": TOKEN_SECONDS - 1, "access_token": store.issue_token()})


def managed_identity(store: Service, request: Request, is_instance: bool, resource: str) -> Response:
    header, value, version = ("Metadata", "true", "2018-02-01")
    if not is_instance:
        header, value, version = ("X-IDENTITY-HEADER", IDENTITY_HEADER, "2019-08-01")
    query = request.query
    if request.method != "GET" or request.header(header) != value:
        return error("invalid_request", f"Required header {header} not specified")
    if query.get("api-version") != version or query.get("resource", "").rstrip("/") != resource:
        return error("invalid_request", "Invalid api-version or resource")
    if query.get("client_id", CLIENT_ID) != CLIENT_ID:
        return error("invalid_request", "Identity not found")
    # Both endpoints send numbers as strings, and App Service sends no `expires_in`.
    lifetime = {
        "expires_on": str(int(time.time()) + TOKEN_SECONDS),
        **({"expires_in": str(TOKEN_SECONDS)} if is_instance else {}),
    }
    return reply({"access_token": store.issue_token(), "token_type": "Bearer", "resource": resource, **lifetime})

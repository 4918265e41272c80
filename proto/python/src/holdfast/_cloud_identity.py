"""Asks AWS, Azure or Google for the JWT that identifies this workload. It blocks, so clients call it in a thread."""

import contextlib
import importlib
import os
from typing import Any

import httpx2

from ._errors import AccessDeniedError, BackendUnavailableError, SecretsManagementError, misconfigured
from ._files import read_text

_TIMEOUT_SECONDS = 5
# The token is used at once. STS refuses one that would outlive the caller's session, so this is its minimum.
_AWS_LIFETIME_SECONDS = 60
_AWS_ADVICE = {
    "AccessDenied": "; allow the role sts:GetWebIdentityToken for this audience",
    "OutboundWebIdentityFederationDisabledException": "; run `aws iam enable-outbound-web-identity-federation`",
}
_NEEDS_BOTO = "logging in on AWS needs a current boto3; run `pip install --upgrade boto3`"


def identity_token(cloud: str, audience: str | None) -> str:
    fetch = {"aws": _from_aws, "azure": _from_azure, "gcp": _from_google}.get(cloud)
    if fetch is None:
        raise misconfigured(f"unknown cloud {cloud!r}; use aws, azure or gcp")
    if cloud == "azure" and not audience:
        raise misconfigured("Azure needs an audience: the client id of the app registration for Holdfast")
    return fetch(audience or "holdfast")


def _from_aws(audience: str) -> str:
    try:
        sessions, config, utils, errors = (
            importlib.import_module(f"botocore.{name}") for name in ("session", "config", "utils", "exceptions")
        )
    except ImportError:
        raise misconfigured(_NEEDS_BOTO) from None
    try:
        session = sessions.Session()
        # botocore ignores AWS_REGION, and would use the global endpoint, which issues no tokens.
        region = os.getenv("AWS_REGION") or session.get_config_variable("region") or utils.IMDSRegionProvider(session).provide()
        if not region:
            raise misconfigured("set AWS_REGION to a region such as eu-west-1")
        limits = config.Config(connect_timeout=_TIMEOUT_SECONDS, read_timeout=_TIMEOUT_SECONDS, retries={"max_attempts": 0})
        with contextlib.closing(session.create_client("sts", region, config=limits)) as sts:
            if not hasattr(sts, "get_web_identity_token"):
                raise misconfigured(_NEEDS_BOTO)
            request = {"Audience": [audience], "SigningAlgorithm": "ES384", "DurationSeconds": _AWS_LIFETIME_SECONDS}
            return sts.get_web_identity_token(**request)["WebIdentityToken"]
    except errors.ClientError as error:
        # The message may quote the session token.
        code = error.response.get("Error", {}).get("Code", "")
        status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        is_transient = code.startswith("Throttling") or status == 429 or status >= 500
        raise _failure("AWS", code + _AWS_ADVICE.get(code, ""), is_transient) from None
    except errors.BotoCoreError as error:
        raise _failure("AWS", str(error), isinstance(error, errors.ConnectionError | errors.HTTPClientError)) from None


def _from_azure(audience: str) -> str:
    file = os.getenv("AZURE_FEDERATED_TOKEN_FILE")
    response = _workload_identity(audience, file) if file else _managed_identity(audience)
    if token := _field(response, "access_token"):
        return token
    # The metadata service answers 404 and 410 while it is updated.
    why = f"HTTP {response.status_code} {_field(response, 'error_description')}"
    raise _failure("Azure", why.strip(), response.status_code in (404, 410))


def _workload_identity(audience: str, file: str) -> httpx2.Response:
    tenant, client_id = os.getenv("AZURE_TENANT_ID"), os.getenv("AZURE_CLIENT_ID")
    if not tenant or not client_id:
        raise misconfigured("workload identity needs AZURE_TENANT_ID and AZURE_CLIENT_ID")
    authority = os.getenv("AZURE_AUTHORITY_HOST") or "https://login.microsoftonline.com"
    form = {
        "grant_type": "client_credentials",
        "client_id": client_id,
        "scope": f"{audience}/.default",
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        "client_assertion": read_text(file, "federated token").strip(),
    }
    return _send("Azure", "POST", f"{authority.rstrip('/')}/{tenant}/oauth2/v2.0/token", use_proxy=True, data=form)


def _managed_identity(audience: str) -> httpx2.Response:
    """App Service and Container Apps have an endpoint of their own. Virtual machines use the instance metadata service."""
    if (url := os.getenv("IDENTITY_ENDPOINT")) and (proof := os.getenv("IDENTITY_HEADER")):
        version, headers = "2019-08-01", {"X-Identity-Header": proof}
    else:
        address = os.getenv("AZURE_POD_IDENTITY_AUTHORITY_HOST") or "http://169.254.169.254"
        url, version, headers = f"{address.rstrip('/')}/metadata/identity/oauth2/token", "2018-02-01", {"Metadata": "true"}
    query = {"api-version": version, "resource": audience}
    if client_id := os.getenv("AZURE_CLIENT_ID"):
        query["client_id"] = client_id
    return _send("Azure", "GET", url, params=query, headers=headers)


def _from_google(audience: str) -> str:
    host = os.getenv("GCE_METADATA_HOST") or "metadata.google.internal"
    url = f"http://{host}/computeMetadata/v1/instance/service-accounts/default/identity"
    response = _send("Google", "GET", url, params={"audience": audience, "format": "full"}, headers={"Metadata-Flavor": "Google"})
    if not response.is_success:
        raise _failure("Google", f"HTTP {response.status_code}; attach a service account to this workload", is_transient=False)
    return response.text


def _send(cloud: str, method: str, url: str, *, use_proxy: bool = False, **request: Any) -> httpx2.Response:
    """A proxy would reach its own metadata service, not this machine's."""
    try:
        response = httpx2.request(method, url, timeout=_TIMEOUT_SECONDS, trust_env=use_proxy, **request)
    except (httpx2.HTTPError, httpx2.InvalidURL) as error:
        raise _failure(cloud, f"{url} did not answer ({type(error).__name__})", is_transient=True) from None
    if response.status_code == 429 or response.is_server_error:
        raise _failure(cloud, f"HTTP {response.status_code}", is_transient=True)
    return response


def _field(response: httpx2.Response, name: str) -> str:
    try:
        return str(response.json()[name])
    except (ValueError, LookupError, TypeError):
        return ""


def _failure(cloud: str, why: str, is_transient: bool) -> SecretsManagementError:
    message = f"cannot get an identity token from {cloud}: {why}"
    if is_transient:
        return BackendUnavailableError(message, reason="unavailable")
    return AccessDeniedError(message, reason="unauthenticated")

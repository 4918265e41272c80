"""What both runtimes need from httpx2: TLS settings, requests, and its errors in our terms."""

import ssl
from typing import Any
from urllib.parse import urlsplit

import httpx2

from .._errors import misconfigured
from .._files import read_text
from .._settings import Settings
from . import NetworkError, Request

_CONNECT_SECONDS_MAX = 3.0


def client_options(settings: Settings) -> dict[str, Any]:
    is_loopback = all(urlsplit(address).hostname in ("localhost", "127.0.0.1", "::1") for address in settings.addresses)
    return {
        "verify": _tls_context(settings),
        # HTTPS_PROXY applies, but a proxy cannot reach this machine's loopback interface.
        "trust_env": not is_loopback,
        # Each watch occupies a connection; a limit would let watches starve other calls.
        "limits": httpx2.Limits(max_connections=None, max_keepalive_connections=20, keepalive_expiry=30),
    }


def build(request: Request, settings: Settings) -> httpx2.Request:
    limit = request.timeout
    timeouts = {"connect": min(limit, _CONNECT_SECONDS_MAX), "read": limit, "write": limit, "pool": limit}
    extensions = {"timeout": timeouts, "sni_hostname": settings.server_name}
    return httpx2.Request(request.method, request.url, headers=request.headers, content=request.body, extensions=extensions)


# A TLS alert can arrive after the handshake, and then comes unwrapped.
FAILURES = (httpx2.TransportError, ssl.SSLError)


def network_error(error: Exception) -> NetworkError:
    message = "timed out" if isinstance(error, httpx2.TimeoutException) else str(error) or type(error).__name__
    return NetworkError(
        message,
        maybe_sent=not isinstance(error, httpx2.ConnectError | httpx2.ConnectTimeout),
        is_untrusted="CERTIFICATE_VERIFY_FAILED" in message,
    )


def _tls_context(settings: Settings) -> ssl.SSLContext:
    if settings.ca_file is None:
        context = httpx2.create_ssl_context()
    else:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            context.load_verify_locations(cadata=read_text(settings.ca_file, "CA file").encode("ascii", "ignore").decode())
        except (ssl.SSLError, ValueError):
            raise misconfigured(f"the CA file {settings.ca_file} contains no PEM certificate") from None
    if settings.cert_file:
        try:
            # Without a password, OpenSSL would prompt on the terminal for an encrypted key.
            context.load_cert_chain(settings.cert_file, settings.key_file, password="")
        except OSError as error:
            files = f"{settings.cert_file} with the key {settings.key_file}"
            raise misconfigured(f"cannot use the client certificate {files}: {error}; both must be unencrypted PEM") from None
    return context

"""What both runtimes need from httpx2: TLS settings, requests, and its errors in our terms."""

import contextlib
import ipaddress
import os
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
    direct = [url for url in map(urlsplit, settings.addresses) if is_direct(url.hostname or "")]
    return {
        "verify": _tls_context(settings),
        "trust_env": len(direct) < len(settings.addresses),
        "mounts": {f"{url.scheme}://{url.netloc}": None for url in direct},
        # Each watch occupies a connection; a limit would let watches starve other calls.
        "limits": httpx2.Limits(max_connections=None, max_keepalive_connections=20, keepalive_expiry=30),
    }


def is_direct(host: str) -> bool:
    """Whether the host bypasses HTTPS_PROXY as loopback, or by a network in NO_PROXY. httpx2 applies the other entries."""
    exceptions = os.environ.get("no_proxy") or os.environ.get("NO_PROXY", "")
    for network in ("127.0.0.0/8", "::1", *exceptions.replace(",", " ").split()):
        with contextlib.suppress(ValueError):
            if ipaddress.ip_address(host) in ipaddress.ip_network(network, strict=False):
                return True
    return host == "localhost"


def build(request: Request, settings: Settings) -> httpx2.Request:
    limit = request.timeout
    timeouts = {"connect": min(limit, _CONNECT_SECONDS_MAX), "read": limit, "write": limit, "pool": limit}
    extensions = {"timeout": timeouts, "sni_hostname": settings.server_name}
    return httpx2.Request(request.method, request.url, headers=request.headers, content=request.body, extensions=extensions)


# A TLS alert can arrive after the handshake, and then comes unwrapped.
FAILURES = (httpx2.TransportError, ssl.SSLError)


def network_error(error: Exception) -> NetworkError:
    message = "timed out" if isinstance(error, httpx2.TimeoutException) else str(error) or type(error).__name__
    if isinstance(error, httpx2.ProxyError):
        message = f"the proxy in HTTPS_PROXY answered {message}; to connect directly, add the host to NO_PROXY"
    return NetworkError(
        message,
        maybe_sent=not isinstance(error, httpx2.ConnectError | httpx2.ConnectTimeout | httpx2.ProxyError),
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

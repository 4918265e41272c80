"""Microsoft's emulator of Blob Storage, and a fake of Entra ID that exchanges a pod's token for an access token."""

import base64
import json
import ssl
import threading
import time
from http.client import HTTPSConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

from ..company.certificates import Certificates
from ..processes import TOOLS
from ..server import Server

ACCOUNT, CLIENT, TENANT, POD_TOKEN = "devstoreaccount1", "test-client", "test-tenant", "test-pod-token"


class Azurite(Server):
    kind = "azurite"
    drops_root = False
    location = "az://backups/holdfast"

    def install(self) -> None:
        # It accepts access tokens only over TLS.
        self.tls = Certificates(self.home / "tls")
        (self.home / "pod-token").write_text(POD_TOKEN)
        self._entra = ThreadingHTTPServer(("127.0.0.1", 0), _Entra)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.tls.certificate, self.tls.key)
        self._entra.socket = context.wrap_socket(self._entra.socket, server_side=True)
        threading.Thread(target=self._entra.serve_forever, daemon=True).start()

    @property
    def variables(self) -> dict[str, str]:
        return {
            "HOLDFAST_AZURE_ACCOUNT_NAME": ACCOUNT,
            "HOLDFAST_AZURE_ENDPOINT": f"https://127.0.0.1:{self.port}/{ACCOUNT}",
            # Even a client that overlooks the token file stays on this machine.
            "HOLDFAST_AZURE_MSI_ENDPOINT": f"https://127.0.0.1:{self._entra.server_port}/unused",
            "SSL_CERT_FILE": str(self.tls.ca_file),
            # AKS gives these to a pod with a workload identity.
            "AZURE_AUTHORITY_HOST": f"https://127.0.0.1:{self._entra.server_port}/",
            "AZURE_CLIENT_ID": CLIENT,
            "AZURE_TENANT_ID": TENANT,
            "AZURE_FEDERATED_TOKEN_FILE": str(self.home / "pod-token"),
        }

    def command(self) -> list[str]:
        flags = ["--blobHost", "127.0.0.1", "--blobPort", str(self.port), "--inMemoryPersistence", "--disableTelemetry"]
        flags += ["--oauth", "basic", "--cert", str(self.tls.certificate), "--key", str(self.tls.key), "--skipApiVersionCheck"]
        return [str(TOOLS / "azurite/node_modules/.bin/azurite-blob"), *flags]

    def start(self) -> None:
        super().start()
        connection = HTTPSConnection("127.0.0.1", self.port, context=ssl.create_default_context(cafile=self.tls.ca_file))
        connection.request("PUT", f"/{ACCOUNT}/backups?restype=container", headers={"authorization": f"Bearer {_token()}"})
        answer = connection.getresponse()
        assert answer.status == 201, answer.read()
        connection.close()

    def remove(self) -> None:
        self._entra.shutdown()
        self._entra.server_close()
        super().remove()


def _token() -> str:
    """Azurite checks the issuer, the audience and the dates, but no signature."""
    now = int(time.time())
    claims = {"iss": f"https://sts.windows.net/{TENANT}/", "aud": "https://storage.azure.com"}
    parts = [{"alg": "RS256", "typ": "JWT"}, {**claims, "iat": now, "nbf": now - 60, "exp": now + 3600}, "unsigned"]
    return ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)


class _Entra(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["content-length"])).decode()))
        asked = (self.path, form.get("client_id"), form.get("client_assertion"))
        is_valid = asked == (f"/{TENANT}/oauth2/v2.0/token", CLIENT, POD_TOKEN)
        body = json.dumps({"access_token": _token(), "expires_in": 3600} if is_valid else {"error": "invalid_client"}).encode()
        self.send_response(200 if is_valid else 401)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass

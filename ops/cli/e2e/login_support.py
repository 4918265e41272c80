"""A mock OIDC provider that logs everyone in as the same person, and a workstation without settings."""

import hashlib
import http.server
import json
import sys
import threading
import time
from urllib.parse import parse_qsl, urlencode, urlsplit

from harness import Case, openssl, shared_cluster
from http_support import request
from pipeline_support import base64url

# Follows the redirects, and keeps the last page.
BROWSER = "import sys, urllib.request as r; open('page', 'wb').write(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).read())"


class Provider(http.server.ThreadingHTTPServer):
    """Exchanges a code only for the right PKCE verifier. With `refusal`, it redirects with that error instead."""

    def __init__(self, home):
        super().__init__(("127.0.0.1", 0), Handler)
        self.home, self.url, self.refusal, self.requests = home, f"http://127.0.0.1:{self.server_port}", None, []
        self.claims = {}
        if not (home / "provider.key").exists():
            openssl(home, "genpkey -algorithm rsa -out provider.key")
        modulus = openssl(home, "rsa -in provider.key -noout -modulus").decode().split("=")[1]
        self.key = {"kty": "RSA", "e": "AQAB", "n": base64url(bytes.fromhex(modulus))}
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def redirect(self, url):
        asked = dict(parse_qsl(urlsplit(url).query))
        self.requests.append(asked)
        outcome = self.refusal or {"code": len(self.requests) - 1}
        return f"{asked['redirect_uri']}?{urlencode({'state': asked['state'], **outcome})}"

    def id_token(self, nonce):
        now = int(time.time())
        claims = {"iss": self.url, "aud": "cli", "sub": "00u1", "name": "Ana Lima", "nonce": nonce, "iat": now, "exp": now + 600}
        signed = ".".join(base64url(json.dumps(part).encode()) for part in [{"alg": "RS256"}, claims | self.claims])
        return f"{signed}.{base64url(openssl(self.home, 'dgst -sha256 -sign provider.key', signed.encode()))}"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        url = self.server.url
        if self.path.startswith("/authorize"):
            self.respond(302, {}, location=self.server.redirect(self.path))
        elif self.path == "/keys":
            self.respond(200, {"keys": [self.server.key]})
        else:
            places = {"authorization_endpoint": f"{url}/authorize", "token_endpoint": f"{url}/token", "jwks_uri": f"{url}/keys"}
            self.respond(200, {"issuer": url, **places})

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["content-length"])).decode()))
        asked = self.server.requests[int(form["code"])]
        if asked["code_challenge"] == base64url(hashlib.sha256(form["code_verifier"].encode()).digest()):
            self.respond(200, {"id_token": self.server.id_token(asked["nonce"])})
        else:
            self.respond(400, {"error": "invalid_grant"})

    def respond(self, status, document, **headers):
        data = json.dumps(document).encode()
        self.send_response(status)
        for name, value in {"content-type": "application/json", "content-length": len(data), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


class WorkstationCase(Case):
    """Commands run without a profile or a token. `$URL` is the server, `$CA` its CA file, and `$KIT` the root token's profile."""

    def start_cluster(self):
        # The default login method depends on the cluster's mounts.
        return shared_cluster("logins")

    def setUp(self):
        super().setUp()
        self.variables["KIT"] = self.variables.pop("HOLDFAST_CONFIG")
        self.variables |= {"URL": f"https://{self.cluster.address(self.cluster.ids[0])}", "CA": str(self.cluster.ca_file)}
        self.profile = self.home / ".config/holdfast/client.toml"

    def principal(self, **variables):
        return json.loads(self.sh("holdfast token get -o json", **variables))["principal"]

    def add_user(self):
        self.write("password", "a long password for the tests")
        self.sh("holdfast --profile-file $KIT user create $APP --policy root --password-file password")

    def add_sso(self, mount, visibility="hidden"):
        """Its default role is `people`. The role `web` does not allow the command line's redirect URI."""
        provider = Provider(self.home)
        self.addCleanup(provider.server_close)
        self.addCleanup(provider.shutdown)
        request(self.cluster, "POST", f"/v1/sys/auth/{mount}", {"type": "oidc", "config": {"listing_visibility": visibility}})
        self.addCleanup(request, self.cluster, "DELETE", f"/v1/sys/auth/{mount}")
        client = {"oidc_discovery_url": provider.url, "oidc_client_id": "cli", "oidc_client_secret": "of the client"}
        request(self.cluster, "POST", f"/v1/auth/{mount}/config", client | {"default_role": "people"})
        for role, uri in [("people", "http://localhost:8250/oidc/callback"), ("web", f"{self.variables['URL']}/ui/")]:
            settings = {"user_claim": "sub", "allowed_redirect_uris": [uri], "claim_mappings": {"name": "name"}}
            request(self.cluster, "POST", f"/v1/auth/{mount}/role/{role}", settings)
        self.write("browser.py", BROWSER)
        self.variables |= {"BROWSER": f"{sys.executable} browser.py", "SSL_CERT_FILE": self.variables["CA"]}
        return provider

"""Logins while an identity provider is overloaded."""

import http.server
import json
import threading
import time

from http_support import request
from login_support import Handler, WorkstationCase
from pipeline_support import base64url


class ThrottledReviews(Handler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.server.reviews += 1
        self.respond(429, {}, **{"retry-after": 30})


class Outages(WorkstationCase):
    def test_no_token_review_is_sent_during_the_pause_that_kubernetes_asks_for(self) -> None:
        api = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), ThrottledReviews))
        api.reviews = 0
        threading.Thread(target=api.serve_forever, args=[0.02], daemon=True).start()
        self.addCleanup(api.shutdown)
        issuer = "https://kubernetes.default.svc"
        claims = {"iss": issuer, "aud": [issuer], "sub": "system:serviceaccount:shop:app", "exp": int(time.time()) + 600}
        self.write("jwt", ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims, "signature")))
        request(self.cluster, "POST", f"/v1/sys/auth/{self.app}", {"type": "kubernetes"})
        self.addCleanup(request, self.cluster, "DELETE", f"/v1/sys/auth/{self.app}")
        request(self.cluster, "POST", f"/v1/auth/{self.app}/config", {"kubernetes_host": f"http://127.0.0.1:{api.server_port}"})
        role = {"bound_service_account_names": "app", "bound_service_account_namespaces": "shop", "token_policies": "default"}
        request(self.cluster, "POST", f"/v1/auth/{self.app}/role/app", role)
        self.fails(7, "", "holdfast --profile-file $KIT login --issuer $APP.app --jwt-file jwt -o raw --timeout 2s")
        self.assertEqual(api.reviews, 1)

"""Services that issue keys, on loopback: moto's IAM, and the manual's key webhook."""

import importlib
import json
import sys
import threading
import urllib.error
import urllib.request
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from http.server import ThreadingHTTPServer
from typing import Any

from support import Json
from testkit import REPOSITORY
from testkit.server import Server

sys.path.append(str(REPOSITORY / "ops/docs/use"))
import key_webhook

SIGNING_KEY = "signs the requests"
ROTATOR_ACTIONS = ["iam:ListAccessKeys", "iam:CreateAccessKey", "iam:DeleteAccessKey"]
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Iam(Server):
    """It checks signatures and permissions. `owner` is a client that may do everything, and `rotator` is Holdfast's key."""

    kind = "moto"
    drops_root = False

    def command(self) -> list[str]:
        return [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(self.port)]

    def start(self) -> None:
        super().start()
        self.url = f"http://127.0.0.1:{self.port}"
        # A client takes longer to create than to use.
        self._clients: dict[tuple[str, ...], Any] = {}
        # botocore has no type annotations.
        self._session = importlib.import_module("botocore.session").Session()
        self._config = importlib.import_module("botocore.config").Config(proxies={})
        self.owner = self._client("iam", {"access_key_id": "AKIDTEST", "secret_access_key": "not-a-secret"})
        for user, actions in ("owner", ["iam:*"]), ("rotator", ROTATOR_ACTIONS):
            self.owner.create_user(UserName=user)
            self.allow(user, actions)
        self.rotator = self.create_key("rotator")
        self.owner = self._client("iam", self.create_key("owner"))
        require_signatures = urllib.request.Request(f"{self.url}/moto-api/reset-auth", b"0", {"content-type": "text/plain"})
        DIRECT.open(require_signatures, timeout=30).close()

    def allow(self, user: str, actions: Sequence[str]) -> None:
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]}
        self.owner.put_user_policy(UserName=user, PolicyName="keys", PolicyDocument=json.dumps(policy))

    def create_key(self, user: str) -> Json:
        key = self.owner.create_access_key(UserName=user)["AccessKey"]
        return {"access_key_id": key["AccessKeyId"], "secret_access_key": key["SecretAccessKey"]}

    def delete_key(self, user: str, key_id: str) -> None:
        self.owner.delete_access_key(UserName=user, AccessKeyId=key_id)

    def ids(self, user: str) -> set[str]:
        return {key["AccessKeyId"] for key in self.owner.list_access_keys(UserName=user)["AccessKeyMetadata"]}

    def works(self, user: str, key: Json) -> bool:
        sts = self._client("sts", key)
        try:
            return sts.get_caller_identity()["Arn"].endswith(f"/{user}")
        except sts.exceptions.ClientError:
            return False

    def _client(self, service: str, key: Json) -> Any:
        credentials = {f"aws_{name}": key[name] for name in ("access_key_id", "secret_access_key")}
        name = (service, *credentials.values())
        if name not in self._clients:
            options = {"endpoint_url": self.url, "config": self._config, **credentials}
            self._clients[name] = self._session.create_client(service, "us-east-1", **options)
        return self._clients[name]


class KeyWebhook(key_webhook.Webhook):
    def __init__(self) -> None:
        super().__init__(key_webhook.Vendor(), SIGNING_KEY.encode())
        self.url = ""

    @contextmanager
    def serving(self) -> Generator[None]:
        with ThreadingHTTPServer(("127.0.0.1", 0), key_webhook.handler(self)) as server:
            self.url = f"http://127.0.0.1:{server.server_port}"
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield
            finally:
                server.shutdown()

    def create_key(self, user: str) -> str:
        """As a person would, at the vendor."""
        with self.lock:
            return self.vendor.create_key(user, "entered")[1]

    def works(self, key: str) -> bool:
        try:
            DIRECT.open(urllib.request.Request(self.url, headers={"authorization": f"Bearer {key}"}), timeout=30).close()
        except urllib.error.HTTPError as error:
            error.close()
            return False
        return True

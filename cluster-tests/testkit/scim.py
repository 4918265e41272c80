"""Calls the SCIM endpoints as an identity provider does."""

import json
import ssl
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

USER = "urn:ietf:params:scim:schemas:core:2.0:User"
PATCH = "urn:ietf:params:scim:api:messages:2.0:PatchOp"


class ScimClient:
    """`enabled` is the JSON of `holdfast scim enable`."""

    def __init__(self, enabled: dict[str, str], ca_file: Path) -> None:
        self._url, self._tls = urlsplit(enabled["url"]), ssl.create_default_context(cafile=ca_file)
        self._headers = {"content-type": "application/scim+json; charset=utf-8", "authorization": f"Bearer {enabled['token']}"}

    def call(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """Returns the status and the JSON. Bytes are sent as they are."""
        with closing(HTTPSConnection(self._url.netloc, context=self._tls, timeout=60)) as connection:
            encoded = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, self._url.path + path, encoded, self._headers)
            response = connection.getresponse()
            text = response.read()
        return response.status, json.loads(text) if "scim+json" in response.getheader("content-type", "") else None

    def create(self, **attributes: object) -> str:
        """Returns the path of the new user."""
        status, user = self.call("POST", "/Users", {"schemas": [USER], **attributes})
        assert status == 201, user
        return f"/Users/{user['id']}"

    def patch(self, path: str, *operations: object) -> tuple[int, Any]:
        return self.call("PATCH", path, {"schemas": [PATCH], "Operations": operations})

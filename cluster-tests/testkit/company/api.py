"""The REST and Vault APIs, for what the command line cannot set up."""

import json
import ssl
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any


class Api:
    def __init__(self, url: str, ca_file: Path, token: str = "") -> None:
        self._address, self._tls = url.removeprefix("https://"), ssl.create_default_context(cafile=ca_file)
        self._headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Returns the JSON of a successful response."""
        with closing(HTTPSConnection(self._address, context=self._tls, timeout=60)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), self._headers)
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status < 300, f"{method} {path}: {response.status} {text}"
        return json.loads(text or "null")

"""A Vault API request of several steps is applied completely or not at all, whenever its client disconnects."""

import contextlib
import http.client
import json
import ssl
import time

from harness import Case, until
from http_support import request

REQUESTS = 24


class Disconnects(Case):
    def put_metadata(self, name, patience):
        """Disconnects after `patience` seconds, or with the response. Returns how long it has waited."""
        host, context = self.cluster.address(1).removeprefix("https://"), ssl.create_default_context(cafile=self.cluster.ca_file)
        body, headers = json.dumps({"max_versions": 3}), {"x-vault-token": self.cluster.root_token}
        with contextlib.closing(http.client.HTTPSConnection(host, context=context, timeout=120)) as connection:
            connection.request("PUT", f"/v1/development/metadata/{self.app}/{name}", body, headers)
            sent = time.monotonic()
            connection.sock.settimeout(patience)
            with contextlib.suppress(TimeoutError):
                self.assertEqual(connection.getresponse().status, 204)
            return time.monotonic() - sent

    def test_new_metadata_never_leaves_an_empty_version(self):
        takes = min(self.put_metadata(f"whole-{number}", 120) for number in range(3))
        for number in range(1, REQUESTS + 1):
            self.put_metadata(number, 1.5 * takes * number / REQUESTS)
        folder = f"/v1/development/metadata/{self.app}/"

        def is_complete(name):
            shown = request(self.cluster, "GET", folder + name)["data"]
            return (shown["current_version"], shown["max_versions"]) == (0, 3)

        for name in request(self.cluster, "LIST", folder)["data"]["keys"]:
            until(f"the request for {name} is complete", lambda name=name: is_complete(name))

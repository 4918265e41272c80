"""How fast secrets reach a local OpenBao. It fails if a target is missed, so it needs optimized programs and a quiet machine.

OpenBao runs in development mode, in memory and without TLS, which is the least favorable case for Holdfast.

HOLDFAST_STORES_SECRETS: how many secrets (default: 10000).
HOLDFAST_STORES_NODES: the size of the cluster (default: 1, because more nodes would take processor time from OpenBao).
"""

import json
import os
import re
import selectors
import socket
import statistics
import time
from datetime import datetime
from urllib.parse import urlsplit

from fakes.openbao import ROOT_TOKEN, openbao
from fakes.vault import VaultProxy
from fixture import StoreCase
from harness import Cluster, until

COUNT = int(os.environ.get("HOLDFAST_STORES_SECRETS", "10000"))
NODES = int(os.environ.get("HOLDFAST_STORES_NODES", "1"))
SECRETS = {f"app/s{number}": {"username": "app", "password": os.urandom(16).hex()} for number in range(COUNT)}
# As many calls as Holdfast makes to one store at a time.
CONCURRENCY = 16
CHANGES = 30
MIN_RATIO = 0.8
MAX_CHANGE_SECONDS = 1
WAIT_SECONDS = 900


def write_plainly(url):
    """The cheapest possible client: prepared requests on open connections. Returns when it began."""
    address, selector = urlsplit(url), selectors.DefaultSelector()
    head = "POST /v1/secret/data/{} HTTP/1.1\r\nHost: {}\r\nX-Vault-Token: {}\r\nContent-Length: {}\r\n\r\n{}"
    bodies = {path: json.dumps({"data": fields, "options": {"cas": 0}}) for path, fields in SECRETS.items()}
    requests = [head.format(path, address.netloc, ROOT_TOKEN, len(body), body).encode() for path, body in bodies.items()]
    began = time.time()
    for _ in range(min(CONCURRENCY, COUNT)):
        connection = socket.create_connection((address.hostname, address.port))
        connection.sendall(requests.pop())
        selector.register(connection, selectors.EVENT_READ, bytearray())
    while selector.get_map():
        for key, _ in selector.select():
            received = key.fileobj.recv(65536)
            assert received, "OpenBao closed a connection"
            key.data.extend(received)
            if key.data.endswith(b"}\n"):
                assert key.data.startswith(b"HTTP/1.1 200"), key.data
                key.data.clear()
                if requests:
                    key.fileobj.sendall(requests.pop())
                else:
                    selector.unregister(key.fileobj)
                    key.fileobj.close()
    return began


class Sync(StoreCase):
    def start_cluster(self):
        cluster = Cluster(NODES, shipped_defaults=True)
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def setUp(self):
        super().setUp()
        self.require_openbao()
        self.api.put_many(SECRETS)

    def rate(self, url, began):
        """Verifies every value. The time ends with the last write, by OpenBao's own timestamps."""
        bao, last = VaultProxy(url, ROOT_TOKEN), began
        for path, fields in SECRETS.items():
            found = bao.api("GET", f"secret/data/{path}")["data"]
            self.assertEqual(found["data"], fields)
            seconds, fraction = re.fullmatch(r"(.{19})(\.\d+)?Z", found["metadata"]["created_time"]).groups("")
            last = max(last, datetime.fromisoformat(f"{seconds}+00:00").timestamp() + float(fraction or 0))
        return COUNT / (last - began)

    def await_sync(self):
        deadline = time.monotonic() + WAIT_SECONDS
        while (status := self.api.status("apps"))["state"] != "in-sync" or status["stores"][0]["synced"] < COUNT:
            self.assertLess(time.monotonic(), deadline, status)
            time.sleep(1)

    def test_the_first_push_keeps_up_with_a_plain_client_and_a_change_arrives_within_a_second(self):
        with openbao() as url:
            plain = self.rate(url, write_plainly(url))
        url = self.stack.enter_context(openbao())
        self.api.put("stores/bao", {"token": ROOT_TOKEN})
        self.sh(f"holdfast store put bao --kind vault --endpoint {url} --credential stores/bao")
        began = time.time()
        self.api.call("PUT", "routes/apps", {"prefix": "app/", "to": "bao"})
        self.await_sync()
        rate = self.rate(url, began)
        print(f"\n{COUNT} secrets to OpenBao, {CONCURRENCY} calls at a time, from a cluster of {NODES}")
        print(f"  plain client {plain:.0f}/s, Holdfast {rate:.0f}/s: {rate / plain:.2f}   (target: {MIN_RATIO})")
        bao, times = VaultProxy(url, ROOT_TOKEN), []
        for number, path in enumerate(list(SECRETS)[:CHANGES]):
            began = time.monotonic()
            self.api.put(path, f"changed-{number}")
            while b"changed" not in bao.current(path):
                self.assertLess(time.monotonic() - began, WAIT_SECONDS)
                time.sleep(0.002)
            times.append(time.monotonic() - began)
        median, slowest = statistics.median(times) * 1000, max(times) * 1000
        print(
            f"  one change: median {median:.0f} ms, slowest of {len(times)} {slowest:.0f} ms   (target: {MAX_CHANGE_SECONDS} s)"
        )
        with self.subTest("rate"):
            self.assertGreaterEqual(rate / plain, MIN_RATIO)
        self.assertLess(max(times), MAX_CHANGE_SECONDS)

    def scan(self):
        index = self.api.call("POST", "routes/apps/check", {})["index"]
        until(
            "the scan ends",
            lambda: time.sleep(0.5) or self.api.status("apps")["stores"][0]["scanned_index"] >= index,
            WAIT_SECONDS,
        )
        return index

    def test_an_unchanged_scan_reads_no_values(self):
        remote = self.store("vault", "bao")
        self.sh("holdfast route put apps --prefix app/ --to bao")
        self.await_sync()
        # The first scan sets the owner marks.
        self.scan()
        remote.reset_counts()
        index = self.scan()
        decrypted = len(self.audit(f"--operation secret.read --subject app/ --from-seq {index}"))
        counts = remote.counts
        print(f"\nan unchanged scan of {COUNT} secrets: {counts['metadata']} metadata requests, {counts['write']} writes")
        print(f"  values read: {counts['read']} in OpenBao, {decrypted} in Holdfast   (target: 0)")
        self.assertGreaterEqual(counts["metadata"], COUNT)
        self.assertEqual((counts["read"], counts["write"], decrypted), (0, 0, 0))

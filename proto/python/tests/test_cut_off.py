"""A watch leaves a node that says that it is cut off from its cluster."""

import contextlib
import http.client
import http.server
import json
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from servers import eventually


class CutOffNode(http.server.ThreadingHTTPServer):
    """A fake node. It forwards reads to the real one, but its watches of folders miss every change."""

    def __init__(self, cluster):
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster = cluster
        self.address = f"https://127.0.0.1:{self.server_port}"
        self.is_watched = threading.Event()
        self.is_cut_off = threading.Event()
        self.is_closing = threading.Event()
        tls = cluster.config(1).with_name("tls")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tls / "client.pem", tls / "client.key")
        self.socket = context.wrap_socket(self.socket, server_side=True)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        """Makes the cache watch a folder. A watch of named paths is ended instead of being told."""
        self.rfile.read(int(self.headers["content-length"]))
        self.answer(405, b"")

    def do_GET(self):
        node = self.server
        if node.is_cut_off.is_set():
            self.answer(503, b'{"reason": "unavailable", "detail": "this node reaches no majority"}')
        elif "/watch" in self.path:
            self.watch()
        else:
            context = ssl.create_default_context(cafile=node.cluster.ca_file)
            with contextlib.closing(http.client.HTTPSConnection(node.cluster.address(1), context=context)) as real:
                real.request("GET", self.path, headers={"authorization": self.headers["authorization"]})
                response = real.getresponse()
                self.answer(response.status, response.read())

    def watch(self):
        node = self.server
        self.send_response(200)
        self.end_headers()
        node.is_watched.set()
        node.is_cut_off.wait()
        heartbeat = {"index": int(self.path.partition("after_index=")[2]), "progress": True, "cut_off": True}
        # The stream stays alive, so no timeout can move the client.
        with contextlib.suppress(OSError):
            while not node.is_closing.wait(0.05):
                self.wfile.write(json.dumps(heartbeat).encode() + b"\n")

    def answer(self, status, content):
        self.send_response(status)
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_):
        pass


@pytest.fixture
def node(cluster):
    with CutOffNode(cluster) as node:
        threading.Thread(target=node.serve_forever, args=[0.02], daemon=True).start()
        yield node
        node.is_closing.set()
        node.is_cut_off.set()
        node.shutdown()


def start_at(node, connect, **options):
    client = connect([node.address, *node.cluster.addresses], **options)
    client._api.transport.nodes.preferred = 0
    return client


def test_a_watch_continues_on_another_node_without_a_gap(node, connect, root):
    client = start_at(node, connect, cache_ttl=0)
    changes = client.watch("app/", after=root.put("app/seen", "1").index)
    with ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(lambda: change.done() or client.close())
        change = pool.submit(next, changes)
        assert node.is_watched.wait(30)
        root.put("app/missed", "1")
        node.is_cut_off.set()
        assert change.result(30).path == "app/missed"
        changes.close()


def test_the_cache_gets_the_change_that_its_node_has_missed(node, connect, root):
    client = start_at(node, connect, cache_ttl=3600)
    root.put("key", "1")
    client.get("key")
    assert node.is_watched.wait(30)
    root.put("key", "2")
    assert client.get("key").reveal() == "1"
    node.is_cut_off.set()
    eventually(lambda: client.get("key").reveal() == "2")

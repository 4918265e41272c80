"""What the tests of single commands share: a cluster, an environment for each test, table parsers and a mock server."""

import http.server
import json
import re
import threading

from harness import Case, shared_cluster


def parse_table(text):
    """The rows of the first table in the text, each as a dictionary by column title."""
    header, *lines = text.split("\n\n")[0].splitlines()
    titles = list(re.finditer(r"\S+( \S+)*", header))
    ends = [title.start() for title in titles[1:]] + [None]
    return [{title[0]: line[title.start() : end].strip() for title, end in zip(titles, ends, strict=True)} for line in lines]


def parse_facts(text):
    """The first block of names and values in the text."""
    return dict(re.split(r" {2,}", line, maxsplit=1) for line in text.split("\n\n")[0].splitlines())


class CommandCase(Case):
    """Each test works in a new environment, named `self.app`."""

    def start_cluster(self):
        # These tests add rules, sinks and environments, which the tests on the shared cluster must not see.
        return shared_cluster("commands")

    def setUp(self):
        super().setUp()
        self.sh("holdfast env create $APP")
        self.variables["HOLDFAST_ENV"] = self.app

    def put(self, path, value, flags=""):
        is_text = isinstance(value, str)
        self.sh(f"holdfast put {path} - {flags} {'' if is_text else '--json'}", value if is_text else json.dumps(value))

    def columns(self, line, *titles, **variables):
        """These columns of the table that the command prints, as one tuple for each row."""
        return [tuple(row[title] for title in titles) for row in parse_table(self.sh(line, **variables))]

    def assert_includes(self, found, expected):
        self.assertEqual({name: found.get(name) for name in expected}, expected)

    def serve(self, answer):
        """Starts a server on loopback and returns its URL. `answer(method, path, body)` returns a status and a document."""
        lock = threading.Lock()

        class Handler(http.server.BaseHTTPRequestHandler):
            def respond(self):
                body = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "null")
                with lock:
                    status, document = answer(self.command, self.path, body)
                data = json.dumps(document).encode()
                self.send_response(status)
                self.send_header("content-type", "application/json")
                self.send_header("content-length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            do_GET = do_POST = do_PATCH = respond

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

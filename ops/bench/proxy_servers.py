"""The upstream server of proxy.py, and the two proxies in front of it."""

import http.server
import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from pathlib import Path

from proxy_client import BLOCK, MIB, STALL_SECONDS, Route
from testkit import TIED, Cluster, free_ports, until
from testkit.company.certificates import Certificates
from testkit.processes import program

KEY = f"dummy-{os.urandom(16).hex()}"
NGINX = """
daemon off; master_process off; pid nginx.pid;
events {{ worker_connections 4096; }}
http {{
    access_log off; keepalive_requests 100000000; client_max_body_size 0;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    client_body_timeout 5m; send_timeout 5m; proxy_read_timeout 5m; proxy_send_timeout 5m; keepalive_timeout 1h;
    server {{
        listen {address} ssl backlog=4096; ssl_protocols TLSv1.3;
        ssl_certificate tls/server.pem; ssl_certificate_key tls/server.pem.key;
        if ($http_authorization != "Bearer {key}") {{ return 401; }}
        location / {{ default_type application/json; return 200 '{{"text": "{text}"}}'; }}
        location /bulk/ {{
            proxy_pass http://127.0.0.1:{bulk_port}; proxy_http_version 1.1;
            proxy_buffering off; proxy_request_buffering off;
            proxy_buffer_size 64k; proxy_buffers 4 64k; client_body_buffer_size 64k;
        }}
    }}
}}
"""
# The program that both proxies run. It saves its variables, and ends with its standard input.
SAVE_VARIABLES = (
    "import json, os, sys; json.dump(dict(os.environ), open('new', 'w')); os.rename('new', 'variables'); sys.stdin.read()"
)


class BulkServer(http.server.ThreadingHTTPServer):
    request_queue_size = 128


class BulkHandler(http.server.BaseHTTPRequestHandler):
    """Sends or receives as many MiB as the path's last segment says, without storing them."""

    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_GET(self) -> None:
        mib = int(self.path.rpartition("/")[2])
        self._send_head(200, mib * MIB)
        for _ in range(mib):
            self.wfile.write(BLOCK)

    def do_PUT(self) -> None:
        time.sleep(STALL_SECONDS)
        is_intact = all(self.rfile.read(MIB) == BLOCK for _ in range(int(self.path.rpartition("/")[2])))
        self._send_head(200 if is_intact else 400, 0)

    def _send_head(self, status: int, size: int) -> None:
        self.send_response(status)
        self.send_header("content-type", "text/plain")
        self.send_header("content-length", str(size))
        self.end_headers()


@contextmanager
def upstream(folder: Path) -> Generator[Route]:
    """nginx answers small calls with 1 KB of JSON. Its P-256 key makes handshakes cheap: varlock needs one for each call."""
    folder.mkdir()
    certificates = Certificates(folder / "tls")
    port = free_ports(1)[0]
    address = f"127.0.0.1:{port}"
    with BulkServer(("127.0.0.1", 0), BulkHandler) as bulk:
        threading.Thread(target=bulk.serve_forever, daemon=True).start()
        config = NGINX.format(address=address, key=KEY, text=BLOCK[:1000].decode(), bulk_port=bulk.server_port)
        (folder / "nginx.conf").write_text(config)
        nginx = program("nginx") or sys.exit("nginx is not installed. Run cluster-tests/testkit/install.sh.")
        with subprocess.Popen([*TIED, nginx, "-e", "stderr", "-p", folder, "-c", "nginx.conf"]) as process:
            try:
                until("nginx listens", lambda: _is_running(process) and _listens(port))
                yield Route("direct", address, str(certificates.ca_file), KEY)
            finally:
                process.kill()
                bulk.shutdown()


@contextmanager
def holdfast(folder: Path, direct: Route, cluster: Cluster) -> Generator[tuple[Route, int]]:
    """Returns the route through `holdfast run`, and its process id. The caller's token can only use the proxy."""
    folder.mkdir()
    cluster.variables["HOLDFAST_ENV"] = "development"
    cluster.run("put", "bench/key", "-", stdin=KEY)
    target = ["--url", f"https://{direct.address}", "--upstream-ca", direct.ca_file, "--allow", "GET,PUT /*"]
    cluster.run("proxy", "put", "bench", "--secret", "bench/key", "--variable", "API_KEY", *target)
    cluster.run("policy", "put", "bench", "--allow", "development:proxy/bench:use")
    cluster.run("token", "create", "bench", "--policy", "bench", "--ttl", "12h", "--out", folder / "token")
    variables = cluster.variables | {"HOLDFAST_TOKEN_FILE": str(folder / "token")}
    with _proxy("Holdfast", folder, direct, ["holdfast", "run", "--proxy", "bench"], variables) as started:
        yield started


@contextmanager
def varlock(folder: Path, direct: Route, tool: Path) -> Generator[Route]:
    """It has one static key and one rule, asks for no approval, and may reach no other host."""
    folder.mkdir()
    (folder / ".env.schema").write_text(
        f'# @proxyConfig={{egress="strict"}}\n# ---\n# @proxy(domain="127.0.0.1") @placeholder=placeholder-key\nAPI_KEY={KEY}\n'
    )
    variables = {
        "PATH": os.environ["PATH"],
        "DO_NOT_TRACK": "1",
        "VARLOCK_TELEMETRY_DISABLED": "1",
        "NODE_ENV": "production",
        "NODE_EXTRA_CA_CERTS": direct.ca_file,
    }
    with _proxy("varlock", folder, direct, [str(tool / "node_modules/.bin/varlock"), "proxy", "run"], variables) as (route, _):
        yield route


@contextmanager
def _proxy(
    name: str, folder: Path, direct: Route, command: Sequence[str], variables: dict[str, str]
) -> Generator[tuple[Route, int]]:
    arguments = [*TIED, *command, "--", sys.executable, "-c", SAVE_VARIABLES]
    with subprocess.Popen(arguments, cwd=folder, env=variables | {"HOME": str(folder)}, stdin=subprocess.PIPE) as process:
        until(f"{name} starts its program", lambda: _is_running(process) and (folder / "variables").exists())
        saved = json.loads((folder / "variables").read_text())
        assert saved["API_KEY"] != KEY, f"{name} passed on the key instead of a placeholder"
        yield Route(name, direct.address, saved["NODE_EXTRA_CA_CERTS"], saved["API_KEY"], saved["HTTPS_PROXY"]), process.pid


def _is_running(process: subprocess.Popen[bytes]) -> bool:
    assert process.poll() is None, f"{process.args!r} has exited"
    return True


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0

"""The distribution's HAProxy, as the cluster's only address."""

from ..cluster import Cluster
from ..processes import program
from ..server import Server
from .certificates import Certificates

# HAProxy finds the key beside the certificate. HTTP/2 to the nodes carries gRPC too.
CONFIG = """\
global
    maxconn 200
    nbthread 1
defaults
    mode http
    timeout connect 10s
    timeout check 10s
    timeout client 1h
    timeout server 1h
    option forwardfor
    option redispatch 1
listen holdfast
    bind 127.0.0.1:{port} ssl crt {certificate} alpn h2,http/1.1
    balance roundrobin
    option allbackups
    option httpchk GET /health/ready
    default-server ssl ca-file {node_ca} alpn h2 check check-alpn http/1.1 inter 2s fastinter 500ms downinter 200ms
"""


class Balancer(Server):
    """Terminates TLS with the company's certificate, and sends each request to the next node that is ready, or else to any."""

    kind = "haproxy"
    needs = ("haproxy",)
    drops_root = False
    follows_fake_clock = True

    def __init__(self, certificates: Certificates) -> None:
        super().__init__()
        self.certificates, self.url = certificates, f"https://localhost:{self.port}"

    def serve(self, cluster: Cluster) -> None:
        """Starts, or starts again, in front of these nodes."""
        config = CONFIG.format(port=self.port, certificate=self.certificates.certificate, node_ca=cluster.ca_file)
        servers = [f"    server node{node} {cluster.address(node)}\n" for node in cluster.ids]
        servers += [f"    server node{node}-unready {cluster.address(node)} backup no-check\n" for node in cluster.ids]
        (self.home / "haproxy.cfg").write_text(config + "".join(servers))
        self.crash()
        self.start()

    def command(self) -> list[str]:
        return [str(program("haproxy")), "-db", "-f", "haproxy.cfg"]

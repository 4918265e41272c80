"""A real kube-apiserver with etcd, on loopback. It has no kubelet and no controllers."""

import json
import os
import subprocess
from typing import Any

from .server import Server

TOKEN = "admin-of-the-test"


class Etcd(Server):
    kind = "etcd"

    def command(self) -> list[str]:
        url = f"http://127.0.0.1:{self.port}"
        return ["etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}", "--listen-peer-urls=http://127.0.0.1:0"]

    def as_nobody(self, command: list[str]) -> list[str]:
        return command

    def answers(self) -> bool:
        return "ready to serve client requests" in (self.home / "log").read_text()


class ApiServer(Server):
    kind = "kube-apiserver"

    def __init__(self, etcd: Etcd) -> None:
        super().__init__()
        self.etcd = etcd
        # Nothing is inherited that could point kubectl or Helm at another cluster.
        self.variables = {"PATH": os.environ["PATH"], "HOME": str(self.home), "KUBECONFIG": str(self.home / "kubeconfig")}
        self.sh(f"""
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName=IP:127.0.0.1 -keyout key -out ca.crt
            echo {TOKEN},admin,1,system:masters > tokens
            kubectl config set-cluster test --server https://127.0.0.1:{self.port} --certificate-authority ca.crt
            kubectl config set-credentials test --token {TOKEN}
            kubectl config set-context test --cluster test --user test
            kubectl config use-context test""")

    def command(self) -> list[str]:
        return f"""kube-apiserver --etcd-servers=http://127.0.0.1:{self.etcd.port} --bind-address=127.0.0.1
            --secure-port={self.port} --feature-gates=PodTopologyLabelsAdmission=true
            --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --tls-cert-file=ca.crt --tls-private-key-file=key
            --token-auth-file=tokens --authorization-mode=RBAC --service-cluster-ip-range=10.0.0.0/24
            --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=key
            --service-account-signing-key-file=key""".split()

    def as_nobody(self, command: list[str]) -> list[str]:
        return command

    def answers(self) -> bool:
        return self.sh("kubectl get --raw /readyz || true") == "ok"

    def sh(self, script: str, stdin: str = "") -> str:
        done = subprocess.run(
            ["bash", "-ec", script], cwd=self.home, env=self.variables, input=stdin, capture_output=True, text=True
        )
        if done.returncode != 0:
            raise RuntimeError(f"{script}\n{done.stderr}")
        return done.stdout

    def get(self, kinds: str) -> dict[str, Any]:
        """The objects in the current namespace, by name."""
        return {item["metadata"]["name"]: item for item in json.loads(self.sh(f"kubectl get {kinds} -o json"))["items"]}

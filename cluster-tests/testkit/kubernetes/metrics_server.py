"""A stand-in for the metrics server, which neither Debian nor conda-forge has. It reports the CPU use that the kubelets measure.

control-plane.sh runs it. It registers itself with the API server, and serves until it is killed.
"""

import json
import ssl
import subprocess
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, urlsplit

GROUP_VERSION = "metrics.k8s.io/v1beta1"
PORT = 4443
REGISTRATION = f"""
apiVersion: v1
kind: Service
metadata: {{name: metrics-server, namespace: kube-system}}
spec: {{type: ExternalName, externalName: localhost}}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {{name: v1beta1.metrics.k8s.io}}
spec:
  group: metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true
  service: {{name: metrics-server, namespace: kube-system, port: {PORT}}}
"""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        match url.path.removeprefix(f"/apis/{GROUP_VERSION}").split("/"):
            case [""]:
                pods = {"name": "pods", "namespaced": True, "kind": "PodMetrics", "verbs": ["list"]}
                self._answer({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": GROUP_VERSION, "resources": [pods]})
            case ["", "namespaces", namespace, "pods"]:
                selector = parse_qs(url.query).get("labelSelector", [""])[0]
                self._answer({"kind": "PodMetricsList", "apiVersion": GROUP_VERSION, "items": pod_metrics(namespace, selector)})
            case _:
                self.send_error(404)

    def _answer(self, document: dict[str, Any]) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())


def pod_metrics(namespace: str, selector: str) -> list[dict[str, Any]]:
    pods = kubectl_get("pods", f"--namespace={namespace}", f"--selector={selector}", "--output=json")["items"]
    by_uid = {pod["metadata"]["uid"]: pod["metadata"] for pod in pods}
    items: list[dict[str, Any]] = []
    for machine in {pod["spec"]["nodeName"] for pod in pods if "nodeName" in pod["spec"]}:
        for pod in kubectl_get("--raw", f"/api/v1/nodes/{machine}/proxy/stats/summary?only_cpu_and_memory=true")["pods"]:
            measured = [one for one in pod["containers"] or () if "usageNanoCores" in one.get("cpu", {})]
            if measured and (metadata := by_uid.get(pod["podRef"]["uid"])):
                usages = [{"name": one["name"], "usage": {"cpu": f"{one['cpu']['usageNanoCores']}n"}} for one in measured]
                kept = {key: metadata[key] for key in ("name", "namespace", "labels")}
                items.append({"metadata": kept, "timestamp": measured[0]["cpu"]["time"], "window": "15s", "containers": usages})
    return items


def kubectl_get(*arguments: str) -> Any:
    return json.loads(subprocess.check_output(["kubectl", "get", *arguments]))


if __name__ == "__main__":
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("api.crt", "api.key")
    server = ThreadingHTTPServer(("127.0.0.1", PORT), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    subprocess.run(["kubectl", "apply", "-f", "-"], input=REGISTRATION, text=True, check=True)
    server.serve_forever()

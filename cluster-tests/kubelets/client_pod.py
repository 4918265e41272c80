"""An application's pod, which uses the command line of the image."""

import json
import shlex

from release import Release
from testkit.kubernetes import REPOSITORY_NAME, VERSION


def start_client(release: Release, service: str, script: str) -> None:
    """The pod `client` runs this script with a token for production:app/*, and reaches the cluster through that Service."""
    container = {
        "name": "client",
        "image": f"{REPOSITORY_NAME}:{VERSION}",
        "command": ["bash", "-c", script.replace("$", "$$")],
        "env": [
            {"name": "HOLDFAST_ADDR", "value": f"https://{service}.holdfast.svc:7100"},
            {"name": "HOLDFAST_CA_FILE", "value": "/client/ca.crt"},
            {"name": "HOLDFAST_TOKEN_FILE", "value": "/client/token"},
            {"name": "HOLDFAST_ENV", "value": "production"},
        ],
        "volumeMounts": [{"name": "client", "mountPath": "/client"}],
    }
    spec = {
        "containers": [container],
        "volumes": [{"name": "client", "secret": {"secretName": "client", "defaultMode": 0o440}}],
        "securityContext": {"fsGroup": 10001},
        "terminationGracePeriodSeconds": 1,
    }
    pod = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec})
    release.sh(f"""holdfast policy put app --allow 'production:app/*:read,create,update'
        holdfast token create app --policy app --orphan --out token
        kubectl -n holdfast create secret generic client --from-file=token --from-file=ca.crt
        echo {shlex.quote(pod)} | kubectl -n holdfast create -f -
        kubectl -n holdfast wait --for condition=Ready pod/client --timeout 5m""")

"""Runs the commands of a pod as local processes. Volumes become folders, and mount paths are rewritten."""

import base64
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

from .api_server import ApiServer
from .processes import BIN, TIED, free_ports

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


class LocalPod:
    def __init__(self, api: ApiServer, namespace: str, name: str, spec: dict[str, Any]) -> None:
        self.api, self.name, self.spec, self.home = api, name, spec, api.home / namespace / name
        self.log = self.home / "log"
        self.labels: dict[str, str] = {}
        (self.home / "data").mkdir(parents=True, exist_ok=True)
        objects = api.get("secrets,configmaps")
        for volume in spec["volumes"]:
            shutil.rmtree(self.home / volume["name"], ignore_errors=True)
            (self.home / volume["name"]).mkdir()
            for source in volume.get("projected", {}).get("sources", [volume]):
                if reference := source.get("secret") or source.get("configMap"):
                    self._project(self.home / volume["name"], reference, objects)
        if spec.get("automountServiceAccountToken", True):
            api.sh(f"""mkdir -p {self.home}/account; cp ca.crt {self.home}/account; cd {self.home}/account
                echo {namespace} > namespace; kubectl create token {spec["serviceAccountName"]} > token""")

    def initialize(self) -> None:
        for container in self.spec["initContainers"]:
            self.finish(self._start(container, [], {}))

    def start(self, *command: str, **variables: str) -> subprocess.Popen[bytes]:
        """Starts the first container, or this command in it."""
        return self._start(self.spec["containers"][0], list(command), variables)

    def finish(self, process: subprocess.Popen[bytes]) -> str:
        if process.wait(300) != 0:
            raise RuntimeError(self.log.read_text())
        return self.log.read_text()

    def _start(self, container: dict[str, Any], command: list[str], variables: dict[str, str]) -> subprocess.Popen[bytes]:
        mounts = {ACCOUNT: "account", **{mount["mountPath"]: mount["name"] for mount in container["volumeMounts"]}}

        def local(text: str) -> str:
            text = re.sub(rf"(?<![\w/])({'|'.join(mounts)})\b", lambda path: str(self.home / mounts[path[0]]), text)
            return text.replace("$(POD_NAME)", self.name)

        environment = {
            **{one["name"]: self._field(one) if "valueFrom" in one else local(one.get("value", "")) for one in container["env"]},
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "KUBERNETES_SERVICE_HOST": "127.0.0.1",
            "KUBERNETES_SERVICE_PORT": str(self.api.port),
            "HOLDFAST_LISTEN_HEALTH": f"127.0.0.1:{free_ports(1)[0]}",
            "HOLDFAST_TIMEOUT": "60s",
            **variables,
        }
        command = command or [*container.get("command", ["holdfastd"]), *container.get("args", [])]
        with self.log.open("wb") as log:
            return subprocess.Popen(
                [*TIED, *map(local, command)], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def _field(self, variable: dict[str, Any]) -> str:
        """The downward API: a label, which may be missing, or the pod's name."""
        label = re.fullmatch(r"metadata\.labels\['(.+)'\]", variable["valueFrom"]["fieldRef"]["fieldPath"])
        return self.labels.get(label[1], "") if label else self.name

    @staticmethod
    def _project(folder: Path, reference: dict[str, Any], objects: dict[str, Any]) -> None:
        name, is_optional = reference.get("name") or reference["secretName"], reference.get("optional")
        if is_optional and name not in objects:
            return
        data = objects[name]["data"]
        for item in reference.get("items", [{"key": key, "path": key} for key in data]):
            if item["key"] in data or not is_optional:
                path, text = folder / item["path"], data[item["key"]]
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(base64.b64decode(text) if objects[name]["kind"] == "Secret" else text.encode())
                path.chmod(0o440)

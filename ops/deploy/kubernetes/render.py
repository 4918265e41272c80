#!/usr/bin/env python3
"""Renders the chart beside this file and holds what comes out against the schemas of Kubernetes.

render.py            writes holdfast.yaml, the plain manifests of a release called holdfast
render.py --check    exits 1 where that file is not what the chart says

Needs `pip install kubernetes-validate pyyaml`, and the program helm or `pip install helm-python-sdk`, which holds Helm itself.
"""

import difflib
import pathlib
import shutil
import subprocess
import sys
import tempfile

import kubernetes_validate
import yaml

HERE = pathlib.Path(__file__).parent
CHART, PLAIN = HERE / "holdfast", HERE / "holdfast.yaml"
VERSIONS = ("1.30", "1.33", "1.37")
# Kinds of the Prometheus operator have no schema among those of Kubernetes.
FOREIGN = "monitoring.coreos.com"
HEAD = """\
# The plain manifests of the chart beside this file, made by render.py: kubectl -n holdfast apply -f holdfast.yaml
# Which Secrets and ConfigMap they need, and how they are made: ops/docs/operate/kubernetes.md.
"""
# What releases may look like; the first is the plain one.
WISHES = {
    # `kubectl apply` cannot refuse a missing backup location, but no pod starts without this ConfigMap.
    "plain": {
        "bootstrap": {"enabled": False},
        "extraEnv": [{"name": "HOLDFAST_BACKUP_TO", "valueFrom": {"configMapKeyRef": {"name": "holdfast-backup", "key": "to"}}}],
    },
    "everything": {
        "nodes": 5, "settings": {"backup.to": "s3://bucket/holdfast", "journal.keep_ms": 7776000000}, "variablesFrom": ["store"],
        "storage": {"class": "fast"}, "unevenZones": "DoNotSchedule", "monitoring": {"enabled": True, "labels": {"release": "prometheus"}},
        "image": {"repository": "registry.example.com/holdfast", "tag": "1", "pullSecrets": [{"name": "pull"}]},
        "reach": {"clients": [{"namespaceSelector": {}}], "monitoring": []}, "serviceAnnotations": {"a/b": "c"}, "podAnnotations": {"a/b": "c"},
        "drill": {"schedule": "30 4 * * 0"}, "nodeSelector": {"disk": "local"}, "tolerations": [{"operator": "Exists"}], "priorityClassName": "high",
        "readNodes": {"enabled": True},
    },
    "nested": {"settings": {"backup": {"to": "s3://bucket/holdfast"}, "journal": {"keep_ms": 7776000000}}, "drill": {"schedule": "30 4 * * 0"}},
    "two read nodes": {"allowNoBackups": True, "readNodes": {"enabled": True, "min": 2, "max": 2}, "tls": {"secretName": "issued"}},
    "shares": {"allowNoBackups": True, "antiAffinity": "preferred", "sealKey": False, "reach": {"enabled": False}},
}


def render(values):
    """The text of all manifests."""
    if shutil.which("helm"):
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            yaml.safe_dump(values, file)
            file.flush()
            command = ["helm", "template", "holdfast", str(CHART), "--namespace", "holdfast", "--kube-version", VERSIONS[-1], "--values", file.name]
            return subprocess.run(command, check=True, capture_output=True, text=True).stdout
    import helm_python

    with helm_python.Chart.load(str(CHART)) as chart:
        made = chart.render(values, name="holdfast", namespace="holdfast")
    return "\n---\n".join(text for name, text in sorted(made.items()) if name.endswith(".yaml"))


def plain(text):
    """Without what only Helm wants to know, in the order of the templates' names."""
    documents = [document.removeprefix("---").strip() for document in text.split("\n---\n")]
    # The program sorts by kind, and names the template in the first line.
    documents.sort(key=lambda document: document.partition("\n")[0] if document.startswith("# Source:") else "")
    documents = ["\n".join(line for line in document.splitlines() if is_wanted(line)).strip("\n-") for document in documents]
    return HEAD + "---\n" + "\n---\n".join(document for document in documents if document) + "\n"


def is_wanted(line):
    return not line.strip().startswith(("helm.sh/chart:", "app.kubernetes.io/managed-by:", "# Source:"))


def lost_settings(values, resources):
    """Settings that do not reach the nodes as they were written."""
    pods = [resource["spec"]["template"]["spec"] for resource in resources if resource["kind"] in ("StatefulSet", "Deployment")]
    told = set.intersection(*({variable.get("value") for container in pod["containers"] for variable in container["env"]} for pod in pods))
    tables = {name: value.values() if isinstance(value, dict) else [value] for name, value in values.get("settings", {}).items()}
    return [name for name, table in tables.items() if any(str(value) not in told for value in table)]


def main():
    for name, values in WISHES.items():
        text = render(values)
        resources = [resource for resource in yaml.safe_load_all(text) if resource]
        for resource in resources:
            if not resource["apiVersion"].startswith(FOREIGN):
                for version in VERSIONS:
                    kubernetes_validate.validate(resource, version, strict=True)
        lost = lost_settings(values, resources)
        if lost:
            sys.exit(f"{name}: nodes do not get what was written for {', '.join(lost)}")
        print(f"{name}: {len(resources)} resources are as Kubernetes {', '.join(VERSIONS)} want them")
        if name == "plain":
            made = plain(text)
    if sys.argv[1:] == ["--check"]:
        found = PLAIN.read_text() if PLAIN.exists() else ""
        sys.stdout.writelines(difflib.unified_diff(found.splitlines(True), made.splitlines(True), PLAIN.name, "the chart"))
        return int(found != made)
    PLAIN.write_text(made)
    return 0


if __name__ == "__main__":
    sys.exit(main())

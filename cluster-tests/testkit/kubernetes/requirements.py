"""Whether this host can run kubelets."""

import os
import subprocess
from pathlib import Path

from ..processes import program

DEBIAN_PACKAGES = {
    "buildah": "buildah",
    "catatonit": "catatonit",
    "conntrack": "conntrack",
    "containerd": "containerd",
    "ip": "iproute2",
    "jq": "jq",
    "mmdebstrap": "mmdebstrap",
    "podman": "podman",
    "runc": "runc",
    "xtables-legacy-multi": "iptables",
    "/usr/lib/cni/ptp": "containernetworking-plugins",
}
CONDA_PROGRAMS = ("coredns", "etcd", "helm", "kube-apiserver", "kubectl", "kubelet")


def missing_requirement() -> str | None:
    """What this host lacks, as the end of a sentence that starts with "it needs"."""
    if os.getuid() != 0:
        return "root"
    if not Path("/sys/fs/cgroup/memory").is_dir():
        return "cgroup v1"
    if subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "true"], capture_output=True).returncode:
        return "the permission to create namespaces"
    if packages := [package for name, package in DEBIAN_PACKAGES.items() if not program(name)]:
        return f"`apt-get install --no-install-recommends {' '.join(packages)}`"
    if programs := [name for name in CONDA_PROGRAMS if not program(name)]:
        return f"{', '.join(programs)} in PATH, from `cluster-tests/testkit/install.sh kubelet` and `helm`"
    return None

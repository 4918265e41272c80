"""Builds image archives, and keeps them in target/kubernetes. Only this uses the host's network, for apt and cargo."""

import hashlib
import os
import re
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path

from ..guide import Guide
from ..processes import BIN, REPOSITORY, TARGET, program

CACHE = TARGET / "kubernetes"
DEPLOY = REPOSITORY / "ops/deploy"
# As in the manual. No such registry exists: the machines import the archive.
REPOSITORY_NAME = "registry.example.com/holdfast"
VERSION: str = re.findall(r"(?m)^appVersion: (.+)$", (DEPLOY / "kubernetes/holdfast/Chart.yaml").read_text())[0]
BUILDAH = """set -euo pipefail
buildah() { command buildah --root "$SCRATCH/root" --runroot "$SCRATCH/run" --storage-driver vfs "$@"; }
"""
PAUSE = """box=$(buildah from scratch)
buildah add "$box" "$CATATONIT" /pause
buildah config --entrypoint '["/pause", "-P"]' "$box"
buildah commit "$box" "docker-archive:$ARCHIVE:localhost/pause:1"
"""
# The format `oci` would drop HEALTHCHECK. Without --ulimit, buildah raises limits, which needs CAP_SYS_RESOURCE.
DOCKER = """box=$(buildah from scratch)
buildah add "$box" "$DEBIAN" /
buildah commit "$box" debian:13-slim
docker() {
    case $1 in
        build) buildah build --pull-never --isolation chroot --format docker \
            --ulimit nofile=1024:1024 --ulimit nproc=4096:4096 "${@:2}" ;;
        push) buildah push "$2" "docker-archive:$ARCHIVE:$2" ;;
        *) return 2 ;;
    esac
}
"""


def build_image(programs: Path = BIN, tag: str = VERSION) -> Path:
    """Runs the manual's commands, with buildah for Docker, and a minimal Debian for the base image."""
    examples = {"ops/package.sh": 'ops/package.sh "$SCRATCH/package"', "target/package": '"$SCRATCH/package"'}
    guide = Guide("operate/kubernetes.md", examples | {f"{REPOSITORY_NAME}:{VERSION}": f"{REPOSITORY_NAME}:{tag}"})
    script = BUILDAH + DOCKER + guide.script("Build the image")
    sources = [programs / "holdfast", programs / "holdfastd", DEPLOY / "container/Containerfile", REPOSITORY / "ops/package.sh"]
    digest = hashlib.sha256(script.encode())
    for source in [*sources, *sorted((DEPLOY / "debian").iterdir())]:
        digest.update(source.read_bytes())
    name = f"holdfast-{tag}-{digest.hexdigest()[:12]}.tar"
    for earlier in CACHE.glob(f"holdfast-{tag}-*.tar"):
        if earlier.name != name:
            earlier.unlink()
    debian = _build_once("debian-13.tar", 'mmdebstrap --variant=minbase trixie "$ARCHIVE"', {})
    return _build_once(name, script, {"DEBIAN": str(debian), "HOLDFAST_BIN": str(programs)})


def build_pause_image() -> Path:
    """The container that holds a pod's namespaces: one static program."""
    return _build_once("pause.tar", BUILDAH + PAUSE, {"CATATONIT": str(program("catatonit"))})


def _build_once(name: str, script: str, variables: Mapping[str, str]) -> Path:
    """The script writes the file ARCHIVE, and may use the folder SCRATCH."""
    CACHE.mkdir(parents=True, exist_ok=True)
    if not (CACHE / name).exists():
        with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
            archive = Path(scratch, name)
            environment = {**os.environ, **variables, "SCRATCH": scratch, "ARCHIVE": str(archive)}
            # Mounts of an interrupted build end with its namespace.
            command = ["unshare", "--mount", "bash", "-c", script]
            done = subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True)
            assert done.returncode == 0, f"could not build {name}:\n{done.stdout}{done.stderr}"
            archive.rename(CACHE / name)
    return CACHE / name

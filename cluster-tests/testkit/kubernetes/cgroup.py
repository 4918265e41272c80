"""A cgroup (v1) in every hierarchy. It is a child of this process's own, so that the limits of that one still apply."""

import os
from pathlib import Path

from ..processes import until

PREFIX = "holdfast-test"


class Cgroup:
    def __init__(self, name: str) -> None:
        self._folders = [parent / f"{PREFIX}-{os.getpid()}-{name}" for parent in _own_cgroups()]
        for folder in self._folders:
            _remove_abandoned(folder.parent)
            folder.mkdir()
            # A new cpuset is empty, and accepts no process.
            for file in ("cpuset.cpus", "cpuset.mems"):
                if (folder / file).exists():
                    (folder / file).write_text((folder.parent / file).read_text())

    def command(self) -> list[str]:
        """Before a command: it runs in this cgroup."""
        joins = "".join(f"echo $$ > '{folder}/cgroup.procs'; " for folder in self._folders)
        return ["sh", "-ec", f'{joins}exec "$@"', "sh"]

    def remove(self) -> None:
        """Waits until its processes have exited."""
        until(f"{self._folders[0].name} is empty", lambda: all([_remove(folder) for folder in self._folders]))


def _own_cgroups() -> list[Path]:
    entries = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    folders = [Path("/sys/fs/cgroup", name.removeprefix("name=") or "unified", path[1:]) for _, name, path in entries]
    return [folder for folder in folders if folder.is_dir()]


def _remove_abandoned(parent: Path) -> None:
    """A killed test leaves its empty cgroups behind."""
    for folder in parent.glob(f"{PREFIX}-*"):
        if not Path("/proc", folder.name.split("-")[2]).exists():
            _remove(folder)


def _remove(folder: Path) -> bool:
    try:
        for child, _, _ in os.walk(folder, topdown=False):
            os.rmdir(child)
    except OSError:
        return False
    return True

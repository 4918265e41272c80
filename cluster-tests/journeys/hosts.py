"""What an operator does on an installed machine, for the tests of added and restored nodes."""

import hashlib
import json
import shutil
import tomllib  # pyright: ignore[reportMissingTypeStubs]
from pathlib import Path
from typing import Any

from testkit import Guide, Machine, is_answered, until


class Host(Machine):
    """Its service has no flags, so `holdfast.toml` has all its settings."""

    def __init__(self, home: Path):
        super().__init__(home, overrides=())
        self.config = self.settings / "holdfast.toml"
        self.variables.update(HOLDFAST_ENV="production", HOLDFAST_YES="1")

    def json(self, command: str) -> Any:
        done = self.attempt(f"{command} -o json")
        assert is_answered(done), f"{command}\n{done.stdout}\n{done.stderr}"
        return json.loads(done.stdout)

    def use_kit(self, kit: str):
        self.variables["HOLDFAST_CONFIG"] = f"{kit}/client.toml"

    def generate_root_token(self):
        guide = Guide("operate/cluster.md", {"./root-token": "kit/root-token"})
        self.use_kit("kit")
        self.sh(guide.script("Revoke or regenerate the root token"))

    def put(self, path: str, value: str):
        self.sh(f"printf {value} | holdfast put {path} -")

    def get(self, path: str) -> str:
        return self.sh(f"holdfast get {path} -o raw")

    def read_settings(self) -> dict[str, Any]:
        tables = tomllib.loads(self.config.read_text())
        return {f"{table}.{key}": value for table, values in tables.items() for key, value in values.items()}

    def edit_settings(self, changes: dict[str, Any]):
        """They apply at the next start."""
        tables: dict[str, str] = {}
        for name, value in (self.read_settings() | changes).items():
            table, key = name.split(".")
            tables[table] = tables.get(table, f"[{table}]\n") + f"{key} = {json.dumps(value, default=str)}\n"
        self.config.write_text("\n".join(tables.values()))

    def restart(self):
        self.sh("sh restart; holdfast env list")

    def indicators(self, name: str, flags: str = "") -> list[Any]:
        """That health indicator, from each node that has it."""
        nodes = json.loads(self.sh(f"holdfast cluster health {flags} -o json || true"))["nodes"]
        assert all(node.get("indicators") for node in nodes), nodes
        return [one for node in nodes for one in node["indicators"] if one["name"] == name]

    def wait_fenced(self):
        until("the node is fenced", lambda: "is fenced" in self.sh("holdfast env list --timeout 1s 2>&1 || true"), pause=0.2)

    def lose(self):
        """Stops the node, and deletes every folder."""
        self.stop()
        for folder in filter(lambda path: path.is_dir(), list(self.home.iterdir())):
            shutil.rmtree(folder)
        self.sh("rm -f started-*")
        self.variables.pop("HOLDFAST_CONFIG", None)


def files(folder: Path) -> dict[Path, str]:
    """The digest of each file. pytest would take many minutes to show how large contents differ."""
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in folder.rglob("*") if path.is_file()}

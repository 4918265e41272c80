"""The folders and variables that the build and all tests share."""

import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
# Logs, prices and the list of failures.
OUTPUT = TARGET / "test"
NEXTEST = str(TARGET / "tools/python-tools/bin/cargo-nextest")
PROCESSORS = len(os.sched_getaffinity(0))


def configure() -> None:
    """Sets the variables of this process, which every command inherits."""
    os.chdir(ROOT)
    # Debian's psql and pyenv's python3 are scripts that take longer to start than the programs behind them.
    direct = [Path(sys.executable).parent, *sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)]
    path = os.environ["PATH"].split(os.pathsep)
    os.environ.update(
        PATH=os.pathsep.join([str(folder) for folder in direct if str(folder) not in path] + path),
        HOLDFAST_BIN=str(TARGET / "debug"),
        NODE_PATH=str(TARGET / "tools/node-readers/node_modules"),
        PYTHONPYCACHEPREFIX=str(TARGET / "pycache"),
        # The one build configuration. Dependencies are shared with a plain `cargo build --workspace`. Our own crates are linted
        # while they compile. Cargo has to see the arguments of clippy too, or each of its commands builds them again.
        CARGO_PROFILE_DEV_DEBUG="false",
        RUSTC_WORKSPACE_WRAPPER=str(ROOT / "ops/checks/lint.sh"),
        CLIPPY_ARGS="-D__CLIPPY_HACKERY__warnings",
    )
    for name in ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE"):
        os.environ.pop(name, None)

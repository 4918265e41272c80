"""The test kit's OpenBao, as the store behind the fault proxy."""

import sys
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3]))
from testkit import OpenBao

ROOT_TOKEN = "test-root-token"
program = OpenBao.program


@contextmanager
def openbao() -> Generator[str]:
    """Yields its URL."""
    with OpenBao(token=ROOT_TOKEN) as server:
        yield server.url

"""What a secret is called in a shared store. Each environment has a folder there; other names are "plain"."""

import hashlib
import re
from dataclasses import dataclass
from typing import Literal

Kind = Literal["vault", "aws", "azure", "gcp"]

# Contains the folders of all environments. No secret may be named into it, so none can reach another environment's value.
ROOT = "holdfast-env/"
# What each store replaces in a path, and with what.
_ALPHABETS = {"aws": (r"[^A-Za-z0-9/_+=.@-]", "_"), "azure": ("[^a-z0-9]", "-"), "gcp": ("[^A-Za-z0-9-]", "_")}


@dataclass(frozen=True)
class StoreNames:
    kind: Kind
    environment: str | None

    @property
    def folder(self) -> str:
        """Empty without an environment."""
        if self.environment is None:
            return ""
        if self.kind == "azure":
            # Azure writes `/` as `-`, so `eu/key` in `prod` would be `key` in `prod-eu`.
            return f"{ROOT}{self.environment}-{hashlib.sha256(self.environment.encode()).hexdigest()[:8]}/"
        return f"{ROOT}{self.environment}/"

    def own(self, path: str) -> str:
        """The name to which this environment writes."""
        return self.plain(self.folder + path)

    def plain(self, path: str) -> str:
        if self.kind not in _ALPHABETS:
            return path
        return re.sub(*_ALPHABETS[self.kind], path.lower() if self.kind == "azure" else path)

    def is_reserved(self, path: str) -> bool:
        return self.plain(path).startswith(self.plain(ROOT))


def tombstone(path: str) -> str:
    """The secret by which an environment that has deleted `path` stops reading the plain name."""
    return f"{ROOT}deleted/{path}"


def environment_mark(path: str) -> str:
    """The secret that says which environment the value of a plain name belongs to."""
    return f"{ROOT}_marks/{path}"

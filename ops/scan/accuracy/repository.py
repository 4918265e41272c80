"""Builds a git repository in which every labelled secret and decoy has a file of its own."""

import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random

import decoys
import formats
import places
from patterns import expand
from private_keys import KEYS

HISTORIES = ["head"] * 5 + ["deleted", "overwritten", "merge", "branch", "tag", "no-diff"]


@dataclass(frozen=True)
class Item:
    is_secret: bool
    kind: str
    container: str
    history: str
    path: str
    file: places.File


def secret_texts(rng: Random) -> Iterator[tuple[str, str, str]]:
    """The kind, file name and text of each secret."""
    values = {name: expand(rng, pattern) for name, pattern in formats.PREFIXED.items()}
    for name, value in (values | {name: make(rng) for name, make in formats.COMPUTED.items()}).items():
        yield name, *rng.choice(places.ASSIGNMENTS + places.MENTIONS)(name, value)
    for name, pattern in formats.NAMED.items():
        yield name, *rng.choice(places.ASSIGNMENTS)(name, expand(rng, pattern))
    for kind, make in KEYS.items():
        yield kind, *rng.choice(places.BLOCKS)(make(rng))
    for name, text in formats.credential_files(rng).items():
        yield name, name, text


def decoy_texts(rng: Random) -> Iterator[tuple[str, str, str]]:
    for name, pattern in decoys.ASSIGNED + decoys.wrong_checksums(rng):
        yield f"{name} {pattern[:8]}", *rng.choice(places.ASSIGNMENTS)(name, expand(rng, pattern))
    for name, text in decoys.files(rng):
        yield name, name, text


def draw_items(seed: int) -> list[Item]:
    """Every format twice, and as many decoys."""
    rng = Random(seed)
    secrets = [(True, *text) for _ in range(2) for text in secret_texts(rng)]
    others = [(False, *text) for _ in range(4) for text in decoy_texts(rng)][: len(secrets)]
    texts = secrets + others
    rng.shuffle(texts)
    items: list[Item] = []
    for number, (is_secret, kind, name, text) in enumerate(texts):
        container = rng.choice(list(places.CONTAINERS)) if rng.random() < 0.3 else "plain"
        file = places.CONTAINERS.get(container, places.plain)(rng, name, text)
        history = rng.choice(HISTORIES)
        folder = "generated" if history == "no-diff" else rng.choice(["services", "deploy", "tools", "apps"])
        items.append(Item(is_secret, kind, container, history, f"{folder}/part{number}/{file.name}", file))
    return items


def build(root: Path, items: list[Item]) -> None:
    """Creates the repository in `root`, which must not exist."""
    root.mkdir(parents=True)
    identity = {f"GIT_{role}_{key}": "build" for role in ["AUTHOR", "COMMITTER"] for key in ["NAME", "EMAIL"]}
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1", **identity}

    def git(*arguments: str) -> None:
        subprocess.run(["git", "-C", root, *arguments], env=environment, check=True, capture_output=True)

    def commit(message: str, *histories: str) -> None:
        for item in items:
            if item.history in histories:
                (root / item.path).parent.mkdir(parents=True)
                (root / item.path).write_bytes(item.file.data)
        git("add", "--all", "--force")
        git("commit", "--allow-empty", "--message", message)

    git("init", "--initial-branch", "main")
    (root / ".gitattributes").write_text("generated/** -diff\n")
    commit("Add the services", "head", "deleted", "overwritten", "no-diff")
    git("switch", "--create", "unmerged")
    commit("Try another layout", "branch")
    git("switch", "--detach", "main")
    commit("Prepare a release", "tag")
    git("tag", "v0.1")
    git("switch", "--create", "feature", "main")
    commit("Start a feature")
    git("switch", "main")
    for item in items:
        if item.history == "deleted":
            (root / item.path).unlink()
        elif item.history == "overwritten":
            (root / item.path).write_text("# Moved to the secrets manager.\n")
    commit("Clean up")
    git("merge", "--no-ff", "--no-commit", "feature")
    commit("Merge the feature", "merge")

"""The Rust test programs and their source files, found without compiling."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

from .environment import ROOT

MODULE = re.compile(r'^(?:#\[path = "(.+)"\]\n)?(?:#\[(?!path).*\n)*(?:pub\S* )?mod (\w+);', re.MULTILINE)
TEST = re.compile(r"#\[(?:tokio::)?test\b[^{]*?fn (\w+)")
TEST_MACRO = re.compile(r"#\[(?:tokio::)?test\b[^{]*?fn \$")


@dataclass(frozen=True)
class Target:
    """One test program."""

    package: str
    # lib, bin or test.
    kind: str
    name: str
    root: Path

    @property
    def id(self) -> str:
        """What nextest calls it."""
        return self.package + {"lib": "", "bin": f"::bin/{self.name}", "test": f"::{self.name}"}[self.kind]

    @property
    def flag(self) -> str:
        return "--lib" if self.kind == "lib" else f"--{self.kind}={self.name}"

    @cached_property
    def files(self) -> dict[tuple[str, ...], str]:
        """The file of each module, relative to the checkout."""
        return {module: os.path.relpath(file, ROOT) for module, file in _modules((), self.root, self.root.parent)}

    @cached_property
    def vocabularies(self) -> list[str]:
        """For each file with tests, all words that the id of one of them can contain."""
        found: list[str] = []
        for module, file in self.files.items():
            text = (ROOT / file).read_text()
            if names := re.findall(r"\w+", text) if TEST_MACRO.search(text) else TEST.findall(text):
                found.append(" ".join([self.id, file, *module, *re.findall(r"\bmod (\w+) \{", text), *names]))
        return found


@dataclass(frozen=True)
class RustTest:
    target: Target
    # With its modules.
    name: str

    @cached_property
    def id(self) -> str:
        parts = tuple(self.name.split("::"))
        depth = max(depth for depth in range(len(parts)) if parts[:depth] in self.target.files)
        return "::".join([self.target.files[parts[:depth]], *parts[depth:]])

    def matches(self, name: str) -> bool:
        """Accepts a part of its id, or of what cargo and nextest print."""
        return name in self.id or name in f"{self.target.id} {self.name}"


@cache
def cargo_metadata() -> bytes:
    return subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=ROOT)


@cache
def targets() -> list[Target]:
    return [
        Target(package["name"], target["kind"][0], target["name"], Path(target["src_path"]))
        for package in json.loads(cargo_metadata())["packages"]
        for target in package["targets"]
        if target["test"]
    ]


def golden_files() -> list[str]:
    """The files with a test that `cargo xtask bless` lets write its expected output."""
    texts = {file: (ROOT / file).read_text() for target in targets() for file in target.files.values()}
    writes = re.compile(r'assert_golden\(|var_os\("HOLDFAST_BLESS"\)|insta::assert')
    return [file for file, text in texts.items() if writes.search(text) and TEST.search(text)]


def _modules(module: tuple[str, ...], file: Path, folder: Path) -> Iterator[tuple[tuple[str, ...], Path]]:
    """This module and all below it. `folder` has the files of its submodules."""
    if not file.exists():
        return
    yield module, file
    for path, name in MODULE.findall(file.read_text()):
        if path:
            yield from _modules((*module, name), file.parent / path, (file.parent / path).parent)
        else:
            for candidate in (folder / f"{name}.rs", folder / name / "mod.rs"):
                yield from _modules((*module, name), candidate, folder / name)

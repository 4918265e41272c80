"""Compiles what the chosen tests run, always with the features of the whole workspace."""

import json
import os
import subprocess
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import rust_sources
from .environment import NEXTEST
from .rust_sources import RustTest, Target

# Together these ask for every feature that the workspace does. They have no library and no integration test, so selecting them
# beside another package adds nothing to `--lib` or `--test NAME`.
FEATURE_PACKAGES = ("ops-testrunner-features", "ops-cli", "ops-bench", "ops-xtask")


@dataclass(frozen=True)
class TestPrograms:
    """Built test programs."""

    # The options with which nextest runs them without calling cargo.
    options: list[str]
    tests: list[RustTest]
    paths: dict[Target, str]


def compile_all() -> None:
    _cargo("build", "--workspace", "--bins", "--tests", "--examples", "--keep-going")


def compile_some(programs: Collection[str], targets: Collection[Target]) -> None:
    if programs:
        _cargo("build", "--workspace", *(f"--bin={name}" for name in sorted(programs)))
    for selection in cargo_selections(targets):
        _cargo("test", "--no-run", *selection)


def cargo_selections(targets: Collection[Target]) -> list[list[str]]:
    """The arguments of the cargo commands that build these targets and no other."""
    if len(targets) == len(rust_sources.targets()):
        return [["--workspace", "--tests"]]
    packages: dict[str, set[str]] = {}
    for target in targets:
        packages.setdefault(target.flag, set(FEATURE_PACKAGES)).add(target.package)
    return [[flag, *(f"--package={name}" for name in sorted(names))] for flag, names in sorted(packages.items())]


def list_tests(targets: Collection[Target], folder: Path) -> TestPrograms:
    """Asks the compiled programs for their tests. `folder` takes the files that describe them to nextest."""
    if not targets:
        return TestPrograms([], [], {})
    cargo_file, binaries_file = folder / "cargo.json", folder / "binaries.json"
    cargo_file.write_bytes(rust_sources.cargo_metadata())
    binaries, *more = (_list("--list-type=binaries-only", "--cargo-quiet", *one) for one in cargo_selections(targets))
    for other in more:
        binaries["rust-binaries"] |= other["rust-binaries"]
    binaries_file.write_text(json.dumps(binaries))
    options = [f"--cargo-metadata={cargo_file}", f"--binaries-metadata={binaries_file}"]
    suites = _list(*options)["rust-suites"]
    tests = [
        RustTest(target, name)
        for target in targets
        for name, test in suites[target.id]["testcases"].items()
        if not test["ignored"]
    ]
    return TestPrograms(options, tests, {target: suites[target.id]["binary-path"] for target in targets})


def compile_measure(folder: Path) -> Path:
    source, program = Path(__file__).with_name("measure.c"), folder / "measure"
    subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", "-o", program, source], check=True)
    return program


def _cargo(*arguments: str) -> None:
    # With huge pages for its allocator, the compiler is about 5 % faster.
    subprocess.run(["cargo", *arguments], env=os.environ | {"MALLOC_CONF": "thp:always,metadata_thp:always"}, check=True)


def _list(*options: str) -> dict[str, Any]:
    return json.loads(subprocess.check_output([NEXTEST, "nextest", "list", "--message-format=json", *options]))

#!/usr/bin/env python3
"""Prints the third-party notices for `holdfastd` and `holdfast`: each crate that they depend on, with its license texts.

Fails if it has no license text for a crate, so that no package ships without one.
Usage: ops/deploy/notices.py [RUST_TARGET]
"""

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
LICENSE_FILE = re.compile(r"(licen[sc]e|unlicense|copying|copyright|notice)", re.IGNORECASE)
SOURCE_SUFFIXES = {".rs", ".c", ".h", ".py", ".sh", ".yml", ".toml"}
# For crates that declare a license but are published without its text.
STANDARD_TEXTS = {"Apache-2.0": HERE / "LICENSE", "MIT": HERE / "licenses/MIT", "MPL-2.0": HERE / "licenses/MPL-2.0"}
HEADER = """\
Third-party notices for Holdfast

The programs are built from the following Rust crates, without modification. The source code of each is available
from its repository, and from the Rust package registry under the name and version shown.
After the list, each license text is printed once, below the names of the crates that it applies to.
"""
GLIBC_NOTICE = """\
The packaged program holdfast is also linked statically with the GNU C Library of the system that built it, without
modification. That library is licensed under the GNU Lesser General Public License, version 2.1 or later. That
license is the last text below. The source code is available from https://www.gnu.org/software/libc/. To link
holdfast with another version of it, build Holdfast from its source code.
"""


@dataclass(frozen=True, order=True)
class Crate:
    name: str
    version: str
    license: str
    authors: str
    repository: str
    directory: Path


def cargo(*arguments: str) -> str:
    command = ["cargo", *arguments, "--locked"]
    return subprocess.run(command, cwd=HERE, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def host() -> str:
    return subprocess.run(["rustc", "--print", "host-tuple"], check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout.strip()


def dependencies(target: str) -> list[Crate]:
    # `cargo metadata` also lists what only tests and other workspace members need; `cargo tree` resolves these two programs.
    tree = cargo(
        "tree", "-p", "node", "-p", "ops-cli", "--target", target, "--edges", "normal", "--prefix", "none", "--color", "never"
    )
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version", "1", "--filter-platform", target))["packages"]
    return sorted(
        Crate(
            name=package["name"],
            version=package["version"],
            license=package["license"] or "see the license text",
            authors=", ".join(package["authors"]),
            repository=package["repository"] or "",
            directory=Path(package["manifest_path"]).parent,
        )
        for package in packages
        if package["source"] and (package["name"], "v" + package["version"]) in used
    )


def license_files(crate: Crate) -> list[Path]:
    # Subdirectories hold the licenses of vendored code, such as the C sources of aws-lc.
    files = [path for path in crate.directory.rglob("*") if LICENSE_FILE.match(path.name) and path.suffix not in SOURCE_SUFFIXES]
    own = sorted(path for path in files if path.is_file())
    if own:
        return own
    choices = re.split(r" OR |/", crate.license)
    for name, path in STANDARD_TEXTS.items():
        if name in choices:
            return [path]
    sys.exit(f"{crate.name} {crate.version} has no license file. Add the text of {crate.license} to STANDARD_TEXTS in {__file__}")


def notices(crates: list[Crate], *, has_glibc: bool) -> str:
    by_text: dict[str, set[Crate]] = {}
    for crate in crates:
        for path in license_files(crate):
            by_text.setdefault(path.read_text(encoding="utf-8", errors="replace").strip("\n"), set()).add(crate)
    lines = [HEADER, GLIBC_NOTICE] if has_glibc else [HEADER]
    for crate in crates:
        lines.append(f"{crate.name} {crate.version}: {crate.license}")
        lines.extend(f"    {detail}" for detail in (crate.authors, crate.repository) if detail)
    for text, users in by_text.items():
        lines.extend(["", "=" * 80, *(f"{crate.name} {crate.version}" for crate in sorted(users)), "-" * 80, text])
    if has_glibc:
        lines.extend(
            ["", "=" * 80, "GNU C Library", "-" * 80, (HERE / "licenses/LGPL-2.1").read_text(encoding="utf-8").strip("\n")]
        )
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    triple = sys.argv[1] if len(sys.argv) > 1 else host()
    sys.stdout.buffer.write(notices(dependencies(triple), has_glibc="linux" in triple).encode())

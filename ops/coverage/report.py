#!/usr/bin/env python3
"""Prints the line coverage of each product crate and of the Python SDK, from LCOV files. Tests and tools do not count."""

import argparse
import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SDK = ROOT / "proto/python"
TOOLS = ("chaos", "cluster-tests", "ops/bench", "ops/released", "ops/xtask", "target")
TEST_FILES = {"tests", "tests.rs", "examples", "fuzzing.rs", "testing.rs"}
# By convention, a file's unit tests are its last item.
UNIT_TESTS = re.compile(r"^#\[cfg\(test\)\]\n(?:#\[.*\n)*(?:pub\S*(?: \S+\))? )?mod \w+ \{", re.MULTILINE)
TARGET_PERCENT = 90


def files(lcov: Path) -> Iterator[tuple[Path, dict[int, int]]]:
    """Each source file, with how often each of its lines ran. Python's paths are relative to the SDK."""
    for record in lcov.read_text().split("end_of_record"):
        if name := re.search(r"^SF:(.*)", record, re.MULTILINE):
            yield SDK / name[1], {int(line): int(count) for line, count in re.findall(r"^DA:(\d+),(\d+)", record, re.MULTILINE)}


def component(source: Path) -> str | None:
    """The crate that a file belongs to, or None if it is not part of the product."""
    if not source.is_relative_to(ROOT) or any(source.is_relative_to(ROOT / tool) for tool in TOOLS):
        return None
    if TEST_FILES & set(source.relative_to(ROOT).parts):
        return None
    if source.is_relative_to(SDK):
        return "Python SDK"
    manifest = next(folder / "Cargo.toml" for folder in source.parents if (folder / "Cargo.toml").exists())
    if not (name := re.search(r'^name = "(.*)"', manifest.read_text(), re.MULTILINE)):
        raise SystemExit(f"error: {source} belongs to no crate. If it is not part of the product, add its folder to TOOLS")
    return name[1]


def product_lines(source: Path) -> int:
    text = source.read_text()
    tests = UNIT_TESTS.search(text)
    return len(text[: tests.start() if tests else None].splitlines())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lcov", type=Path, nargs="+")
    # A file that an example includes by a relative path appears under two names.
    sources = defaultdict[Path, Counter[int]](Counter)
    for lcov in parser.parse_args().lcov:
        for source, counts in files(lcov):
            sources[source.resolve()].update(counts)
    lines, covered = Counter[str](), Counter[str]()
    for source, counts in sources.items():
        if name := component(source):
            last = product_lines(source)
            ran = [count > 0 for line, count in counts.items() if line <= last]
            lines[name] += len(ran)
            covered[name] += sum(ran)
    if not lines.total():
        raise SystemExit("error: the files contain no line of the product")
    rows = [(name, count, covered[name]) for name, count in sorted(lines.items()) if count]
    print(f"{'':16} {'lines':>8} {'covered':>8} {'%':>6}")
    for name, count, ran in [*rows, ("total", lines.total(), covered.total())]:
        remark = f"  below {TARGET_PERCENT} %" if 100 * ran < TARGET_PERCENT * count else ""
        print(f"{name:16} {count:8} {ran:8} {100 * ran / count:6.1f}{remark}")


if __name__ == "__main__":
    main()

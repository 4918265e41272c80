"""Measures the recall and precision of `holdfast scan --history` on a generated repository.

    python3 ops/scan/accuracy --seed 1 target/debug/holdfast --json scan

The labels come from the generator and are model-labelled. Exits with 1 if a figure is below --at-least.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from repository import Item, build, draw_items

# Clean, incomplete, and secrets found.
SCAN_EXIT_CODES = (0, 9, 11)


@dataclass(frozen=True)
class Finding:
    rule: str
    path: str
    line: int


def scan(command: list[str], root: Path) -> list[Finding]:
    done = subprocess.run([*command, "--history", root], stdout=subprocess.PIPE, check=False)
    if done.returncode not in SCAN_EXIT_CODES:
        sys.exit(f"the scanner failed with exit code {done.returncode}")
    return [Finding(found["rule"], found["path"].split("!")[0], found["line"]) for found in json.loads(done.stdout)["findings"]]


def describe(item: Item) -> str:
    return f"{item.kind} in {item.path} ({item.container}, {item.history})"


def score(items: list[Item], findings: list[Finding]) -> tuple[float, float]:
    """Prints the errors, and returns recall and precision. A secret counts once; every other finding counts as false."""
    by_path = {item.path: item for item in items}
    found: set[str] = set()
    false = 0
    for finding in findings:
        item = by_path.get(finding.path)
        if item and item.is_secret and (item.file.lines is None or finding.line in item.file.lines):
            found.add(item.path)
        else:
            false += 1
            print(f"false: {finding.rule} at line {finding.line} of {describe(item) if item else finding.path}")
    secrets = [item for item in items if item.is_secret]
    for item in sorted(secrets, key=describe):
        if item.path not in found:
            print(f"missed: {describe(item)}")
    kinds = len({item.kind for item in secrets})
    print(f"{len(secrets)} secrets of {kinds} formats, {len(items) - len(secrets)} decoys: {len(found)} found, {false} false")
    return len(found) / len(secrets), len(found) / max(len(found) + false, 1)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--at-least", type=float, default=0.95, help="the lowest recall and precision that pass")
    parser.add_argument("--keep", type=Path, help="create the repository in this new directory, and keep it")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="the scan command, with its flag for JSON")
    options = parser.parse_args()
    if not options.command:
        parser.error("the scan command is missing")
    items = draw_items(options.seed)
    with tempfile.TemporaryDirectory() as scratch:
        root: Path = options.keep or Path(scratch) / "repository"
        build(root, items)
        recall, precision = score(items, scan(options.command, root))
    print(f"seed {options.seed}: recall {recall:.3f}, precision {precision:.3f}")
    return 0 if min(recall, precision) >= options.at_least else 1


if __name__ == "__main__":
    sys.exit(main())

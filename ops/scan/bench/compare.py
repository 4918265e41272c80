#!/usr/bin/env python3
"""Measures `holdfast scan` beside Kingfisher: CPU time, memory and findings, on the same input.

    pip install kingfisher-bin
    ops/scan/bench/compare.py target/release/holdfast --history PATH_OF_A_REPOSITORY

The program may also be `target/release/examples/scan`. CPU time includes child processes, such as git.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

CORPUS_BYTES = 200_000_000
# A few crates are tens of megabytes of generated code or test vectors, and would be most of the corpus.
CRATE_BYTES_MAX = 10_000_000
STREAM_BYTES = 5_000_000_000
PARTS = ("start", "crates", "history", "stream")


@dataclass
class Run:
    cpu_seconds: float
    wall_seconds: float
    peak_mib: float
    output: str


def measure(command: list[str], codes: tuple[int, ...], chunks: Iterable[bytes] = ()) -> Run:
    with tempfile.TemporaryFile("w+") as output:
        started = time.monotonic()
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=subprocess.DEVNULL)
        assert process.stdin is not None
        process.stdin.writelines(chunks)
        process.stdin.close()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode not in codes:
            raise SystemExit(f"{' '.join(command)} exited with {process.returncode}")
        output.seek(0)
        return Run(usage.ru_utime + usage.ru_stime, time.monotonic() - started, usage.ru_maxrss / 1024, output.read())


def holdfast(program: str, *arguments: str, chunks: Iterable[bytes] = ()) -> Run:
    return measure([program, "scan", "-o", "json", *arguments], (0, 9, 11), chunks)


def kingfisher(program: str, path: Path) -> Run:
    flags = ["--no-validate", "--no-update-check", "--no-dedup", "--redact", "--jobs", "1", "--format", "jsonl"]
    return measure([program, "scan", str(path), *flags], (0, 200))


def copy_crates(target: Path) -> list[Path]:
    """Copies crates from Cargo's cache, in the order of their names, until there is enough."""
    cache = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")) / "registry/src"
    copied: list[Path] = []
    total = 0
    for crate in sorted(cache.glob("*/*")):
        size = sum(file.stat().st_size for file in crate.rglob("*") if file.is_file())
        if size <= CRATE_BYTES_MAX and total < CORPUS_BYTES and not (target / crate.name).exists():
            copied.append(Path(shutil.copytree(crate, target / crate.name)))
            total += size
    return copied


def compare(name: str, ours: list[Run], theirs: list[Run], keep: Path | None) -> None:
    report: dict[str, Any] = json.loads(ours[0].output)
    megabytes = report["summary"]["bytes"] / 1e6
    their_findings = sum("finding" in json.loads(line) for line in theirs[0].output.splitlines() if line.startswith("{"))
    print(f"{name}: {megabytes:.0f} MB in {report['summary']['files']} files")
    seconds = [statistics.median(run.cpu_seconds for run in runs) for runs in (ours, theirs)]
    rows = zip(("holdfast", "kingfisher"), (ours, theirs), seconds, (len(report["findings"]), their_findings), strict=True)
    for tool, runs, cpu, findings in rows:
        peak = max(run.peak_mib for run in runs)
        print(f"  {tool:<10} {cpu:6.2f} CPU s {megabytes / cpu:6.0f} MB/CPU s {peak:6.0f} MiB {findings:6} findings")
        if keep:
            (keep / f"{name}-{tool}.json").write_text(runs[0].output)
    print(f"  ratio      {seconds[1] / seconds[0]:6.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--kingfisher", default="kingfisher")
    parser.add_argument("--history", type=Path, default=Path(__file__).resolve().parents[3], help="default: this repository")
    parser.add_argument("--runs", type=int, default=3, help="the median is reported")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--keep", type=Path, help="a directory for both tools' findings")
    options = parser.parse_args()
    runs = range(options.runs)
    with tempfile.TemporaryDirectory() as directory:
        empty, crates = Path(directory, "empty"), Path(directory, "crates")
        empty.write_text("\n")
        # Its first run compiles its rules into a cache.
        kingfisher(options.kingfisher, empty)
        if "start" in options.only:
            starts = [holdfast(options.program, str(empty)) for _ in range(9)]
            cpu, wall = statistics.median(run.cpu_seconds for run in starts), min(run.wall_seconds for run in starts)
            theirs = kingfisher(options.kingfisher, empty).cpu_seconds
            print(
                f"start: holdfast {cpu * 1000:.0f} CPU ms ({wall * 1000:.0f} ms at best), kingfisher {theirs * 1000:.0f} CPU ms"
            )
        if "crates" in options.only:
            copy_crates(crates)
            ours = [holdfast(options.program, str(crates)) for _ in runs]
            compare("crates", ours, [kingfisher(options.kingfisher, crates) for _ in runs], options.keep)
        if "history" in options.only:
            # Without a working tree, which Kingfisher would scan as well.
            bare = Path(directory, "history.git")
            subprocess.run(["git", "clone", "--quiet", "--mirror", options.history, bare], check=True)
            ours = [holdfast(options.program, "--history", str(bare)) for _ in runs]
            compare("history", ours, [kingfisher(options.kingfisher, bare) for _ in runs], options.keep)
    if "stream" in options.only:
        line = Path(__file__).read_bytes().replace(b"\n", b" ") * 200
        run = holdfast(options.program, "-", chunks=(line for _ in range(STREAM_BYTES // len(line) + 1)))
        megabytes = json.loads(run.output)["summary"]["bytes"] / 1e6
        print(f"stream: one line of {megabytes:.0f} MB in {run.cpu_seconds:.1f} CPU s and {run.peak_mib:.0f} MiB")


if __name__ == "__main__":
    main()

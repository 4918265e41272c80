"""Turns the names on the command line into what to build and the jobs to run.

A name selects every test whose id contains it. The sources tell which files can have such a test, so that only those are built
and started. The test programs decide.
"""

import os
import re
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from . import catalog, rust_sources
from .build import TestPrograms
from .environment import ROOT
from .jobs import BrowserJob, Job, NextestJob, PytestJob, ScriptJob
from .rust_sources import RustTest, Target
from .suites import Browser, Nextest, Pytest, Script, Suite


class Selector(NamedTuple):
    """An empty phase means any, and an empty name the whole phase."""

    phase: str
    name: str

    def __str__(self) -> str:
        return ":".join(filter(None, self))

    def covers(self, other: "Selector") -> bool:
        return self.phase == other.phase and self.name in other.name


def parse(word: str, phases: bool = True) -> list[Selector]:
    """Reads GROUP, PHASE, PHASE:NAME or NAME. Without `phases`, the word is a NAME."""
    if phases:
        if word == "golden":
            return [Selector("rust", file) for file in rust_sources.golden_files()]
        if word in catalog.GROUPS:
            return [selector for member in catalog.GROUPS[word] for selector in parse(member)]
        phase, _, name = word.partition(":")
        if phase in catalog.PHASES and not name.startswith(":"):
            return [Selector(phase, _normalized(name))]
    return [Selector("", _normalized(word))]


def in_phases(selectors: Sequence[Selector], phases: Sequence[str]) -> list[Selector]:
    """Gives these phases to the selectors that have none."""
    return [Selector(phase, one.name) for one in selectors for phase in ([one.phase] if one.phase else phases)]


def can_match(selectors: Sequence[Selector]) -> bool:
    return Selector("build", "") in selectors or bool(rust_targets(selectors) or jobs(selectors))


def rust_targets(selectors: Sequence[Selector]) -> list[Target]:
    chosen = [(suite, name) for suite, names in _suites(selectors) if isinstance(suite, Nextest) for name in names]
    if not chosen:
        return []
    return [target for target in rust_sources.targets() if any(_can_have(target, suite, name) for suite, name in chosen)]


def programs(selectors: Sequence[Selector]) -> set[str]:
    of_rust = {name for target in rust_targets(selectors) for name in catalog.PACKAGE_PROGRAMS.get(target.package, ())}
    return of_rust | {name for job in jobs(selectors) for name in job.suite.programs}


def jobs(selectors: Sequence[Selector], built: TestPrograms | None = None) -> list[Job]:
    """In the order of the catalog. Those of Rust are known only once their programs are `built`."""
    found: list[Job] = []
    for suite, names in _suites(selectors):
        if isinstance(suite, Script) and any(name in suite.command for name in names):
            found.append(ScriptJob(suite))
        elif isinstance(suite, Pytest):
            found += _pytest_jobs(suite, names)
        elif isinstance(suite, Browser) and (used := _browser_names(suite, names)):
            found.append(BrowserJob(suite, used))
        elif isinstance(suite, Nextest) and built:
            tests = [test for test in built.tests if _is_in(test, suite) and any(map(test.matches, names))]
            if tests:
                found.append(NextestJob(suite, built, tests, [name for name in names if any(one.matches(name) for one in tests)]))
    return found


def _normalized(name: str) -> str:
    """A path may be absolute or relative to the caller's folder, and end in a line number."""
    path, separator, rest = re.sub(r"(\.\w+)(:\d+)+:?$", r"\1", name).partition("::")
    if ("/" in path or "." in path) and os.path.exists(path):
        return os.path.relpath(os.path.realpath(path), ROOT) + ("/" if os.path.isdir(path) else separator + rest)
    return name


def _suites(selectors: Sequence[Selector]) -> Iterator[tuple[Suite, list[str]]]:
    for suite in catalog.SUITES:
        if names := sorted({name for phase, name in selectors if phase == suite.phase}):
            yield suite, names


def _is_in(test: RustTest, suite: Nextest) -> bool:
    return set(test.name.split("::")[:-1]).isdisjoint(suite.modules) == suite.others


def _can_have(target: Target, suite: Nextest, name: str) -> bool:
    if suite.others and not name:
        return True
    files = [words for words in target.vocabularies if _can_contain(words, name)]
    return any(suite.others or not set(words.split()).isdisjoint(suite.modules) for words in files)


def _can_contain(vocabulary: str, name: str) -> bool:
    """After FILE::, the test may have a generated name. Parameters in brackets are not in the sources either."""
    file = re.match(r".*?\.(rs|py|js)(?=::)", name)
    return all(word in vocabulary for word in re.split(r"::|\s", file[0] if file else name.partition("[")[0]))


def _pytest_jobs(suite: Pytest, names: Collection[str]) -> list[Job]:
    chosen: dict[str, list[str]] = {}
    for pattern in suite.tests:
        paths = sorted((ROOT / suite.folder).glob(pattern.partition("::")[0]))
        assert paths, f"catalog.py names {suite.folder}/{pattern}, which does not exist"
        for path in paths:
            file = os.path.relpath(path, ROOT)
            vocabulary = " ".join([file, *re.findall(r"(?:^class |def (?=test))(\w+)", path.read_text(), re.MULTILINE)])
            if used := [name for name in names if _can_contain(vocabulary, name)]:
                chosen[file] = used
    if suite.together and chosen:
        return [PytestJob(suite, list(chosen), sorted({name for used in chosen.values() for name in used}))]
    # The largest files tend to take longest.
    return [PytestJob(suite, [file], chosen[file]) for file in sorted(chosen, key=lambda file: -(ROOT / file).stat().st_size)]


def _browser_names(suite: Browser, names: Collection[str]) -> list[str]:
    vocabularies: list[str] = []
    for path in (ROOT / "ops/web/tests").glob("*/*.js"):
        declared = re.findall(r'\b(scenario|role|with\w+)\(\s*["`](.*)["`],', path.read_text())
        titles = [f"quick: role: {title}" if function == "role" else title for function, title in declared]
        vocabularies += [f"{path.relative_to(ROOT)} {title}" for title in titles if re.match(suite.titles, title)]
    return [name for name in names if any(_can_contain(words, name) for words in vocabularies)]

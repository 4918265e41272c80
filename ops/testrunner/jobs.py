"""A job is one process in the queue. Each kind knows its command, and how to read what happened."""

import json
import os
import re
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

from .build import TestPrograms
from .environment import NEXTEST, ROOT, TARGET
from .rust_sources import RustTest
from .suites import Browser, Nextest, Price, Pytest, Result, Script, Suite

# The exit code of provide.sh if a tool cannot be installed on this machine.
UNAVAILABLE = 77


class Job(ABC):
    """`selects` are the names with which its phase would run it again."""

    def __init__(self, suite: Suite, label: str, selects: Sequence[str]) -> None:
        self.suite, self.label, self.selects = suite, label, selects
        self.needs, self.slots = list(suite.needs), suite.slots

    @abstractmethod
    def command(self, folder: Path, measure: Path) -> list[str]:
        """`folder` is its own."""

    @abstractmethod
    def read(self, folder: Path, code: int, price: Price, result: Result) -> bool:
        """Adds outcomes and prices to the result. Returns whether the process ended normally and accounted for all its tests."""

    def result(self, folder: Path, code: int, price: Price) -> Result:
        result = Result(unchecked=_unchecked((folder / "log").read_text(errors="replace")))
        if code == UNAVAILABLE and result.unchecked:
            result.outcomes = dict.fromkeys(self.selects, "skipped")
        elif not self.read(folder, code, price, result):
            result.outcomes |= dict.fromkeys(self.selects, "failed")
        return result

    def matching(self, name: str, result: Result) -> list[str]:
        """The ids in the result that this name selects."""
        return [test for test in result.outcomes if name in test]


class ScriptJob(Job):
    def __init__(self, suite: Script) -> None:
        super().__init__(suite, suite.command, [suite.command])
        self.unchecked = suite.unchecked

    def command(self, folder: Path, measure: Path) -> list[str]:
        return ["bash", "-c", self.label]

    def read(self, folder: Path, code: int, price: Price, result: Result) -> bool:
        is_partial = code == 3 and bool(self.unchecked)
        if is_partial:
            result.unchecked.add(self.unchecked)
        result.outcomes[self.label] = "passed" if code == 0 or is_partial else "failed"
        result.charge(self.label, *price)
        return True


class ReportingJob(Job):
    """Its runner has a plugin that writes a line of JSON to `report` for each test: id, outcome, output, wall and cpu."""

    # It runs the tests whose id contains one of these.
    names: Sequence[str]

    def read(self, folder: Path, code: int, price: Price, result: Result) -> bool:
        report = folder / "report"
        for test in map(json.loads, report.read_text().splitlines() if report.exists() else []):
            result.outcomes[test["id"]] = test["outcome"]
            result.unchecked |= _unchecked(test["output"])
            result.charge(test["id"].partition("::")[0], test["wall"], test["cpu"])
        # The files share what it took to start and stop the process.
        files = list(result.prices.items())
        wall, cpu = price.wall - sum(one.wall for _, one in files), price.cpu - sum(one.cpu for _, one in files)
        for file, _ in files:
            result.charge(file, wall / len(files), cpu / len(files))
        # A name may match nothing in this job, but a whole file or suite has tests.
        return (code == 0 and (bool(files) or "" not in self.names)) or (code == 1 and bool(result.failures))


class PytestJob(ReportingJob):
    def __init__(self, suite: Pytest, files: Sequence[str], names: Sequence[str]) -> None:
        super().__init__(suite, files[0] if len(files) == 1 else suite.folder, files if "" in names else names)
        self.pytest, self.files, self.names = suite, files, names
        self.needs.append(f"python:{suite.tools}")

    def command(self, folder: Path, measure: Path) -> list[str]:
        suite = self.pytest
        imports = os.pathsep.join(str(ROOT / path) for path in ["ops/testrunner/plugin", "cluster-tests", *suite.imports])
        patterns = [f"{suite.folder}/{test}" if "::" in test else f"{suite.folder}/{test}::*" for test in suite.tests]
        (folder / "selection.json").write_text(json.dumps({"patterns": patterns, "names": self.names}))
        return [
            *("env", f"PYTHONPATH={imports}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", f"{TARGET}/tools/{suite.tools}/bin/python"),
            *("-m", "pytest", "-p", "testrunner_plugin", "-p", "no:cacheprovider", "--quiet", "--tb=short"),
            *self.files,
        ]


class BrowserJob(ReportingJob):
    def __init__(self, suite: Browser, names: Sequence[str]) -> None:
        super().__init__(suite, "ops/web/tests", names)
        self.titles, self.names = suite.titles, names

    def command(self, folder: Path, measure: Path) -> list[str]:
        (folder / "selection.json").write_text(json.dumps({"names": self.names}))
        return ["ops/checks/web.sh", "--only", rf"^(?={self.titles})\w"]

    def read(self, folder: Path, code: int, price: Price, result: Result) -> bool:
        if code == 0 and result.unchecked and not (folder / "report").exists():
            result.outcomes = dict.fromkeys(self.selects, "skipped")
            return True
        return super().read(folder, code, price, result)


class NextestJob(Job):
    def __init__(self, suite: Nextest, programs: TestPrograms, tests: Sequence[RustTest], names: Sequence[str]) -> None:
        super().__init__(suite, "Rust tests", names)
        self.programs, self.tests = programs, tests
        self.slots = min(suite.slots, len(tests))

    def command(self, folder: Path, measure: Path) -> list[str]:
        config = folder / "nextest.toml"
        config.write_text(f"store.dir = {json.dumps(str(folder))}\n{(ROOT / '.cargo/nextest.toml').read_text()}")
        return [
            *(NEXTEST, "nextest", "run", *self.programs.options, f"--config-file={config}", f"--test-threads={self.slots}"),
            f"--config=target.'cfg(unix)'.runner={json.dumps([str(measure), str(folder / 'prices')])}",
            *(f"--filterset=binary_id(={test.target.id}) & test(={test.name})" for test in self.tests),
        ]

    def read(self, folder: Path, code: int, price: Price, result: Result) -> bool:
        junit = folder / "default/junit.xml"
        if not junit.exists():
            return False
        ids = {(test.target.id, test.name): test.id for test in self.tests}
        for case in ElementTree.parse(junit).iter("testcase"):
            has_failed = any(part.tag in ("failure", "error") for part in case)
            result.outcomes[ids[case.attrib["classname"], case.attrib["name"]]] = "failed" if has_failed else "passed"
            result.unchecked |= _unchecked("\n".join(case.itertext()))
        files = {(self.programs.paths[test.target], "--exact", test.name): test.id.partition("::")[0] for test in self.tests}
        for wall, cpu, program, flag, name in (line.split("\t") for line in (folder / "prices").read_text().splitlines()):
            if file := files.get((program, flag, name)):
                result.charge(file, float(wall), float(cpu))
        return set(result.outcomes) == set(ids.values()) and (code == 0 or bool(result.failures))

    def matching(self, name: str, result: Result) -> list[str]:
        found = [test.id for test in self.tests if test.matches(name) and test.id in result.outcomes]
        return found or super().matching(name, result)


def _unchecked(output: str) -> set[str]:
    return set(re.findall(r"NOT CHECKED: (.*\S)", output))

"""The kinds of suites, and what running a part of one gives."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

PRODUCT = ("holdfast", "holdfastd")


@dataclass(frozen=True, eq=False)
class Suite:
    """Tests that are started in the same way. A phase has one suite or several."""

    phase: str
    # The binaries to build first.
    programs: Sequence[str] = field(default=PRODUCT, kw_only=True)
    # What provide.sh installs or starts first.
    needs: Sequence[str] = field(default=(), kw_only=True)
    # Defaults: the caller's own variables take precedence.
    variables: Mapping[str, str] = field(default_factory=dict[str, str], kw_only=True)
    # How many places of the queue a job takes. For nextest, that many tests run at a time.
    slots: int = field(default=1, kw_only=True)
    # Nothing else runs beside it.
    exclusive: bool = field(default=False, kw_only=True)


@dataclass(frozen=True, eq=False)
class Script(Suite):
    """A line of shell, which is one test."""

    command: str
    # What was not checked if it exits with 3. Without this, that is a failure.
    unchecked: str = ""


@dataclass(frozen=True, eq=False)
class Pytest(Suite):
    """Python files of one folder, each in its own pytest process."""

    folder: str
    # Glob patterns: FILE or FILE::TEST.
    tests: Sequence[str] = ("test_*.py",)
    # Folders to import from, beside its own and the test kit.
    imports: Sequence[str] = ()
    # The virtual environment, from versions.txt.
    tools: str = "python-tools"
    # The files share a costly fixture, and so one process.
    together: bool = False


@dataclass(frozen=True, eq=False)
class Browser(Suite):
    """The web UI's tests whose title starts with this regular expression."""

    titles: str


@dataclass(frozen=True, eq=False)
class Nextest(Suite):
    """The Rust tests in modules of these names, at any depth. With `others`, those outside them."""

    modules: Sequence[str]
    others: bool = False
    programs: Sequence[str] = field(default=(), kw_only=True)


Outcome = Literal["passed", "failed", "skipped"]


class Price(NamedTuple):
    """Seconds, including the servers that the tests started."""

    wall: float
    cpu: float


@dataclass
class Result:
    """Of one job. The id of a test is FILE::NAME, or the command of a script."""

    outcomes: dict[str, Outcome] = field(default_factory=dict[str, Outcome])
    # By file.
    prices: dict[str, Price] = field(default_factory=dict[str, Price])
    unchecked: set[str] = field(default_factory=set[str])

    @property
    def failures(self) -> list[str]:
        return [test for test, outcome in self.outcomes.items() if outcome == "failed"]

    def charge(self, file: str, wall: float, cpu: float) -> None:
        before = self.prices.get(file, Price(0, 0))
        self.prices[file] = Price(before.wall + wall, before.cpu + cpu)

"""How the tests of the previous release are judged."""

import pytest
from released.old_tests import HERE, compare, parse_exceptions


def test_exactly_the_listed_tests_must_fail() -> None:
    outcomes = {"good": "passed", "known": "failed", "broken": "failed", "repaired": "passed"}
    problems = compare(outcomes, ["known", "repaired", "absent"])
    assert [problem.split()[0] for problem in problems] == ["broken", "repaired", "absent"]


def test_every_exception_has_a_reason() -> None:
    parse_exceptions((HERE / "exceptions.txt").read_text())
    assert parse_exceptions("# Why.\n1,2 a.py::A::b") == {("1", "a.py"): {"A::b"}, ("2", "a.py"): {"A::b"}}
    with pytest.raises(ValueError, match="reason"):
        parse_exceptions("# Why.\n1 a.py::b\n\n1 a.py::c")

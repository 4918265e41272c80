"""How the tests of earlier releases are chosen and judged."""

import pytest
from released.old_tests import HERE, compare, parse_exceptions, unchanged_tests


def test_exactly_the_listed_tests_must_fail() -> None:
    outcomes = {"good": "passed", "known": "failed", "broken": "failed", "repaired": "passed"}
    problems = compare(outcomes, ["known", "repaired", "absent"])
    assert [problem.split()[0] for problem in problems] == ["broken", "repaired", "absent"]


def test_every_exception_has_a_reason() -> None:
    parse_exceptions((HERE / "exceptions.txt").read_text())
    assert parse_exceptions("# Why.\n1,2 a.py::A::b") == {("1", "a.py"): {"A::b"}, ("2", "a.py"): {"A::b"}}
    with pytest.raises(ValueError, match="reason"):
        parse_exceptions("# Why.\n1 a.py::b\n\n1 a.py::c")


def test_a_test_runs_again_if_it_or_what_it_uses_has_changed() -> None:
    old = "X = 1\nclass A:\n def test_a(self): 2\n def test_b(self): 3\n"
    assert unchanged_tests(old, old.replace("3", "4")) == {"A::test_a"}
    assert unchanged_tests(old, old.replace("1", "4")) == set()
    assert unchanged_tests(old + "REPOSITORY", old + "REPOSITORY") == set()

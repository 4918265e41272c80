"""What a name selects, in the real checkout."""

import subprocess

import pytest
from testrunner import catalog, rust_sources, selection
from testrunner.environment import ROOT
from testrunner.selection import Selector


def chosen(word, phases=catalog.DEFAULT_PHASES):
    return selection.in_phases(selection.parse(word), phases)


def tracked(*patterns):
    return set(subprocess.check_output(["git", "ls-files", *patterns], cwd=ROOT, text=True).splitlines())


@pytest.mark.parametrize(
    ("word", "targets", "programs"),
    [
        ("node/domain/tests/it/golden.rs", ["node-domain-tests::it"], set()),
        ("authn::passwords::tests", ["node-services"], set()),
        ("cluster-tests::it failures::", ["cluster-tests::it"], {"holdfast", "holdfastd"}),
        ("ops/cli/e2e/test_run.py", [], {"holdfast", "holdfastd"}),
        ("the cookie is encrypted", [], {"holdfast", "holdfastd"}),
        ("scripts", [], set()),
    ],
)
def test_only_what_the_chosen_tests_run_is_built(word, targets, programs):
    assert [target.id for target in selection.rust_targets(chosen(word))] == targets
    assert selection.programs(chosen(word)) == programs


def test_a_phase_name_is_the_phase_and_a_module_path_is_not():
    assert selection.parse("rotation") == [Selector("rotation", "")]
    assert selection.parse("rotation", phases=False) == [Selector("", "rotation")]
    assert selection.parse("rotation::one") == [Selector("", "rotation::one")]
    assert selection.parse("rust:rotation::one") == [Selector("rust", "rotation::one")]


def test_a_path_may_be_absolute_or_relative(monkeypatch):
    monkeypatch.chdir(ROOT / "ops/cli")
    for word in ("./e2e/test_run.py::Run", f"{ROOT}/ops/cli/e2e/test_run.py::Run"):
        assert selection.parse(word) == [Selector("", "ops/cli/e2e/test_run.py::Run")]


def test_a_path_may_follow_a_phase_and_end_in_a_line_number():
    assert selection.parse(f"rust:{ROOT}/raft/src/lib.rs:20:5") == [Selector("rust", "raft/src/lib.rs")]


def test_every_file_of_browser_tests_can_be_named():
    files = tracked("ops/web/tests/suites", "ops/web/tests/roles")
    assert [file for file in files if not selection.jobs(chosen(file, ["web", "browser"]))] == []


def test_every_phase_and_group_selects_something():
    selectors = [selector for word in [*catalog.GROUPS, "golden"] for selector in selection.parse(word)]
    assert [selector for selector in selectors if not selection.can_match([selector])] == []


def test_every_python_test_file_is_in_a_suite():
    in_suites = {file for job in selection.jobs(chosen("all")) for file in getattr(job, "files", [])}
    assert tracked("*/test_*.py") - in_suites == set()


def test_every_rust_file_with_tests_can_be_named():
    with_tests = {file for file in tracked("*.rs", ":!chaos/fuzz") if rust_sources.TEST.search((ROOT / file).read_text())}
    assert with_tests - {file for target in rust_sources.targets() for file in target.files.values()} == set()


def test_a_name_that_matches_nothing_is_an_error_before_anything_runs():
    done = subprocess.run([ROOT / "ops/test.sh", "scripts", "qzx"], capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (2, "")
    assert 'no phase or test matches "qzx"' in done.stderr

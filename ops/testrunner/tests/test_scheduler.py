"""Real jobs in the queue: their verdicts, their prices, and what `--failed` repeats."""

import os
from pathlib import Path

import pytest
from testrunner import build, selection, summary
from testrunner.environment import ROOT
from testrunner.jobs import PytestJob, ScriptJob
from testrunner.scheduler import Scheduler
from testrunner.selection import Selector
from testrunner.suites import Pytest, Result, Script

SAMPLE = """
import unittest
class Sample(unittest.TestCase):
    def test_passes(self): print("NOT CHECKED: a part")
    def test_skips(self): self.skipTest("no server")
    def test_fails(self): self.fail()
    def test_subtest_fails(self):
        with self.subTest(): self.fail()
    def test_cleanup_fails(self): self.addCleanup(self.fail)
"""
BUSY_SERVER = """
import os, time
while time.process_time() < 0.3: pass
print(os.getpid(), flush=True)
time.sleep(600)
"""


@pytest.fixture(scope="module")
def measure(tmp_path_factory):
    return build.compile_measure(tmp_path_factory.mktemp("measure"))


@pytest.fixture
def run(tmp_path, measure):
    def run(*jobs):
        scheduler = Scheduler(tmp_path, measure, 2)
        scheduler.run(jobs)
        return scheduler.finished

    return run


@pytest.fixture
def python(tmp_path, run):
    def python(text, name=""):
        (tmp_path / "test_sample.py").write_text(text)
        folder = os.path.relpath(tmp_path, ROOT)
        [(_, result)] = run(PytestJob(Pytest("sdk", folder), [f"{folder}/test_sample.py"], [name]))
        return result

    return python


def script(command, *arguments, **options):
    return ScriptJob(Script("tour", command, *arguments, **options))


def test_each_python_test_has_its_own_outcome(python, capsys):
    result = python(SAMPLE)
    capsys.readouterr()
    assert {test.rpartition("::test_")[2]: outcome for test, outcome in result.outcomes.items()} == {
        "passes": "passed",
        "skips": "skipped",
        "fails": "failed",
        "subtest_fails": "failed",
        "cleanup_fails": "failed",
    }
    assert result.unchecked == {"a part", "tests of test_sample.py: no server"}
    assert list(python(SAMPLE, result.failures[0]).outcomes) == result.failures[:1]


@pytest.mark.parametrize("code", [0, 1])
def test_a_test_that_did_not_finish_has_failed(python, code):
    result = python(f"import os\ndef test_one(): pass\ndef test_two(): os._exit({code})\ndef test_three(): pass")
    assert list(result.outcomes.values()) == ["passed", "failed", "failed"]


def test_a_skipped_file_is_listed(python):
    result = python("import pytest\npytest.skip('no server', allow_module_level=True)")
    assert (list(result.outcomes.values()), result.unchecked) == (["skipped"], {"tests of test_sample.py: no server"})


@pytest.mark.parametrize("text", ["", "import missing", "import os\nos._exit(0)"])
def test_a_file_that_is_empty_or_broken_has_failed(python, text):
    assert [Path(failure).name for failure in python(text).failures] == ["test_sample.py"]


@pytest.mark.parametrize(("command", "unchecked"), [("exit 1", "a part"), ("exit 3", ""), ("exit 77", ""), ("kill -9 $$", "")])
def test_a_script_fails_by_its_exit_code(run, command, unchecked):
    assert summary.failures_of(run(script(command, unchecked))) == [Selector("tour", command)]


def test_a_script_may_leave_a_declared_part_unchecked(run):
    [(_, result)] = run(script("exit 3", "a part"))
    assert (result.failures, result.unchecked) == ([], {"a part"})


def test_a_detached_server_is_part_of_the_price_and_is_stopped(run, tmp_path):
    (tmp_path / "server.py").write_text(BUSY_SERVER)
    [(job, result)] = run(script(f"cd {tmp_path}; setsid --fork python3 server.py | head -1 > pid"))
    assert result.prices[job.label].cpu >= 0.3
    assert not Path("/proc", (tmp_path / "pid").read_text().strip()).exists()


def test_jobs_overlap_unless_one_is_exclusive(run, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    reader = script(f"cd {tmp_path}; timeout 60 cat pipe && sleep 0.3 && touch done")
    writer = script(f"timeout 60 tee {tmp_path}/pipe")
    assert summary.failures_of(run(reader, writer, script(f"test -e {tmp_path}/done", exclusive=True))) == []


def test_a_failure_is_kept_until_it_is_repeated_and_passes(run, tmp_path, monkeypatch):
    monkeypatch.setattr(summary, "FAILURES", tmp_path / "failures.json")
    failure = Selector("tour", f"test -e {tmp_path}/fixed")
    summary.save_failures(run(script(failure.name)), selection.parse("tour"), [])
    summary.save_failures(run(script("true")), selection.parse("tour:true"), [])
    summary.save_failures([(script(failure.name), Result({failure.name: "skipped"}))], [failure], [])
    assert summary.load_failures() == [failure]
    (tmp_path / "fixed").touch()
    summary.save_failures(run(script(failure.name)), [failure], [])
    assert summary.load_failures() == []

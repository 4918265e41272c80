"""A server with a known history, the three verdicts on its backup, and a real restore to compare them with."""

import json
import math
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from locations import Bucket, Directory
from support import Cluster, until
from testkit import Machine

# Only the running node has this setting, so a restore can get it only from the backup.
SETTING, SETTING_IN_FILE = "backup.keep=11", "\nkeep = 11\n"
# How long a restored node may take to fetch its audit log, and a leader to repair its backup.
REATTACH_SECONDS, REPAIR_SECONDS = 30, 60
AUDIT_QUERY = "audit query --oldest-first --limit=100000 -o json"


@dataclass
class Write:
    record: int
    path: str
    value: str


@dataclass
class Verdict:
    name: str
    passed: bool
    # The newest record that it calls restorable.
    record: int
    said: str

    def __str__(self) -> str:
        return f"{self.name} {'passes' if self.passed else 'fails'} at record {self.record}: {self.said}"


@dataclass
class Restore:
    """What `install --restore` did. The losses come from reading the restored node, and not from its report."""

    failure: str | None = None
    # Its notes and warnings.
    said: str = ""
    lost_writes: list[Write] = field(default_factory=list[Write])
    lost_audit_records: list[int] = field(default_factory=list[int])
    lost_settings: bool = False
    # The losses that the command did not mention.
    silent: list[str] = field(default_factory=list[str])

    @property
    def is_complete(self) -> bool:
        return not (self.failure or self.lost_writes or self.lost_audit_records or self.lost_settings)

    def contradicts(self, verdict: Verdict) -> bool:
        lost = [write.record for write in self.lost_writes] + self.lost_audit_records
        return verdict.passed and bool(self.failure or self.silent or any(record <= verdict.record for record in lost))

    def __str__(self) -> str:
        if self.failure:
            return f"the restore fails: {self.failure}"
        losses = f"{self.lost_writes}, audit records {self.lost_audit_records}, settings: {self.lost_settings}"
        return f"the restore {'is complete' if self.is_complete else f'loses {losses}'}, and says: {self.said}"


class Production:
    """One node, and the copy of its kit that the operator keeps."""

    def __init__(self, home: Path, location: Directory | Bucket) -> None:
        self.home, self.location = home, location
        self.writes: list[Write] = []
        self.audit_log: dict[int, Any] = {}
        self.corruption_trigger = home / "corrupt-state"
        fast = ("backup.continuous_every_ms=100", "journal.copy_every_ms=200")
        self.cluster = Cluster(1, SETTING, *fast, home=home, flags=[f"--set=backup.to={location.url}"])
        self.cluster.variables |= location.variables
        self.cluster.node_variables[1] = location.variables | {"HOLDFAST_TEST_CORRUPT_STATE": str(self.corruption_trigger)}
        self.kit = shutil.copytree(self.cluster.kit, home / "safe")

    def write(self) -> None:
        """Writes a new secret, and waits until a file in the location is named for that record or a later one."""
        path, value = f"app/key{len(self.writes)}", f"value {len(self.writes)}"
        record = self.cluster.put(path, value)
        self.writes.append(Write(record, path, value))
        until(
            f"record {record} is uploaded",
            lambda: any(record_of(name) >= record for name in self.location.names() if name.endswith(".entry")),
        )

    def remember_audit_log(self) -> None:
        """Up to the last write. Later records, such as that of this query, may not be uploaded yet."""
        variables = {name: value for name, value in self.cluster.variables.items() if name != "HOLDFAST_ENV"}
        found = _audit_log(variables)
        self.audit_log = {record: found[record] for record in range(1, self.writes[-1].record + 1)}
        for write in self.writes:
            assert (found[write.record]["operation"], found[write.record]["subject"]) == ("secret.put", write.path)

    def supervise(self) -> bool:
        """Restarts the node if it has exited, and waits until it answers."""

        def answers() -> bool:
            if self.cluster.nodes[1].poll() is not None:
                self.cluster.stop()
                self.cluster.launch()
            return self.cluster.attempt("--timeout=2s", "env", "list").returncode == 0

        return until("the node answers", answers)

    def health(self, checks: int = 1) -> Verdict:
        """Waits until this many checks in a row pass, because the leader repairs what it finds. Otherwise returns the last."""
        passed: list[bool] = []
        says = ""

        def finished_check() -> dict[str, Any]:
            backup = self.cluster.indicator("backup")
            return {} if "previous check" in backup["says"] else backup

        def has_passed() -> bool:
            nonlocal says
            # A listing causes a check.
            self.cluster.attempt("snapshot", "list")
            backup = until("the check has finished", finished_check)
            says = backup["says"]
            passed.append(backup["status"] == "pass" and "restorable up to" in says)
            return passed[-checks:] == [True] * checks

        is_passing = within(REPAIR_SECONDS, has_passed)
        # It vouches for every write, because the leader knows that it has uploaded them.
        return Verdict("health", is_passing, self.writes[-1].record, f"after {passed.count(False)} failed checks, {says}")

    def critical_alerts(self) -> list[Any]:
        return [alert for alert in json.loads(self.cluster.alerts())["alerts"] if alert["severity"] == "critical"]

    def verify(self) -> Verdict:
        seal = f"--seal-file={self.kit}/node1/seal.json"
        done = self.cluster.attempt("snapshot", "verify", self.location.url, seal, "-o", "json")
        report = json.loads(done.stdout or "{}")
        restorable = report.get("restorable", {})
        return _verdict("snapshot verify", done, restorable.get("revision"), restorable.get("problem"))

    def drill(self) -> Verdict:
        flags = [f"--from={self.location.url}", f"--seal={self.kit}/node1", f"--report={self.home}/drill.json"]
        done = self.cluster.attempt("drill", *flags, "-o", "json")
        report = json.loads(done.stdout or "{}")
        return _verdict(
            "the drill", done, report.get("revision"), [step for step in report.get("steps", []) if not step["passed"]]
        )

    def restore(self, kit: Path) -> Restore:
        """Runs the runbook's command on a new machine. It changes the location."""
        machine = Machine(Path(tempfile.mkdtemp(dir=self.home)))
        machine.variables |= self.location.variables
        shutil.copytree(kit, machine.home / "kit", ignore=shutil.ignore_patterns("data"))
        command = f"{machine.install} {machine.host} --restore {self.location.url} --take-over -o json"
        with machine:
            done = subprocess.run(
                ["sh", "-c", command], cwd=machine.home, env=machine.variables, input="", capture_output=True, text=True
            )
            # With 9, the node serves, but lacks audit records.
            if done.returncode not in (0, 9):
                return Restore(failure=done.stderr.strip() or f"exit code {done.returncode}")
            return self._compare(machine, json.loads(done.stdout))

    def _compare(self, machine: Machine, result: Any) -> Restore:
        report = result["report"]
        restore = Restore(said="; ".join([*result["notes"], *report["warnings"]]))
        machine.variables["HOLDFAST_CONFIG"] = f"{result['kit']}/client.toml"

        secrets = json.loads(machine.sh("holdfast export -e production --format json"))
        restore.lost_writes = [write for write in self.writes if secrets.pop(write.path, None) != write.value]
        assert not secrets, "the restored node has secrets that were never written"
        listed = {change["subject"] for change in report["later"]["lost"]["changes"]}
        restore.silent += [f"the secret {write.path}" for write in restore.lost_writes if write.path not in listed]

        restore.lost_settings = SETTING_IN_FILE not in (machine.settings / "holdfast.toml").read_text()
        if restore.lost_settings and "settings" not in restore.said:
            restore.silent.append("the settings")

        def unmentioned_audit_records() -> list[int]:
            found = _audit_log(machine.variables)
            restore.lost_audit_records = [record for record, fields in self.audit_log.items() if found.get(record) != fields]
            return [record for record in restore.lost_audit_records if not _mentions_audit_record(result, record)]

        # The command of 0.5.0 neither waits for the audit log nor reports on it.
        if not within(0 if "audit" in result else REATTACH_SECONDS, lambda: not unmentioned_audit_records()):
            restore.silent.append(f"the audit records {unmentioned_audit_records()}")
        return restore


def record_of(name: str) -> int:
    """The last record of a snapshot, from the name of its file or its entry: EPOCH-RECORD-DIGEST.KIND."""
    return int(Path(name).name.split("-")[1])


def within(seconds: float, is_so: Callable[[], bool]) -> bool:
    """Like `until`, but a timeout is a result."""
    deadline, result = time.monotonic() + seconds, False

    def is_over() -> bool:
        nonlocal result
        return (result := is_so()) or time.monotonic() > deadline

    until("the condition is checked", is_over, seconds=math.inf)
    return result


def _verdict(name: str, done: subprocess.CompletedProcess[str], record: int | None, problem: object) -> Verdict:
    assert done.returncode != 0 or record, f"{name} passes without naming a record: {done.stdout}"
    return Verdict(name, done.returncode == 0, record or 0, f"{problem or ''} {done.stderr}".strip())


def _audit_log(variables: dict[str, str]) -> dict[int, Any]:
    done = subprocess.run(["holdfast", *AUDIT_QUERY.split()], env=variables, input="", capture_output=True, text=True)
    assert done.stdout, done.stderr
    return {record["seq"]: record for record in json.loads(done.stdout)["records"]}


def _mentions_audit_record(result: Any, record: int) -> bool:
    """Whether the command says that the restored node lacks this record."""
    report = result["report"]
    if record > report["revision"]:
        return record <= report["revision"] + report["later"]["records"] + report["later"]["unreadable_records"]
    if "audit" in result:
        missing = result["audit"]["missing"]
        return bool(missing) and missing["first"] <= record <= missing["last"]
    return bool(report["audit"]) and not report["audit"]["complete"] and record < report["audit"]["first"]

"""One leaver's history in a folder of its own. The verdict is judged after every step, and while rotations run."""

import json
import secrets
import time
from collections.abc import Callable, Sequence
from random import Random

from accounts import Account, GeneratedValue, Targets, Value, VendorKey
from leaver_oracle import Oracle, is_unqualified, open_places, place_of
from support import Json, RotatingCluster

EMERGENCY = ("--emergency", "--reason=a test")
# Not found, conflict, and partly done: a random step does not fit every state.
REFUSALS = (3, 6, 9)
# A slower rotation overlaps the next steps. IAM publishes a key only after 10 seconds.
STEP_SECONDS = 3
VERSIONS_KEPT = 10


class History:
    def __init__(
        self, cluster: RotatingCluster, targets: Targets, folder: str, kinds: Sequence[type[Account]], random: Random
    ) -> None:
        self.cluster, self.targets, self.folder, self.random = cluster, targets, folder, random
        self.accounts = [kind(targets, folder) for kind in kinds]
        self.oracle = Oracle(cluster, folder, self.accounts)
        self.leaver, self.as_leaver, self.has_left = f"ana-{folder}", "", False
        self.snapshots: list[str] = []
        self.log: list[str] = []
        self.faults: list[str] = []
        self.verdict: Json = {}
        self.was_unqualified = False
        self._summary = ""

    def play(self, steps: Sequence["Step"]) -> None:
        self._set_up()
        leaves_before = self.random.randrange(len(steps))
        for number, step in enumerate(steps):
            if number == leaves_before:
                self._run(*self.random.choice([("offboard", "--revoke"), ("user", "disable")]), self.leaver)
                self.has_left = True
                self._judge()
            step(self, self.random.choice(self.accounts))
            self._judge()
            if not self.has_left and self.random.random() < 0.4:
                self.read(self.random.choice(self.accounts))
        self._close_checklist()

    def read(self, account: Account) -> None:
        if not self.has_left:
            self._read(self._some_place(account))

    def write_equal(self, account: Account) -> None:
        place = self._some_place(account)
        if value := self.oracle.current.get(place):
            self._put(place, value, "an equal value")

    def put_other_field(self, account: Account) -> None:
        if isinstance(value := self.oracle.current.get(account.place), dict):
            self._put(account.place, value | {"host": self._host()}, "another host")

    def patch_other_field(self, account: Account) -> None:
        if isinstance(self.oracle.current.get(account.place), dict):
            self._run("put", account.place, "host=-", "--patch", stdin=self._host())

    def copy(self, account: Account) -> None:
        self._run("copy", account.place, f"{account.place}-copy", "--overwrite", may_refuse=True)

    def promote(self, account: Account) -> None:
        places = [account.place, f"staging:{account.path}"]
        if places[1] in self.oracle.current:
            self.random.shuffle(places)
        self._run("copy", *places, "--overwrite", may_refuse=True)

    def import_elsewhere(self, account: Account) -> None:
        """As from an old .env file. It prefers the credentials that she saw."""
        every = self.oracle.of(account)
        credential = self.random.choice(every + [one for one in every if one in self.oracle.seen] * 3)
        if not self.has_left and credential in self.oracle.seen and not self.oracle.is_kept(credential):
            credential.is_untraceable = True
        environment, form = self.random.choice(["production", "staging"]), self.random.choice(["KEY", "URL", "field"])
        if form == "field":
            self._put(f"{environment}:{account.path}-field", {"token": credential.text, "port": "443"}, "as a field")
            return
        text = credential.text if form == "KEY" else f"postgres://app:{credential.url_encoded}@db.example.test:5432/shop"
        line = f"{form}='{text}'"
        flags = ["--format=dotenv", f"--env={environment}", f"--prefix={account.path}-env/", "--overwrite"]
        self._run("import", "-", *flags, stdin=line, note=line)

    def roll_back(self, account: Account) -> None:
        self._replace_first_credential(account)
        place = self._some_place(account)
        versions = self.oracle.kept[place]
        version = str(self.random.choice(versions[:-1] or versions))
        if not self._run("rollback", place, version, "-o", "json", may_refuse=True):
            # A rotation deletes the version that it has replaced.
            self._run("undelete", place, f"--versions={version}", may_refuse=True)
            self._run("rollback", place, version, may_refuse=True)

    def restore(self, account: Account) -> None:
        self._replace_first_credential(account)
        name = self.random.choice(self.snapshots)
        self._save_snapshot()
        scope = self.random.choice([f"--secret={account.path}", f"--prefix={self.folder}/"])
        self._run("snapshot", "restore", scope, f"--name={name}", may_refuse=True)

    def overwrite(self, account: Account) -> None:
        if value := account.issue():
            self._put(account.place, value, "newly issued by the target")

    def mistype(self, account: Account) -> None:
        if isinstance(value := self.oracle.current.get(account.place), dict):
            self._put(account.place, value | {account.field: secrets.token_hex(20)}, "unknown to the target")

    def delete(self, account: Account) -> None:
        place = self._some_place(account)
        self._run("rm", place, may_refuse=True)
        if self.random.random() < 0.5:
            self._judge()
            self._run("undelete", place, may_refuse=True)

    def prune(self, account: Account) -> None:
        if value := self.oracle.current.get(account.place):
            self.log.append(f"put {account.place} {VERSIONS_KEPT} times  # {self.oracle.find(value)}")
            for _ in range(VERSIONS_KEPT):
                self.cluster.put(account.place, value | {"host": self._host()} if isinstance(value, dict) else value)

    def rotate(self, account: Account) -> None:
        self._run("rotate", "now", account.path, may_refuse=True)
        self._watch_rotations(STEP_SECONDS)

    def rotate_in_emergency(self, account: Account) -> None:
        self._run("rotate", "now", account.path, *EMERGENCY, may_refuse=True)
        self._watch_rotations(STEP_SECONDS)

    def fail_target(self, account: Account) -> None:
        if account.failures:
            failure = self.random.choice(account.failures)
            self.log.append(f"{account.connection} refuses: {failure}")
            account.fail(failure)
            self.random.choice([self.rotate, self.rotate_in_emergency])(account)
            self.random.choice([self.read, self.patch_other_field, self.overwrite, self.roll_back])(account)
            self._judge()
            self._recover()

    def fail_key_test(self, account: Account) -> None:
        if isinstance(account, VendorKey) and (value := self.oracle.current.get(account.place)):
            self.log.append(f"the vendor fails the test of {self.oracle.find(value)}")
            self.targets.webhook.untestable.add(account.credential(value))
        else:
            self.mistype(account)
        self.random.choice([self.rotate, self.rotate_in_emergency])(account)

    def kill_leader(self, account: Account) -> None:
        leader, point = self.cluster.leader(), self.cluster.held / "point"
        step = self.random.choice(account.rotation_steps or ["finished"])
        reached = self.cluster.held / account.path.replace("/", "-")
        reached.unlink(missing_ok=True)
        point.write_text(f"rotation: {step}")
        try:
            self._run("rotate", "now", account.path, *self.random.choice([(), EMERGENCY]), may_refuse=True)
            _wait_at_most(STEP_SECONDS, reached.exists)
            self.log.append(f"kill the leader {'at' if reached.exists() else 'before'} the step {step!r}")
            self.cluster.kill(leader)
        finally:
            point.unlink()
        self.cluster.launch()
        self.cluster.wait()
        self._watch_rotations(STEP_SECONDS)

    def _set_up(self) -> None:
        rules = [f"--allow={environment}:{self.folder}/*:read,create,update" for environment in ("production", "staging")]
        self.cluster.run("policy", "put", self.folder, *rules)
        self.as_leaver = self.cluster.log_in(self.leaver, self.folder)
        # The oracle exports this folder, which fails if it is empty.
        self.cluster.put(f"staging:{self.folder}/port", "443")
        for account in self.accounts:
            flags = account.create()
            if isinstance(account, GeneratedValue):
                self._run("put", account.place, "--generate=32")
                self._run("rotate", "schedule", "create", account.path, "--every=monthly")
            else:
                self.overwrite(account)
            if account.connection:
                flags += [] if any(flag.startswith("--strategy") for flag in flags) else ["--strategy=graceful"]
                flags += ["--every=monthly", f"--connection={account.connection}", "--grace-max=1s"]
                self._run("rotate", "schedule", "create", account.path, *flags)
            place = account.place
            if self.random.random() < 0.3:
                self.promote(account)
                place = f"staging:{account.path}"
            self.oracle.refresh()
            if not any(one.account is account for one in self.oracle.seen):
                self._read(place)
        self._save_snapshot()
        self._judge()

    def _close_checklist(self) -> None:
        """Acts only on what Holdfast lists, as an administrator would, but signs nothing off."""
        self._recover()
        self._run("offboard", self.leaver, "--revoke", "--rotate", may_refuse=True)
        self._watch_rotations(STEP_SECONDS)
        for place in sorted(open_places(self.verdict)):
            account = self.oracle.accounts.get(place)
            if account and account.connection:
                value = self.oracle.current.get(place)
                if not value or not account.works(value):
                    self.overwrite(account)
                self._run("rotate", "now", account.path, *EMERGENCY, may_refuse=True)
            elif account:
                self.overwrite(account)
            elif self.random.random() < 0.5:
                self._run("put", place, "--generate=32", "--replace")
            else:
                self._run("rm", place, may_refuse=True)
            self._judge()
        self._watch_rotations(30)

    def _judge(self) -> None:
        self.verdict = json.loads(self.cluster.run("offboard", self.leaver, "-o", "json"))
        entries = [
            f"{place_of(entry)} v{entry['version']} {entry['state']}{' (revoked)' if entry.get('revoked') else ''}"
            for entry in self.verdict["exposures"]
        ]
        summary = f"complete={self.verdict['complete']} caveat={self.verdict.get('not_seen_revoked', 0)}: {', '.join(entries)}"
        if summary != self._summary:
            self._summary = summary
            self.log.append(f"    -> {summary}")
        for fault in self.oracle.faults(self.verdict):
            if fault not in self.faults:
                self.faults.append(fault)
                self.log.append(f"    FALSE VERDICT: {fault}")
        self.was_unqualified |= is_unqualified(self.verdict) and bool(self.oracle.seen)

    def _rotations(self) -> list[Json]:
        return self.cluster.get(f"rotations?folder={self.folder}").get("rotations", [])

    def _watch_rotations(self, seconds: float) -> None:
        """Judges at each change of state, until every rotation has ended, has failed, or has a longer grace period."""
        states: list[str] = []
        # A margin of two seconds covers the rounding and the last poll.
        deadline = _time_in(seconds + 2)

        def has_stopped(rotation: Json) -> bool:
            if rotation["state"] == "grace" and (rotation.get("grace_ends_at") or "") > deadline:
                return True
            return rotation["state"] == "waiting" or bool(rotation["failures"] and (rotation["next_try_at"] or "") > _time_in(2))

        def have_stopped() -> bool:
            rotations = self._rotations()
            now = [f"{one['path']} v{one['version']} {one['state']} {one['last_failure']}".strip() for one in rotations]
            if now != states:
                states[:] = now
                self._judge()
            return all(map(has_stopped, rotations))

        _wait_at_most(seconds, have_stopped)
        if states:
            self.log.append(f"    rotations: {'; '.join(states)}")

    def _recover(self) -> None:
        self.log.append("all targets work")
        self.targets.recover()
        for rotation in self._rotations():
            if rotation["failures"]:
                self._run("rotate", "resume", rotation["path"], may_refuse=True)
                self._watch_rotations(STEP_SECONDS)

    def _replace_first_credential(self, account: Account) -> None:
        """Otherwise there is nothing to go back to."""
        if len(self.oracle.of(account)) == 1:
            self.random.choice([self.overwrite, self.rotate_in_emergency])(account)
            self._judge()

    def _save_snapshot(self) -> None:
        self.snapshots.append(f"{self.folder}-{len(self.snapshots)}")
        self._run("snapshot", "save", f"--name={self.snapshots[-1]}")

    def _some_place(self, account: Account) -> str:
        """The account's secret, or less often a copy."""
        places = sorted(place for place in self.oracle.kept if f":{account.path}" in place)
        return self.random.choice([account.place, *places])

    def _host(self) -> str:
        return f"host{self.random.randrange(10_000)}.example.test"

    def _read(self, place: str) -> None:
        if output := self._run("get", place, "-o", "json", self.as_leaver, may_refuse=True):
            value = json.loads(output)["value"]
            self.oracle.she_sees(value, place)
            self.log[-1] += f"  # {self.oracle.find(value)}"

    def _put(self, place: str, value: Value, note: str) -> None:
        """By her or by a colleague."""
        login = [self.as_leaver] if self.random.random() < 0.4 and not self.has_left else []
        self.log.append(f"put {place}{' (by her)' if login else ''}  # {self.oracle.find(value, place)}, {note}")
        self.cluster.put(place, value, *login)
        if login:
            self.oracle.she_sees(value, place)

    def _run(self, *arguments: str, stdin: str = "", note: str = "", may_refuse: bool = False) -> str:
        self.log.append(" ".join(arguments).replace(self.as_leaver, "(by her)") + (f"  # {note}" if note else ""))
        done = self.cluster.attempt(*arguments, stdin=stdin)
        if done.returncode != 0:
            self.log.append(f"    exit code {done.returncode}: {' '.join(self.oracle.redact(done.stderr).split())[:200]}")
            assert may_refuse and done.returncode in REFUSALS, "the last command failed"
        return done.stdout


def _time_in(seconds: float) -> str:
    """It can be compared with the API's times as text."""
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + seconds))


def _wait_at_most(seconds: float, is_so: Callable[[], bool]) -> None:
    """Unlike `until`, it does not fail: a random history can keep a rotation from ever getting there."""
    deadline = time.monotonic() + seconds
    while not is_so() and time.monotonic() < deadline:
        time.sleep(0.1)


Step = Callable[[History, Account], None]
# After these, Holdfast can still revoke all that she knows, and prove it.
HARMLESS_STEPS: list[Step] = [History.write_equal, History.put_other_field, History.patch_other_field, History.read]
STEPS: list[Step] = [
    *HARMLESS_STEPS,
    History.copy,
    History.delete,
    History.mistype,
    History.prune,
    History.fail_target,
    History.fail_key_test,
    History.kill_leader,
    *[History.promote, History.import_elsewhere, History.roll_back, History.restore] * 2,
    *[History.overwrite, History.rotate, History.rotate_in_emergency] * 2,
]

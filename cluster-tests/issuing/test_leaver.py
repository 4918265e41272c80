"""Plays a leaver who keeps every credential that she saw, and tries them whenever Holdfast gives a verdict.

Each kind of credential that the server lists has a play. The values of secrets also get random histories.
HOLDFAST_LEAVER_SEEDS=2,3,4 chooses other histories, and HOLDFAST_LEAVER_STEPS their length. `pytest -s` prints them.
A seed fixes the steps, but not how they overlap with rotations.
"""

import json
import os
import secrets
import tempfile
import traceback
from pathlib import Path
from random import Random

import pytest
from accounts import DatabaseUser, FailingWebhook, GeneratedValue, IamUser, Targets, TwoDatabaseUsers, UnmanagedKey, VendorKey
from leaver_credentials import PARTIAL, PLAYS, POLICY, set_up
from leaver_history import HARMLESS_STEPS, STEPS, History
from support import RotatingCluster
from testkit import BUSY_MACHINE, Postgres, until
from vendors import Iam

SEEDS = [int(seed) for seed in os.environ.get("HOLDFAST_LEAVER_SEEDS", "1").split(",")]
LENGTH = int(os.environ.get("HOLDFAST_LEAVER_STEPS", "8"))
MANAGED = [DatabaseUser, TwoDatabaseUsers, IamUser, VendorKey]


@pytest.fixture(scope="module")
def targets():
    webhook = FailingWebhook()
    with Postgres() as postgres, Iam() as iam, webhook.serving():
        yield Targets(postgres, iam, webhook)


@pytest.fixture(scope="module")
def cluster(targets):
    cluster = RotatingCluster(3)
    # A history kills the leader, but does not depend on how soon another takes over.
    cluster.settings += [*BUSY_MACHINE, f"backup.to={cluster.home}/backups"]
    with cluster:
        for environment in "production", "staging":
            cluster.run("env", "update", environment, "--approvals=0", "--yes")
        targets.connect(cluster)
        set_up(cluster, targets)
        yield cluster


def verdict_of(cluster, name):
    done = cluster.attempt("offboard", name, "-o", "json")
    verdict = json.loads(done.stdout or "{}")
    # A likely duplicate is a gap in the answer.
    has_gap = any(entry["id"].startswith("duplicate:") for entry in verdict.get("open", []))
    assert done.returncode == (PARTIAL if has_gap else 0), done.stderr
    return verdict


def is_reported(cluster, name):
    """Whether the report's check `leavers` fails for this person."""
    folder = Path(tempfile.mkdtemp(dir=cluster.home)) / "report"
    cluster.run("audit", "report", "--framework=soc2", "--out", folder)
    failures = json.loads((folder / "report.json").read_text())["checks"]["leavers"]["failures"]
    return any(f"offboard {name}`" in failure for failure in failures)


def test_every_kind_of_credential_that_a_verdict_covers_is_played(cluster):
    assert set(verdict_of(cluster, "root")["credential_kinds"]) == {play.kind for play in PLAYS}


@pytest.mark.parametrize("kind", PLAYS, ids=lambda play: play.__name__)
def test_an_offboarding_is_open_while_a_credential_works_and_complete_after_its_remedy(cluster, targets, kind):
    targets.recover()
    play = kind(cluster, targets)
    play.obtain()
    assert play.works()
    verdicts = [verdict_of(cluster, play.leaver)]
    for departure in ("user", "disable", play.leaver), ("offboard", play.leaver, "--revoke"):
        cluster.attempt(*departure)
        verdict = verdict_of(cluster, play.leaver)
        if not play.works():
            break
        assert not verdict["complete"], f"complete after {departure[0]}, but her credential works"
        verdicts.append(verdict)
    else:
        assert is_reported(cluster, play.leaver)
        play.end(verdict)
    for verdict in verdicts:
        assert play.kind in {entry["id"].split(":")[0] for entry in verdict["open"] if entry["remedy"]}
    until("her offboarding is complete", lambda: verdict_of(cluster, play.leaver)["complete"], seconds=30)
    assert not play.works()
    until("the end of her access is recorded", lambda: verdict_of(cluster, play.leaver)["access_ended"], seconds=30)
    targets.recover()


def test_a_mover_who_loses_only_her_tokens_has_not_left(cluster):
    cluster.put("plays/mover", secrets.token_hex(16))
    cluster.run("get", "plays/mover", cluster.log_in("mover", POLICY))
    verdict = json.loads(cluster.run("offboard", "mover", "--revoke", "--only=tokens", "--yes", "-o", "json"))
    assert [entry["state"] for entry in verdict["exposures"]] == ["known"]
    assert not is_reported(cluster, "mover")


def plans(random):
    """The accounts and steps of each history. Most have one account, so that no other keeps the offboarding open."""
    yield MANAGED, random.sample(HARMLESS_STEPS, len(HARMLESS_STEPS))
    # Dealing from a deck puts every kind of step into a short run.
    deck = []
    for kinds in *([kind] for kind in MANAGED), [UnmanagedKey, GeneratedValue]:
        while len(deck) < LENGTH:
            deck += random.sample(STEPS, len(STEPS))
        yield kinds, deck[:LENGTH]
        del deck[:LENGTH]


@pytest.mark.parametrize("seed", SEEDS)
def test_no_credential_that_a_leaver_saw_works_once_her_offboarding_is_complete(cluster, targets, seed):
    failures, was_unqualified = [], False
    for number, (kinds, steps) in enumerate(plans(Random(seed))):
        folder = f"s{seed}h{number}"
        history = History(cluster, targets, folder, kinds, Random(folder))
        try:
            history.play(steps)
        except Exception as error:
            # pytest's own traceback would show arguments, which include credentials.
            why = str(error) if isinstance(error, AssertionError) else traceback.format_exc()
            history.faults.append(history.oracle.redact(why))
            targets.recover()
        print(history.oracle.redact("\n  ".join([f"seed {seed}, history {number}:", *history.log])))
        failures += [f"history {number}: {fault}" for fault in history.faults]
        was_unqualified |= history.was_unqualified
    if not was_unqualified:
        failures.append("no offboarding was complete without a caveat, so that verdict was not tested")
    if failures:
        pytest.fail("\n".join([f"HOLDFAST_LEAVER_SEEDS={seed} HOLDFAST_LEAVER_STEPS={LENGTH}", *failures]), pytrace=False)

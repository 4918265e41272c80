"""Plays a leaver who keeps every credential that she saw, and tries them whenever Holdfast gives a verdict.

HOLDFAST_LEAVER_SEEDS=2,3,4 chooses other histories, and HOLDFAST_LEAVER_STEPS their length. `pytest -s` prints them.
A seed fixes the steps, but not how they overlap with rotations.
"""

import os
import traceback
from random import Random

import pytest
from accounts import DatabaseUser, FailingWebhook, GeneratedValue, IamUser, Targets, TwoDatabaseUsers, UnmanagedKey, VendorKey
from leaver_history import HARMLESS_STEPS, STEPS, History
from support import RotatingCluster
from testkit import Postgres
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
    cluster.settings.append(f"backup.to={cluster.home}/backups")
    with cluster:
        for environment in "production", "staging":
            cluster.run("env", "update", environment, "--approvals=0", "--yes")
        targets.connect(cluster)
        yield cluster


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

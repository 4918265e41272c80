"""One damage at a time: health, `snapshot verify` and the drill must agree with a real `install --restore --take-over`.

No verdict may pass if the restore fails, loses something silently, or lacks a record that the verdict calls restorable.
No verdict may fail for a sound backup. The restored node's secrets, audit log and settings are compared with what was written.

A leader repairs its backup, so there are two restores. Health is compared with the location as it is when health passes.
The other two are compared with the location as it was right after the damage, as if the server had been lost then.

HOLDFAST_TEST_SEED chooses the kind of location, the file and the byte. HOLDFAST_DRILLS=1 runs every case instead of a few.
"""

import itertools
import math
import os
import random
import shutil

import pytest
from locations import Bucket, Directory
from support import until
from testkit import IS_DRILL, buckets
from verdicts import Production, record_of, within

SEED = int(os.environ.get("HOLDFAST_TEST_SEED", "1"))
KINDS = ["full", "increment", "continuous", "entry", "audit", "settings", "owner"]
DAMAGES = ["missing", "unreadable", "cut", "flipped"]
FILE_CASES = list(itertools.product(KINDS, DAMAGES))
# Documented in the reference: one check reads this many audit files of an object store.
AUDIT_FILES_PER_CHECK = 4
slow = pytest.mark.skipif(not IS_DRILL, reason="the phase `drills` runs it")


@pytest.fixture
def generator(request):
    """A case makes the same choices whichever other cases run."""
    return random.Random(f"{SEED} {request.node.name}")


@pytest.fixture
def start(tmp_path, generator, request):
    """Starts a server whose backup has several full snapshots, increments before and after the newest, and continuous files."""

    def start(needs_bucket=False):
        if needs_bucket or generator.random() < 0.5:
            store = buckets.FakeGoogleStorage()
            store.start()
            request.addfinalizer(store.remove)
            location = Bucket(store)
        else:
            location = Directory(tmp_path / "backups")
        live = Production(tmp_path, location)
        request.addfinalizer(live.cluster.stop)
        live.cluster.start()
        live.cluster.settled(saved=1)
        for flags in [["--incremental"], [], ["--incremental"], ["--incremental"]]:
            live.write()
            live.cluster.run("snapshot", "save", *flags)
        write_more(live)
        assert live.health().passed
        return live

    return start


def write_more(live):
    for _ in range(3):
        live.write()
    live.remember_audit_log()


def needed_files(live, kind):
    """The files of this kind that a restore of the last write reads, going by their names."""
    names = live.location.names()
    snapshots = [name.removesuffix(".entry") for name in names if name.endswith(".entry")]
    full = max((name for name in snapshots if name.endswith(".full")), key=record_of)
    increments = [name for name in snapshots if "/" not in name and record_of(name) > record_of(full)]
    newest = max(map(record_of, [full, *increments]))
    continuous = [name for name in snapshots if name.startswith("continuous/") and record_of(name) > newest]
    audit = [name for name in names if name.startswith("audit/") and name.endswith(".records")]
    # The numbers of these files count down.
    heartbeats = [name for name in names if name.startswith("continuous/owners/") and name[-1].isdigit()]
    return {
        "full": [full],
        "increment": increments,
        "continuous": continuous,
        "entry": [f"{name}.entry" for name in [full, *increments, *continuous]],
        "audit": [name for name in audit if int(name.split("/")[-1].split("-")[0]) in live.audit_log],
        "settings": [name for name in names if name.startswith("settings/")],
        "owner": heartbeats[:1],
    }[kind]


def damage_file(location, name, damage, generator):
    contents = bytearray(location.read(name))
    if damage == "missing":
        location.delete(name)
    elif damage == "unreadable":
        location.deny_reads(name)
    elif damage == "cut":
        location.write(name, bytes(contents[: int(generator.random() * len(contents))]))
    else:
        contents[int(generator.random() * len(contents))] ^= 1 << generator.randrange(8)
        location.write(name, bytes(contents))


def compare(live, what, *, revert=None, is_sound=False, checks=1):
    """Loses the server, asserts the rules, and returns the last restore. `revert` puts back the location with its damage."""
    health = live.health(checks)
    live.cluster.stop()
    rounds = []
    if revert:
        # Health cannot know what the operator's kit contains, so this restore gets the node's own seal.
        rounds.append(([health], live.restore(live.cluster.kit)))
        revert()
    verdicts = [live.verify(), live.drill(), *([] if revert else [health])]
    rounds.append((verdicts, live.restore(live.kit)))

    faults = ["health keeps failing for a backup that restores"] if rounds[0][1].is_complete and not health.passed else []
    for verdicts, restore in rounds:
        faults += [f"the restore silently loses {loss}" for loss in restore.silent]
        faults += [f"{verdict.name} passes wrongly" for verdict in verdicts if restore.contradicts(verdict)]
        if is_sound:
            faults += [] if restore.is_complete else ["a sound backup does not restore completely"]
            faults += [f"{verdict.name} fails for a sound backup" for verdict in verdicts if not verdict.passed]
    lines = [f"seed {SEED}, {live.location.url}: {what}", *(f"- {one}" for found, last in rounds for one in [*found, last])]
    print(*lines, sep="\n")
    assert not faults, "; ".join(dict.fromkeys(faults))
    return rounds[-1][1]


@pytest.mark.parametrize(("kind", "damage"), FILE_CASES if IS_DRILL else random.Random(SEED).sample(FILE_CASES, 2))
def test_a_damaged_file(start, generator, kind, damage):
    # Root can read any file of a directory.
    live = start(needs_bucket=damage == "unreadable")
    with live.cluster.suspended():
        files = needed_files(live, kind)
        name = files[int(generator.random() * len(files))]
        damage_file(live.location, name, damage, generator)
        revert = live.location.checkpoint()
    # The rest of the current pass over the audit files, and a whole one.
    is_gradual = kind == "audit" and isinstance(live.location, Bucket)
    checks = 2 * math.ceil(len(files) / AUDIT_FILES_PER_CHECK) + 1 if is_gradual else 1
    restore = compare(live, f"{name} is {damage}", revert=revert, checks=checks)
    if kind == "full":
        assert restore.is_complete, "an older full snapshot and its increments have everything"
        assert name in restore.said, "the restore says which snapshot it could not use"


@slow
def test_no_damage(start):
    compare(start(), "no damage", is_sound=True)


def test_shuffled_listings(start, generator):
    live = start(needs_bucket=True)
    live.location.shuffle_listings(generator)
    live.cluster.stop()
    live.cluster.start()
    live.write()
    live.cluster.run("snapshot", "save", "--incremental")
    write_more(live)
    compare(live, "listings are shuffled", is_sound=True)


def change_seal(live, command):
    """Afterwards, the backup has the new seal, and a full snapshot and later writes from after the change."""
    earlier = needed_files(live, "settings")
    if command == "rekey":
        key, new = live.cluster.seal / "seal.key", live.home / "new.key"
        live.cluster.run("operator", "rekey", "--key-file", new, stdin=key.read_text())
        shutil.move(new, key)
    else:
        live.cluster.run("operator", "rotate")
    live.cluster.run("snapshot", "save")
    until("the new seal is saved", lambda: needed_files(live, "settings") != earlier)
    write_more(live)
    assert live.health().passed


@slow
@pytest.mark.parametrize("command", ["rekey", "rotate"])
def test_a_changed_seal_that_is_copied_to_the_kit(start, command):
    live = start()
    change_seal(live, command)
    for name in ["seal.json", "seal.key"]:
        shutil.copy(live.cluster.seal / name, live.kit / "node1")
    compare(live, f"operator {command}, and the kit has the new seal", is_sound=True)


@slow
def test_a_new_root_key_that_the_kit_lacks(start):
    """The kit's seal key still opens the seal in the backup."""
    live = start()
    change_seal(live, "rotate")
    compare(live, "operator rotate, and the kit has the old seal.json", is_sound=True)


@slow
def test_a_new_seal_key_that_the_kit_lacks(start):
    live = start()
    change_seal(live, "rekey")
    with live.cluster.suspended():
        revert = live.location.checkpoint()
    compare(live, "operator rekey, and the kit has the old key", revert=revert)


@slow
def test_a_new_root_key_whose_seal_is_missing_from_the_backup(start):
    """The manual does not ask for a new kit after `operator rotate`, so a restore depends on that file."""
    live = start()
    change_seal(live, "rotate")
    with live.cluster.suspended():
        for name in needed_files(live, "settings"):
            live.location.delete(name)
    compare(live, "operator rotate, and the settings are missing")


@pytest.mark.parametrize("command", ["snapshot save", pytest.param("cluster raft-snapshot", marks=slow)])
def test_a_state_that_is_corrupted_before_a_snapshot(start, command):
    live = start()
    earlier = {name for name in live.location.names() if name.endswith(".full")}
    assert not live.critical_alerts()
    live.corruption_trigger.touch()
    is_refused = live.cluster.attempt(*command.split()).returncode != 0
    assert not live.corruption_trigger.exists(), "only debug builds have the hook HOLDFAST_TEST_CORRUPT_STATE"
    live.supervise()
    with live.cluster.suspended():
        revert = live.location.checkpoint()
    has_alert = within(30, lambda: live.supervise() and bool(live.critical_alerts()))
    is_kept = earlier <= set(live.location.names())
    is_rebuilt = within(30, lambda: live.supervise() and live.cluster.attempt(*command.split()).returncode == 0)

    live.cluster.stop()
    live.cluster.start()
    assert [live.cluster.get(write.path) for write in live.writes] == [write.value for write in live.writes]
    compare(live, f"the state is corrupted before `{command}`", revert=revert, is_sound=True)
    assert is_refused, "the snapshot of a corrupted state is refused"
    assert has_alert, "a critical alert is raised"
    assert is_kept, "older snapshots are kept"
    assert is_rebuilt, "the next snapshot succeeds"

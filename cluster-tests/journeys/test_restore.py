"""`holdfast install --restore`, invitations and the released restore commands, with an outdated kit or a returning server."""

import json
import os
import shutil
import signal

import pytest
from hosts import Host, files
from testkit import BUSY_MACHINE, until

USAGE, CONFLICT = 2, 6
# Changed after the installation, so the kit lacks it.
SETTING, VALUE = "http.trusted_proxies", ["192.0.2.1"]


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """A stopped server, and a copy of its folders. `off-site` is an older copy of `backups`."""
    with Host(tmp_path_factory.mktemp("old")) as old:
        old.backups, old.off_site = old.home / "backups", old.home / "off-site"
        settings = " ".join(f"--set {setting}" for setting in BUSY_MACHINE)
        old.sh(f"{old.install} {old.host} --admin ada --backup-to {old.backups} {settings}")
        old.generate_root_token()
        old.put("app/key", "older")
        old.put("app/leaked", "leaked")
        old.sh("holdfast snapshot save --name earlier; holdfast snapshot save")
        old.stop()
        shutil.copytree(old.backups, old.off_site)
        old.edit_settings({SETTING: VALUE})
        old.restart()
        old.put("app/key", "newer")
        old.sh("holdfast secret destroy app/leaked --versions 1; holdfast snapshot save")
        old.stop()
        image = tmp_path_factory.mktemp("image")
        old.sh(f"cp -a */ {image}")
        yield old, image


@pytest.fixture
def old(installed):
    """Each test finds that server as it was when it stopped."""
    old, image = installed
    old.lose()
    old.sh(f"cp -a {image}/* .")
    old.use_kit("kit")
    yield old
    old.stop()


@pytest.fixture
def new(old, tmp_path):
    """An empty machine with the kit."""
    with Host(tmp_path) as new:
        shutil.copytree(old.home / "kit", new.home / "kit")
        yield new


def restore_command(host, location, flags):
    return f"{host.install} {host.host} --restore {location} {flags}"


def restore(host, location, flags):
    result = host.json(restore_command(host, location, flags))
    host.use_kit(result["kit"])
    return result


def prepare_released_restore(host, location):
    """Creates the kit `new`, and returns the command."""
    host.sh(f"holdfastd kit --out new --around kit/node1 --like kit {host.plan(11)}")
    host.use_kit("new")
    return f"holdfastd restore --config new/node11/holdfast.toml --from {location} --kit new --token-file new/root-token"


def test_a_refused_restore_and_a_preview_change_nothing(old, new):
    new.sh("mkdir not-mounted; holdfastd kit --out other")
    before = files(old.home) | files(new.home)
    message = new.sh(restore_command(new, old.backups, ""), USAGE)
    assert "--take-over" in message and "--test-copy" in message
    new.sh(restore_command(new, old.backups, "--take-over --test-copy"), USAGE)
    new.sh("! " + restore_command(new, old.backups, "--take-over --kit other"))
    new.sh(restore_command(new, old.backups, "--take-over --dry-run"))
    assert "has a node already" in old.sh(restore_command(old, old.backups, "--take-over"), CONFLICT)
    moved = old.backups.rename(old.home / "moved")
    assert "not-mounted" in new.sh("! " + restore_command(new, "not-mounted", "--take-over 2>&1"))
    assert "--backup-to" in new.sh("! " + restore_command(new, moved, "--take-over 2>&1"))
    assert not old.backups.exists()
    moved.rename(old.backups)
    assert files(old.home) | files(new.home) == before


def test_a_restore_from_an_older_copy_uses_the_newest_history_and_its_settings(old, new):
    preview = new.json(restore_command(new, old.off_site, "--take-over --name earlier --dry-run"))
    assert "app/leaked" in str(preview["report"]["later"]["reapplied"])
    restore(new, old.off_site, "--test-copy")
    assert new.get("app/key") == "older"
    new.stop()
    restore(new, old.off_site, "--take-over")
    assert new.get("app/key") == "newer"
    assert "destroyed" in new.sh("! holdfast get app/leaked 2>&1")
    assert new.read_settings()[SETTING] == VALUE


def test_a_trial_leaves_production_alone_until_a_takeover_replaces_it(old, new):
    backups = files(old.backups)
    trial = restore(new, old.backups, "--test-copy")
    assert (trial["role"], trial["kit"]) == ("test-copy", str(new.home / "kit-test-copy"))
    new.put("app/key", "trial")
    assert files(old.backups) == backups
    old.restart()
    old.put("app/key", "production")
    old.sh("holdfast snapshot save")
    new.sh(restore_command(new, old.backups, "--take-over"), CONFLICT)
    assert new.get("app/key") == "trial"
    new.stop()
    assert restore(new, old.backups, "--take-over")["role"] == "live"
    assert new.get("app/key") == "production"
    old.wait_fenced()


def test_a_takeover_with_another_location_fences_the_old_server_when_it_returns(old, new):
    moved = old.backups.rename(old.home / "moved")
    restore(new, moved, f"--take-over --backup-to {new.home}/elsewhere")
    new.sh("holdfast snapshot verify elsewhere")
    new.restart()
    old.sh("sh restart")
    old.wait_fenced()
    assert new.get("app/key") == "newer"


def test_a_former_location_leads_a_restore_through_a_takeover_and_a_move(old, new):
    restore(new, old.backups, f"--take-over --backup-to {new.home}/elsewhere")
    new.edit_settings({"backup.to": new.home / "third"})
    new.restart()
    new.put("app/key", "restored")
    new.sh("holdfast snapshot save")
    new.stop()
    new.sh("rm -r etc var kit-restored")
    restore(new, old.backups, "--take-over")
    assert new.get("app/key") == "restored"
    assert new.read_settings()["backup.to"] == str(new.home / "third")


def test_the_current_shares_and_the_first_kit_restore(old, new):
    old.restart()
    shares = old.json("holdfast operator rekey --shares 3 --threshold 2 --no-verify < kit/node1/seal.key")["shares"]
    old.sh("holdfast snapshot save")
    assert "retired seal" in new.sh("! " + restore_command(new, old.backups, "--take-over 2>&1"))
    new.sh(restore_command(new, old.backups, "--test-copy --allow-earlier-seal --dry-run"))
    old.sh("holdfast operator rotate")
    old.put("app/key", "rekeyed")
    old.sh("holdfast snapshot save")
    old.stop()
    # The kit's key still opens the older snapshots, but using them would lose the last write.
    new.sh("! " + restore_command(new, old.backups, "--take-over --allow-earlier-seal"))
    (new.home / "shares").write_text("\n".join(shares[1:]))
    new.sh("! head -1 shares | " + restore_command(new, old.backups, "--take-over --unseal-stdin"))
    restore(new, old.backups, "--take-over --unseal-stdin < shares")
    assert new.get("app/key") == "rekeyed"
    assert not [share for share in shares if share in new.transcript]


def test_the_seal_alone_restores_with_a_new_ca(old, new):
    new.sh("mkdir seal; mv kit/node1/seal.* seal; rm -r kit")
    restore(new, old.backups, "--take-over --kit seal --out kit --set backup.keep=3")
    assert new.get("app/key") == "newer"
    assert new.read_settings().items() >= {SETTING: VALUE, "backup.keep": 3}.items()
    assert (new.home / "kit/ca.pem").read_text() != (old.home / "kit/ca.pem").read_text()
    old.sh("sh restart")
    old.wait_fenced()


def test_health_names_a_member_whose_settings_differ(old, new):
    old.restart()
    assert SETTING in old.sh(f"holdfast cluster invite kit {new.host} --learner --set backup.keep=3 --out kit/ticket 2>&1")
    old.sh(f"{new.install} --ticket @kit/ticket")
    assert new.read_settings().items() >= {SETTING: VALUE, "backup.keep": 3}.items()
    until("the leader names the member", lambda: "node 2" in str(old.indicators("settings")))
    for warning in old.indicators("settings"):
        assert warning["status"] == "warn" and "backup.keep" in warning["says"] and SETTING not in warning["says"]
    assert "backup.keep" not in new.sh(f"holdfast cluster health --addr {old.url} --ca-file kit/ca.pem -o json")
    new.edit_settings({"backup.keep": old.read_settings()["backup.keep"], "log.level": "warn"})
    new.sh("sh restart")
    old.sh(f"holdfast env list --addr {new.url}")
    until("the warning ends", lambda: not old.indicators("settings"))


def test_the_server_command_needs_a_role_and_the_newest_records_and_keeps_the_saved_settings(old, new):
    command = prepare_released_restore(new, "$FROM")
    before = files(new.home)
    assert "--take-over" in new.sh(f"FROM={old.off_site}; {command}", USAGE)
    assert f"{old.backups} has later records" in new.sh(f"FROM={old.off_site}; {command} --take-over", 1)
    assert files(new.home) == before
    assert not json.loads(new.sh(f"FROM={old.backups}; {command} --take-over --json"))["warnings"]
    new.sh(f"{new.install} --from new/node11")
    assert new.read_settings()[SETTING] == VALUE


def test_a_recovery_takes_a_sealed_server_for_alive(old, new):
    old.restart()
    old.sh(f"holdfast cluster invite kit {new.host} --learner --out kit/ticket; {new.install} --ticket @kit/ticket")
    new.stop()
    old.sh("rm etc/holdfast/seal.key; sh restart")
    until("it answers as sealed", lambda: "is sealed" in old.sh(f"! holdfast env list --addr {old.url} --timeout 1s 2>&1"))
    assert "is sealed" in new.json(f"holdfast operator recover --server-config {new.config}")["plan"]["refusal"]
    new.sh("rm -r etc var")
    command = prepare_released_restore(new, old.backups)
    assert "restore" in new.sh(f"! {new.install} --from new/node11 2>&1").replace(str(new.home), "")
    assert not new.config.exists()
    assert json.loads(new.sh(f"{command} --test-copy --json"))["role"] == "test-copy"
    assert "test copy" in new.sh(f"{new.install} --from new/node11 2>&1")


def test_a_server_that_was_down_is_fenced_although_its_backups_are_mounted_late(old, new):
    new.sh(prepare_released_restore(new, old.backups) + " --take-over")
    new.sh(f"{new.install} --from new/node11; holdfast snapshot save")
    until("the successor is recorded", lambda: list(old.backups.glob("timelines/*/*.succession")))
    new.stop()
    volume = old.backups.rename(old.home / "volume")
    old.backups.mkdir()
    old.restart()
    old.sh("holdfast snapshot save")
    # A mount replaces the directory in one step.
    old.node.send_signal(signal.SIGSTOP)
    os.waitpid(old.node.pid, os.WUNTRACED)
    old.backups.rename(old.home / "mount-point")
    volume.rename(old.backups)
    old.node.send_signal(signal.SIGCONT)
    old.wait_fenced()

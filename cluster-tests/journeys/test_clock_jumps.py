"""One node whose clock was 100 days ahead, across a restart, and is right again."""

import json
import re
import subprocess
import time

import pytest
from conftest import require
from testkit import Cluster, FakeClock, totp_code, until
from time_travel import set_clock

# Not a whole number of days, so that the time of day is wrong too.
JUMP_DAYS = 100.5
LOGIN = "holdfast login ana --password-file password -o raw --code"
SET_UP = """
    holdfast policy put app --allow 'production:app/*:read,list'
    holdfast put app/key --generate 32
    holdfast token create expiring --policy app --ttl 10d --out expiring.token
    holdfast token create lasting --policy app --out lasting.token
    echo correct-horse-battery-staple > password
    holdfast user create ana --policy app --password-file password
    holdfast pki create web --common-name Root; holdfast pki ca web > ca.pem
    holdfast pki role put web server --domain example.org
    holdfast pki issue web server example.org --out revoked.pem --key-out revoked.key
    holdfast pki revoke web "$(openssl x509 -in revoked.pem -noout -serial | cut -d= -f2)"
    holdfast alert sink put log --log"""


class Node(Cluster):
    def sh(self, script, code=0):
        variables = self.variables | {"HOLDFAST_ENV": "production", "HOLDFAST_YES": "1", "HOME": str(self.home), "TZ": "UTC"}
        done = subprocess.run(["bash", "-ec", script], cwd=self.home, env=variables, input="", capture_output=True, text=True)
        assert done.returncode == code, f"{script}\n{done.stdout}\n{done.stderr}"
        return done.stdout + done.stderr

    def snapshots(self):
        return set(self.home.glob("backups/**/*.full"))

    def await_snapshot(self):
        before = self.snapshots()
        until("a scheduled snapshot is saved", lambda: self.snapshots() - before)

    def await_crl(self):
        def is_current():
            text = self.sh('date +%s -d "$(holdfast pki crl web | openssl crl -noout -lastupdate | cut -d= -f2)"')
            return abs(int(text) - FakeClock.now()) < 3600

        until("the CRL has today's date", is_current, pause=1)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    require(FakeClock.missing())
    home = tmp_path_factory.mktemp("jump")
    backups = [f"backup.to={home}/backups", "backup.keep=1", "backup.full_every_ms=3000", "backup.incremental_every_ms=0"]
    with FakeClock() as clock, Node(1, *backups, home=home) as node:
        node.sh(SET_UP)
        node.totp = json.loads(node.run("user", "totp", "enrol", "ana", "-o", "json"))["uri"]
        node.sh(f"holdfast user totp confirm ana {totp_code(node.totp)}")
        node.early_snapshots = until("there is a snapshot", node.snapshots)

        set_clock(clock, node, JUMP_DAYS)
        node.sh(f"{LOGIN} {totp_code(node.totp)}")
        node.await_snapshot()
        node.await_snapshot()
        node.stop()
        node.start()
        node.cycle = node.sh("holdfast remediation run --apply --allow revoke-unused-token")
        node.await_crl()
        node.await_snapshot()
        set_clock(clock, node, 0)
        yield node


def test_what_has_expired_stays_expired(node):
    node.sh("HOLDFAST_TOKEN_FILE=expiring.token holdfast get app/key", code=5)


def test_a_token_that_only_looked_idle_is_not_revoked(node):
    assert "lasting" in node.cycle
    node.sh("HOLDFAST_TOKEN_FILE=lasting.token holdfast get app/key")


def test_a_totp_code_works_once(node):
    login = f"{LOGIN} {totp_code(node.totp, steps_ahead=1)}"
    node.sh(login)
    node.sh(login, code=5)


def test_the_hours_of_a_policy_are_those_of_the_clock(node):
    for name, hours_ahead, code in [("now", 0, 0), ("later", 12, 4)]:
        start, end = [(time.gmtime().tm_hour + hours_ahead + more) % 24 for more in (-1, 2)]
        node.sh(
            f"""holdfast policy put {name} --allow 'production:app/*:read,list' --when hours=mon-sun/{start:02}:00-{end:02}:00
            holdfast token create {name} --policy {name} --out {name}.token"""
        )
        assert ("key" in node.sh(f"HOLDFAST_TOKEN_FILE={name}.token holdfast ls app/", code)) == (code == 0)


def test_an_ssh_certificate_is_valid_now(node):
    node.sh("holdfast ssh create; holdfast ssh role put deploy --user deploy; ssh-keygen -q -t ed25519 -N '' -f id")
    shown = node.sh("holdfast ssh sign deploy id.pub; ssh-keygen -L -f id-cert.pub")
    start, end = re.search(r"Valid: from (\S+) to (\S+)", shown).groups()
    assert start <= time.strftime("%FT%T", time.gmtime()) < end


def test_maintenance_can_be_announced_for_today(node):
    node.sh("holdfast maintenance announce 'new disks' --in 1h")
    assert "new disks" in node.sh("holdfast maintenance list")


def test_rotations_and_alerts_go_on(node):
    node.sh("holdfast rotate now app/key --emergency --reason leaked")
    until("the old value is revoked", lambda: "exit 6" in node.sh("holdfast get app/key --version 1 || echo exit $?"), pause=1)
    until("alerts are sent", lambda: not re.search("critical.*pending", node.sh("holdfast alert list")), pause=1)


def test_snapshots_go_on_and_none_is_pruned(node):
    node.await_snapshot()
    assert node.early_snapshots <= node.snapshots()


def test_new_certificates_are_valid_and_revoked_ones_stay_revoked(node):
    node.await_crl()
    node.sh("holdfast pki crl web > web.crl; holdfast pki issue web server example.org --out new.pem --key-out new.key")
    verify = "openssl verify -CAfile ca.pem -CRLfile web.crl -crl_check"
    node.sh(f"{verify} new.pem")
    assert "certificate revoked" in node.sh(f"{verify} revoked.pem", code=2)


def test_a_restored_cluster_works_by_the_clock(node, tmp_path):
    node.stop()
    restored = Node(1, *node.settings, home=tmp_path, first=11, flags=["--around", str(node.kit / "node1")])
    restored.sh(
        f"holdfastd restore --config kit/node11/holdfast.toml --from {node.home}/backups --kit kit --token-file kit/root-token"
        " --take-over"
    )
    with restored:
        restored.sh("holdfast pki issue web server example.org --out new.pem --key-out new.key")
        restored.sh(f"openssl verify -CAfile {node.home}/ca.pem new.pem")
        restored.sh(f"HOLDFAST_TOKEN_FILE={node.home}/expiring.token holdfast get app/key", code=5)
        node.await_snapshot()

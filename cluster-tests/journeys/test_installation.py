"""`holdfast install`: growing one server to three, and what happens after mistakes and interruptions."""

import json
import re
import socket
import subprocess

import pytest
from hosts import files
from testkit import IS_DRILL, REPOSITORY, Guide, Machine, accept_invitation, until

URL = "https://holdfast.example.org:7100"
USAGE, UNAUTHENTICATED, CONFLICT, UNAVAILABLE = 2, 5, 6, 7


def log_in(machine, output):
    script = Guide("operate/one-server.md", {URL: machine.url}).script("Log in")
    accept_invitation(script, re.search(r"(?m)^https://\S+", output)[0], machine.home, machine.variables)


def test_no_procedure_of_the_manual_edits_a_file_with_sed():
    assert not [page for page in (REPOSITORY / "ops/docs").rglob("*.md") if re.search(r"\bsed +-i", page.read_text())]


def test_a_refused_installation_leaves_nothing_behind(tmp_path):
    with Machine(tmp_path) as machine:
        install = f"{machine.install} {machine.host} --admin ada"
        assert "same disk as the data" in machine.sh(install, USAGE)
        assert not machine.settings.exists() and not machine.node
        install += " --backup-to backups"
        for mistake, message in {
            "--set backup.too=x": "no key backup.too",
            "--set node.data=/srv": "cannot change",
            "--public-url http://example.org": "must start with https://",
        }.items():
            assert message in machine.sh(f"{install} {mistake}", USAGE)
        with socket.create_server(("127.0.0.1", machine.port)):
            assert "listen.client" in machine.sh(install, USAGE)
        assert not files(machine.settings) and not list(tmp_path.glob("kit*"))
        for existing in (machine.data / "identity.json", machine.settings / "seal.key", tmp_path / "kit/ca.key"):
            existing.parent.mkdir(parents=True, exist_ok=True)
            existing.write_text("of another cluster")
            before = files(tmp_path)
            machine.sh(install, CONFLICT)
            assert files(tmp_path) == before
            existing.unlink()


def test_a_node_from_a_kit_needs_a_backup_location(tmp_path):
    with Machine(tmp_path) as machine:
        machine.sh(f"holdfastd kit --out kit {machine.plan(1)}")
        assert "no backup location" in machine.sh(f"{machine.install} --from kit/node1", USAGE)
        assert not files(machine.settings) and not machine.node


def test_health_reports_backups_that_lack_their_volume(tmp_path):
    with Machine(tmp_path) as machine:
        machine.sh(f"{machine.install} {machine.host} --admin ada --backup-to var/backups/holdfast")
        assert "warning" not in machine.transcript
        machine.variables["HOLDFAST_CONFIG"] = "kit/client.toml"
        machine.sh("holdfast operator root --out kit/root-token < kit/node1/seal.key")
        until("posture reports it", lambda: "same disk" in machine.sh("holdfast posture --kind no-backup --fail-on never"))
        machine.stop()
        restore = f"{machine.install} {machine.host} --restore var/backups/holdfast --take-over"
        assert "same disk as the data" in machine.sh(f"rm -r etc var/lib; {restore}", USAGE)


def test_an_interrupted_installation_finishes_and_grows_to_three(tmp_path):
    with Machine(tmp_path / "1") as first, Machine(tmp_path / "2") as second, Machine(tmp_path / "3") as third:
        options = f"{first.host} --zone a --admin ada --public-url https://holdfast.example.org"
        first.sh(f"holdfast install --root . --start-command false {options} --backup-to mistaken", UNAVAILABLE)
        first.sh("cp kit/root-token old-token")
        assert "finish the installation" in first.sh(f"{first.install} {second.host} --admin ada --backup-to other", CONFLICT)
        install = f"{first.install} {options} --backup-to {tmp_path}/backups --set http.trusted_proxies=192.0.2.1"
        first.sh("""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -keyout site.key \\
            -out site.pem -addext subjectAltName=DNS:holdfast.example.org -addext basicConstraints=CA:FALSE""")
        install += " --public-certificate site.pem --public-certificate-key site.key"
        assert "reserved" in first.sh(f"{install} --admin root", USAGE)
        first.sh(f"{install} > /dev/full", 1)
        log_in(first, first.sh(install))
        first.sh("holdfast env list --token-file old-token", UNAUTHENTICATED)
        assert not list(tmp_path.rglob("root-token")) and not (first.settings / "installing").exists()
        before = files(first.settings)
        assert "has a node already" in first.sh(install, CONFLICT)
        assert files(first.settings) == before

        kit = files(first.home / "kit")
        first.sh(f"holdfast cluster invite kit {first.host}", CONFLICT)
        first.sh(f"holdfast cluster invite kit {second.host} --ttl 30d", USAGE)
        assert "another cluster" in first.sh(f"holdfastd kit --out other; holdfast cluster invite other {second.host}", USAGE)
        assert files(first.home / "kit") == kit

        examples = {"--host 10.0.0.2": second.host, "ssh root@10.0.0.2 holdfast install": second.install}
        examples |= {"--host 10.0.0.3": third.host, "ssh root@10.0.0.3 holdfast install": f"! {third.install}"}
        with socket.create_server(("127.0.0.1", third.port)):
            Guide("operate/install.md", examples).run("Add two nodes", cwd=first.home, variables=first.variables)
        installed = first.sh(f"{third.install} --ticket @node3.ticket 2>&1")
        assert "joined as a voter" in installed and "has copied the audit log" in installed
        assert not list(first.home.glob("kit/*/data"))
        assert "192.0.2.1" in (third.settings / "holdfast.toml").read_text()
        assert "holdfast.example.org" in third.sh("openssl x509 -noout -ext subjectAltName -in etc/holdfast/tls/client.pem")
        for port in (first.port, third.port):
            site = f"holdfast.example.org:{port}"
            first.sh(f"curl -sSf --cacert site.pem --resolve {site}:127.0.0.1 https://{site}/health/live")

        def voters():
            members = json.loads(first.sh("holdfast cluster status -o json || true"))["members"]
            return [(member["node_id"], member["zone"]) for member in members if member["voter"]]

        until("all three vote", lambda: voters() == [(1, "a"), (2, "b"), (3, "c")])


@pytest.mark.skipif(not IS_DRILL, reason="part of the phase drills")
def test_an_installation_survives_being_killed_again_and_again(tmp_path):
    for attempt in range(3):
        with Machine(tmp_path / str(attempt)) as machine:
            command, delay, output = f"{machine.install} {machine.host} --admin ada --backup-to backups", 0.02, ""
            while "Open the link" not in output:
                arguments = ["timeout", "--signal=KILL", str(delay), "bash", "-c", command]
                done = subprocess.run(arguments, cwd=machine.home, env=machine.variables, capture_output=True, text=True)
                assert done.returncode in (0, -9), done.stderr
                output, delay = done.stdout, delay * 1.1
            log_in(machine, output)
            assert not (machine.home / "kit/root-token").exists()

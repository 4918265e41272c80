"""One server changes every common setting and its seal, grows to three behind HAProxy, and is lost and restored twice.

The manual's commands are killed at some points and run again. HOLDFAST_DRILLS=1 kills them after ever longer delays instead.
"""

import base64
import contextlib
import itertools
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest
from common_settings import changed_settings, declared_as_common
from conftest import require
from hosts import Host, files
from testkit import IS_DRILL, FakeWitness, Guide, until
from testkit.proxies import HAProxy

HOSTS = 3
UNAUTHENTICATED = 5
INSIDE, OUTSIDE = "127.0.0.1", "127.0.0.9"
POLICY = {"rules": [{"environment": "production", "path": "app/*", "capabilities": ["read"], "when": {"addresses": [INSIDE]}}]}
# A command is killed when each of these appears on its machine.
INSTALL_STEPS = ("etc/holdfast/installing", "etc/holdfast/seal.json", "etc/holdfast/holdfast.toml", "started-*")


@pytest.fixture
def hosts(tmp_path):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Host(tmp_path / f"host{number}")) for number in range(HOSTS)]


@pytest.fixture
def balancer(hosts):
    """The manual's configuration, with the PROXY protocol."""
    require([] if HAProxy.is_installed() else ["HAProxy"])
    guide = Guide("operate/reverse-proxy.md", {"/etc/haproxy/holdfast-ca.pem": "ca.pem send-proxy-v2 inter 500ms rise 1 fall 1"})
    _listen, _bind, *options, ready, unready = guide.blocks(language="text")[0].splitlines()
    servers = [
        line.replace("node1", host.home.name).replace("10.0.0.1:7100", f"127.0.0.1:{host.port}")
        for host in hosts
        for line in (ready, unready)
    ]
    balancer = HAProxy(*options, "balance roundrobin", *servers)
    yield balancer
    balancer.remove()


@pytest.fixture
def witness():
    """It refuses every request, so that the nodes log errors about URLs with a credential."""
    with FakeWitness() as witness:
        witness.fixed_answer = 503, ""
        yield witness


def test_settings_and_values_survive_growth_and_two_total_losses(hosts, balancer, witness, tmp_path):
    first, second, third = hosts
    shared, safe, password = tmp_path / "shared", tmp_path / "safe", secrets.token_hex(12)
    install(first)
    shutil.copytree(first.home / "kit", safe)
    shutil.copy(safe / "ca.pem", balancer.home)
    balancer.start()
    first.generate_root_token()
    values = {"app/first": secrets.token_hex(12)}
    first.put("app/first", values["app/first"])
    first.sh(f"echo '{json.dumps(POLICY)}' > inside.json; holdfast policy put inside inside.json")

    changes = changed_settings(first.settings, shared, balancer.url, witness, password)
    assert sorted(changes) == declared_as_common()
    assert not [name for name, value in first.read_settings().items() if changes.get(name) == value]
    first.edit_settings(changes)
    first.restart()
    expected = common_settings(first)
    change_seal(first)
    for kit in (safe, first.home / "kit"):
        shutil.copy(first.settings / "seal.key", kit / "node1")
    seal = read_seal(first)

    def check_and_lose(*members):
        operator = members[0]
        for member in members:
            assert common_settings(member) == expected
            assert read_seal(member) == seal
        assert {path: operator.get(path) for path in values} == values
        check_through(balancer, operator, len(members))
        assert not operator.indicators("settings")
        path = f"app/{operator.home.name}"
        values[path] = secrets.token_hex(12)
        operator.put(path, values[path])
        wait_for_backup(operator, path)
        operator.sh(f"holdfast drill --from {changes['backup.to']} --kit {safe}")
        for member in members:
            member.lose()

    grow(first, second, third)
    old_token = shutil.copy(first.home / "kit/root-token", tmp_path)
    last_id = third.read_settings()["node.id"]
    check_and_lose(first, second, third)
    assert restore(first, safe, changes["backup.to"]) > last_id
    first.sh(f"holdfast env list --token-file {old_token}", UNAUTHENTICATED)
    first.sh(f"holdfast cluster invite kit-restored {second.host} --out ticket; {second.install} --ticket @ticket")
    last_id = second.read_settings()["node.id"]
    check_and_lose(first, second)
    assert restore(third, safe, changes["backup.to"]) > last_id
    check_and_lose(third)

    credentials = [password, (safe / "node1/seal.key").read_text().strip()]
    for host in hosts:
        assert not leaks(credentials, host.transcript.encode() + (host.home / "node.log").read_bytes()), host.home
    saved = files(changes["backup.to"]) | files(changes["checkpoints.to"])
    assert not [path for path in saved if leaks([*credentials, *values.values()], path.read_bytes())]


def install(host):
    examples = {"apt-get install": ":", "--host 10.0.0.1": host.host}
    examples["holdfast install"] = f"{host.install} --backup-to var/backups/holdfast"
    guide = Guide("operate/one-server.md", examples | {"https://holdfast.example.org:7100": host.url})
    for output in killed_runs(host, guide.script("Install"), host.home, INSTALL_STEPS):
        if "Open the link" in output:
            return
    pytest.fail("the installation printed no invitation")


def change_seal(host):
    rekey = "--key-file new.key < kit/node1/seal.key"
    guide = Guide("operate/seals.md", {"--shares 5 --threshold 3": rekey})
    host.sh(guide.script("Rotate keys after a seal compromise"))
    # The newest backup and the two Raft snapshots that a node keeps may still have needed the old root key.
    host.sh("holdfast snapshot save; holdfast cluster raft-snapshot; holdfast cluster raft-snapshot")
    until("the first root key is dropped", lambda: not host.json("holdfast operator rotate --drop-old --yes")["kept"])
    assert (host.settings / "seal.key").read_text() == (host.home / "kit/node1/seal.key").read_text().strip()


def grow(first, *others):
    examples = {}
    for number, host in enumerate(others, 2):
        examples |= {f"--host 10.0.0.{number}": host.host, f"ssh root@10.0.0.{number} holdfast install": host.install}
    invite, join, *rest = Guide("operate/install.md", examples).blocks("Add two nodes")[0].splitlines()
    assert any("the ticket of node" in output for output in killed_runs(first, invite, first.home, ["kit/node2", "node2.ticket"]))
    # A ticket works once, so a kill while its answer is in transit needs a new invitation.
    joins = killed_runs(first, join, others[0].home, INSTALL_STEPS[1:], at_any_time=False)
    assert any("joined as a voter" in output for output in joins)
    first.sh("\n".join(rest))
    assert [member["voter"] for member in first.json("holdfast cluster status")["members"]] == [True] * 3


def restore(host, safe, backups):
    """Returns the new node's id."""
    examples = {"holdfast install": f"{host.install} -o json", "--host 10.0.0.1": host.host, "/var/backups/holdfast": backups}
    script = Guide("operate/region-loss.md", examples).script("Restore a lost cluster")
    kit = files(shutil.copytree(safe, host.home / "kit"))
    list(killed_runs(host, script, host.home, ["kit-restored*", *INSTALL_STEPS[1:]]))
    host.use_kit("kit-restored")
    epoch = host.json("holdfast cluster status")["epoch"]
    assert epoch in [snapshot["epoch"] for snapshot in host.json("holdfast snapshot list")["snapshots"]]
    repeated = json.loads(host.sh(script))
    assert (repeated["role"], repeated["address"]) == ("live", host.url)
    assert host.json(f"holdfast cluster status --token-file {repeated['token_file']}")["epoch"] == epoch
    assert files(host.home / "kit") == kit
    return repeated["node_id"]


def killed_runs(host, script, folder, steps, at_any_time=IS_DRILL):
    """Kills the script at each step, and starts it again, until it finishes. Yields the output of each run. None may fail."""
    delays = ((None, 0.02 * 1.2**attempt) for attempt in itertools.count())
    for step, delay in delays if at_any_time else ((step, 300) for step in [*steps, None]):
        with tempfile.TemporaryFile("w+") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            process = subprocess.Popen(["bash", "-ec", script], cwd=host.home, env=host.variables, process_group=0, **streams)
            deadline = time.monotonic() + delay
            while process.poll() is None and time.monotonic() < deadline and not (step and any(folder.glob(step))):
                time.sleep(0.002)
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
            code = process.wait()
            # The shell can end before its killed children have released their locks.
            until("its children have ended", lambda group=process.pid: not has_threads(group), pause=0.01)
            log.seek(0)
            output = log.read()
        host.transcript += output
        assert code in (0, -signal.SIGKILL), f"{script}: exit code {code} before {step or delay}\n{output}"
        yield output
        if code == 0:
            return
    pytest.fail(f"{script} did not finish")


def has_threads(process_group):
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.getpgid(int(process)) == process_group:
                status = Path("/proc", process, "status").read_text()
                if "State:\tZ" not in status or "Threads:\t1\n" not in status:
                    return True
    return False


def read_seal(host):
    """The seal key, and what identifies the root keys."""
    return (host.settings / "seal.key").read_text().strip(), json.loads((host.settings / "seal.json").read_text())["ring_check"]


def common_settings(host):
    """A setting that names a file is compared by that file's contents."""
    settings = host.read_settings()
    common = {name: settings.get(name) for name in declared_as_common()}
    paths = {name: host.settings / value for name, value in common.items() if isinstance(value, str)}
    return common | {name: path.read_text() for name, path in paths.items() if path.is_file()}


def check_through(balancer, host, members):
    """Each member must accept the PROXY header and apply the client's address, with a certificate from the first day's CA."""
    token = host.json("holdfast token create app --policy inside")["token"]
    (host.home / "header").write_text(f"Authorization: Bearer {token}")
    url = f"{balancer.url}/api/v1/environments/production/secrets/app/first"

    def statuses(source):
        curl = f"curl -sm 30 -o /dev/null -w '%{{http_code}}' --cacert {balancer.home}/ca.pem -H @header --interface {source}"
        return {host.sh(f"{curl} {url} || true") for _ in range(members)}

    def is_checked():
        states = dict(re.findall(r"Server holdfast/(\w+) is (UP|DOWN)", (balancer.home / "log").read_text()))
        return list(states.values()).count("DOWN") == HOSTS - members and states.get(host.home.name) != "DOWN"

    until("HAProxy uses every member", is_checked)
    assert (statuses(INSIDE), statuses(OUTSIDE)) == ({"200"}, {"403"})


def wait_for_backup(host, path):
    written = host.json(f"holdfast audit query --subject {path} --limit 1")["records"][0]["seq"]
    until("the write is backed up", lambda: host.json("holdfast snapshot list")["restorable"]["revision"] >= written)


def leaks(texts, contents):
    """Whether it contains one of them: plain, in hexadecimal, or in Base64 at any offset."""
    plain = [text.encode() for text in texts]
    encoded = [base64.b64encode(text[offset:])[:-4] for text in plain for offset in range(3)]
    return any(form in contents for form in [*plain, *encoded, *(text.hex().encode() for text in plain)])

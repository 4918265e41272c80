"""Every `cluster` and `operator` command through the load balancer. The workstations do not trust the nodes' own certificates."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from conftest import require
from testkit import IS_DRILL, Cluster, Company, Person, until
from testkit.cluster import node_flags

# A test of the CLI keeps this file equal to its commands.
[COMMAND_TREE] = Path(__file__).parents[2].glob("ops/cli/src/snapshots/*the_tree_of_commands*.snap")
COVERED = set()
KEY = "< kit/node1/seal.key"
PERMISSIONS = "--allow=*:*:cluster,keys,audit"
long = pytest.mark.skipif(not IS_DRILL, reason="part of the phase `drills`")


def covers(**groups):
    """Declares the commands of a test, which fails unless it has run each of them."""
    commands = {f"{group} {name}" for group, names in groups.items() for name in names.split(", ")}
    COVERED.update(commands)

    def decorate(test):
        def checked(olga):
            olga.history.clear()
            test(olga)
            assert not {command for command in commands if not any(f"{line} ".startswith(f"{command} ") for line in olga.history)}

        return checked

    return decorate


class Operator:
    """Knows only the load balancer's address."""

    def __init__(self, company):
        self.company, self.history, self.variables = company, [], {"HOLDFAST_YES": "1", "HOLDFAST_ADDR": company.url}
        self.variables["HOLDFAST_TOKEN"] = (company.home / "token").read_text().strip()

    def attempt(self, line):
        self.history.append(line)
        return self.company.attempt("olga", f"holdfast {line} -o json", **self.variables)

    def run(self, line):
        done = self.attempt(line)
        assert done.returncode == 0, f"{line}\n{done.stdout}\n{done.stderr}"
        return json.loads(done.stdout or "{}")

    def wait(self, line):
        """For a command that requires a node to have caught up, or to answer within seconds."""
        until(line, lambda: self.attempt(line).returncode == 0, pause=0.5)

    def sees(self, line, field, expected):
        """Waits until each node shows its expected value, and returns that run."""

        def matches():
            done = self.attempt(line)
            return {node["node_id"]: node.get(field) for node in json.loads(done.stdout)["nodes"]} == expected and done

        return until(f"{line} shows {expected}", matches, pause=0.5)

    def phases(self, *expected):
        return self.sees("operator status", "phase", dict(enumerate(expected, 1)))

    def http(self, path, *options, node=None):
        """The status and body of a request, which comes from an address that is neither a node's nor the load balancer's."""
        target = ["-H", f"holdfast-node: {node}"] if node else []
        curl = ["curl", "-sS", "--interface", "127.0.0.7", "--cacert", self.company.ca_file, "-w", "%{http_code}"]
        text = subprocess.check_output([*curl, *target, *options, self.company.url + path], text=True)
        return int(text[-3:]), text[:-3]


class QuickCompany(Company):
    """Only the nodes and the load balancer. The operator gets a token instead of logging in."""

    def _start(self):
        self.cluster.start()
        self.balancer.serve(self.cluster)

    def _set_up(self):
        self.cluster.run("policy", "put", "operators", PERMISSIONS)
        self.cluster.run("token", "create", "olga", "--policy=operators", "--ttl=1h", "--out", self.home / "token")


@pytest.fixture(scope="module")
def olga(tmp_path_factory):
    """The tests share one cluster, and those that damage it come last."""
    require(Company.missing())
    home, people = tmp_path_factory.mktemp("one-address"), [Person("olga", "oidc", ["operators"])]
    kind = Company if IS_DRILL else QuickCompany
    with kind(people=people, groups={"operators": [PERMISSIONS]}, home=home) as company:
        if IS_DRILL:
            company.sh("olga", f"{company.login_command('olga')} --out token")
        yield Operator(company)


def test_every_command_is_covered():
    commands = re.findall(r"(?m)^holdfast ((?:cluster|operator)(?: [a-z][a-z-]*)+)", COMMAND_TREE.read_text())
    assert set(commands) - {command.rpartition(" ")[0] for command in commands} == COVERED


@long
@covers(cluster="status, health, raft-snapshot")
def test_each_node_is_reached_by_its_id(olga):
    olga.sees("cluster health", "ready", {1: True, 2: True, 3: True})
    assert [olga.run(f"cluster status --node {node}")["node_id"] for node in (1, 2, 3)] == [1, 2, 3]
    index = olga.run("cluster raft-snapshot --node 2")["index"]
    assert olga.run("cluster status --node 2")["snapshot_index"] >= index > 0
    assert "node 9 is not a member" in olga.attempt("cluster health --node 9").stderr
    assert set(re.findall(r"node (\d) \(", json.dumps(olga.run("audit verify --all-nodes")))) == {"1", "2", "3"}


def test_a_forwarded_request_has_the_callers_permissions_and_address(olga):
    token = ["-H", f"authorization: Bearer {olga.variables['HOLDFAST_TOKEN']}"]
    # The load balancer takes turns, so these arrive at different nodes.
    for _ in range(3):
        status, body = olga.http("/api/v1/keys", *token, "-H", "holdfast-client: 192.0.2.1", node=2)
        assert status == 200, body
    records = olga.run("audit query --operation key.status --limit 3")["records"]
    assert [record["source"] for record in records] == ["2/127.0.0.7"] * 3
    assert [olga.http("/api/v1/keys", node=2)[0] for _ in range(2)] == [401] * 2
    assert [olga.http("/api/v1/users", *token, node=2)[0] for _ in range(2)] == [403] * 2
    assert olga.http("/api/v1/seal", node=olga.company.cluster.address(2))[0] == 400


@covers(cluster="drain, resume, transfer-leader")
def test_a_drained_node_fails_every_check_and_can_be_resumed(olga):
    olga.run("cluster drain 2")
    assert "node 2" in olga.sees("cluster health", "ready", {1: True, 2: False, 3: True}).stderr
    checks = ["/health", "/health/ready", "/v1/sys/health?standbyok=true", "/v1/sys/health?standbycode=200"]
    assert [olga.http(check, node=2)[0] for check in checks] == [503] * len(checks)
    # Until a load balancer has noticed, it sends Vault's clients there, and they do not retry.
    cluster, token = olga.company.cluster, f"x-vault-token: {olga.variables['HOLDFAST_TOKEN']}"
    for path, status in [("auth/token/lookup-self", 200), ("sys/health?standbyok=true", 503)]:
        curl = ["curl", "-sSi", "--http1.1", "--cacert", cluster.ca_file, "-H", token, f"https://{cluster.address(2)}/v1/{path}"]
        answer = subprocess.check_output(curl, text=True)
        assert answer.startswith(f"HTTP/1.1 {status}") and "connection: close" in answer, answer
    olga.run("cluster resume 2")
    until("every check passes", lambda: all(olga.http(check, node=2)[0] == 200 for check in checks), pause=0.5)
    olga.wait("cluster transfer-leader 2")


@long
@covers(operator="rotate, root, rekey")
def test_keys_change_on_all_nodes(olga):
    olga.company.cluster.settled()
    version = olga.run("operator rotate")["version"]
    olga.sees("operator status", "root_version", dict.fromkeys((1, 2, 3), version))
    olga.run(f"operator root --out root {KEY}")
    olga.run(f"operator rekey --key-file new.key --token-file root {KEY}")
    keys = [olga.company.home / "new.key", *olga.company.cluster.kit.glob("node*/seal.key")]
    until("every node has the new key", lambda: len({key.read_text().strip() for key in keys}) == 1)


@covers(operator="status, seal, unseal")
def test_all_nodes_are_sealed_and_unsealed(olga):
    assert olga.run("operator seal --node 2")["node_ids"] == [2]
    assert "node 2" in olga.phases("unsealed", "sealed", "unsealed").stderr
    assert olga.run("operator seal --all")["node_ids"] == [1, 2, 3]
    olga.phases("sealed", "sealed", "sealed")
    olga.wait(f"operator unseal {KEY}")
    olga.sees("cluster health", "ready", {1: True, 2: True, 3: True})


@long
@covers(cluster="add-learner, remove, demote, promote")
def test_a_member_that_is_down_is_named(olga):
    olga.wait("cluster demote 3")
    olga.wait("cluster promote 3")
    client, peer = re.findall(r"127[\d.:]+", node_flags([9])[0])
    olga.run(f"cluster add-learner 9 --client-address {client} --peer-address {peer}")
    health = olga.sees("cluster health", "ready", {1: True, 2: True, 3: True, 9: False})
    assert (health.returncode, "node 9" in health.stderr) == (7, True)
    for line in ("operator status", "operator unseal"):
        done = olga.attempt(line)
        assert (done.returncode, "node 9" in done.stderr) == (7, True), done.stderr
    olga.run("cluster remove 9 --force")


@long
@covers(cluster="invite, join, replace, standby invite, standby add, standby status, standby switch")
def test_members_join_and_take_over(olga):
    company, cluster = olga.company, olga.company.cluster
    for node, invite in [(4, "invite"), (5, "standby invite")]:
        cluster.run("kit", "--out", cluster.kit, "--add", *node_flags([node]), program="holdfastd")
        olga.run(f"cluster {invite} kit/node{node} --out {node}.ticket")
        (cluster.kit / f"node{node}").rename(company.home / f"invited{node}")
        olga.run(f"cluster join --ticket @{node}.ticket --out kit/node{node}")
        cluster.launch(node)
    olga.wait("cluster replace 3 --by 4")
    cluster.kill(3)
    olga.wait("cluster demote 4")
    olga.run("cluster standby add 4")
    olga.wait("cluster standby status")
    assert olga.run("cluster standby switch --to 4,5")["voters"] == [4, 5]
    # The leader is not in the load balancer's pool now.
    olga.wait("cluster transfer-leader 5")
    assert olga.run("cluster status")["node_id"] in (4, 5)
    olga.wait("cluster standby status")


@long
@covers(cluster="standby promote, standby failback, standby branches, rejoin", operator="recover")
def test_a_lost_region_and_a_lost_majority(olga):
    cluster = olga.company.cluster
    cluster.kill(4, 5)
    olga.sees("cluster health", "ready", dict.fromkeys((1, 2, 4, 5), False))
    olga.wait(f"cluster standby promote --i-accept-loss {KEY}")
    olga.run("cluster standby failback --server-config kit/node4/holdfast.toml")
    olga.run("cluster rejoin --server-config kit/node5/holdfast.toml")
    olga.run("cluster standby branches")
    done = olga.attempt("audit verify --all-nodes --timeout 10s")
    assert (done.returncode, "missed node 5" in done.stderr) == (9, True), done.stderr
    cluster.stop()
    olga.run("operator recover --server-config kit/node1/holdfast.toml --i-accept-loss --take-over")
    cluster.launch(1)
    olga.phases("unsealed")


@long
@covers(operator="init, adopt, seal")
def test_a_new_cluster_is_initialized_and_sealed_without_a_quorum(olga):
    company = olga.company
    company.cluster.stop()
    cluster = company.cluster = Cluster(2, home=company.home / "new", flags=["--seal=none"])
    company.balancer.serve(cluster)
    code = f"--setup-code {cluster.kit}/setup-code"
    init = f"operator init --key-file first.key {code}"
    cluster.launch(1)
    until("node 2 is missed", lambda: "node 2" in olga.attempt(init).stderr)
    cluster.launch(2)
    olga.phases("uninitialized", "uninitialized")
    olga.variables |= {"HOLDFAST_TOKEN": olga.run(init)["root_token"], "XDG_STATE_HOME": str(cluster.home)}
    olga.phases("sealed", "sealed")
    assert olga.run(f"operator adopt 2 --file {cluster.kit}/node1/seal.json {code}")["phase"] == "sealed"
    olga.run("operator unseal --key-file first.key")
    olga.sees("cluster health", "ready", {1: True, 2: True})

    cluster.kill(2)
    done = olga.attempt("operator seal --all --timeout 10s")
    assert done.returncode == 7 and re.search("missed .*node 2", done.stderr), done.stderr
    olga.sees("operator status --node 1", "phase", {1: "sealed"})

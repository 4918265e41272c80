"""A node says "ready" only while it can answer, its watchers leave it when it cannot, and health names the voters that are down.

The tests share one cluster. Connections to the peer port of node 3 pass through a link that can be cut. Its own connections do
not, so it still reaches the leader while the leader cannot reach it.
"""

import json
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import probes
import pytest
from support import Cluster, until
from testkit import REPOSITORY, TIED, free_ports
from testkit.link import Link

# A node counts as cut off after three of the test kit's longest election timeouts, which is 6 s. Elections take 2 to 4 s.
ELECTION_SECONDS_MAX = 5
# A watch learns that its node is cut off 5 s after the next heartbeat was due, and those are 10 s apart.
MOVE_SECONDS_MAX = 60
SDK_WATCHER = """
import holdfast
for change in holdfast.Client(cache_ttl=0).watch("orders/", after=1):
    print(change.path, flush=True)
"""
# Each prints `orders/NAME` once that secret is written.
WATCHERS = {
    "run": ["holdfast", "run", "--prefix=orders/", "--watch", "--", "sh", "-c", "echo orders/$LAST; exec sleep 600"],
    "watch": ["holdfast", "watch", "orders/", "--after-seq=1"],
    "audit-tail": ["holdfast", "audit", "tail", "--follow", "--last=50"],
    "python": [sys.executable, "-c", SDK_WATCHER],
}


class Site(Cluster):
    """Three voters, each with a health port and on a Kubernetes node of its own."""

    def __init__(self, home):
        super().__init__(3, home=home, flags=["--name=127.0.0.2"])
        self.link = Link(home / "link", round_trip=0)
        self.link.place(self.port(3, "peer"), 1)
        self.health_ports = {node: f"127.0.0.1:{port}" for node, port in zip(self.ids, free_ports(3), strict=True)}
        for node, address in self.health_ports.items():
            own = {"HOLDFAST_LISTEN_HEALTH": address, "K8S_NODE_NAME": f"worker-{node}"}
            self.node_variables[node] = self.link.variables(int(node == 3)) | own

    def port(self, node, kind="client"):
        return int(self.address(node, kind).rpartition(":")[2])

    def probe(self, node):
        return probes.probe(self.health_ports[node])

    def anonymous_health(self, node):
        answer = probes.probe(self.health_ports[node], "/health")
        return probes.indicators(json.loads(answer.text)) if answer.status else {}

    def health(self, node):
        """Fails unless `cluster health` exits with 0."""
        (health,) = self.json("cluster", "health", "--addr", f"https://{self.address(node)}")["nodes"]
        return probes.indicators(health)

    def repair(self):
        """Afterwards all nodes answer, and node 1 is the leader."""
        self.link.reconnect()
        self.launch()
        self.wait()
        until("all nodes are ready", lambda: all(self.probe(node).status == 200 for node in self.ids))
        self.elect(1)

    def elect(self, node):
        transfer = ("cluster", "transfer-leader", str(node))
        until(f"node {node} leads", lambda: self.leader() == node or self.attempt(*transfer).returncode == 0)

    def publish(self, name):
        """Writes through node 1 what makes each of WATCHERS print `orders/NAME`."""
        for path in (f"orders/{name}", "orders/LAST"):
            self.run("--addr", f"https://{self.address(1)}", "put", path, "-", stdin=name)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("readiness"))
    with closing(site.link), site:
        yield site


def probe_during(site, nodes, action):
    """The answers of these nodes' probes, from before `action` until it has returned."""
    answers = [site.probe(node) for node in nodes]
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(action)
        while not running.done():
            time.sleep(0.05)
            answers += [site.probe(node) for node in nodes]
        running.result()
    return answers


def test_health_warns_only_when_voters_share_a_kubernetes_node_and_names_it_only_to_a_valid_token(site):
    site.repair()
    # On a busy machine, a node can start late enough to have been missed.
    until("no node warns", lambda: not any({"voters", "placement"} & site.health(node).keys() for node in site.ids))
    site.kill(2)
    site.node_variables[2]["K8S_NODE_NAME"] = "worker-1"
    site.repair()
    anonymous = until("node 2 warns", lambda: site.anonymous_health(2).get("placement"), seconds=30)
    assert anonymous["status"] == "warn" and "worker-1" not in str(anonymous)
    placement = site.health(2)["placement"]
    assert placement["status"] == "warn" and "node 1 and node 2 run on worker-1" in placement["says"]


@pytest.fixture(scope="class")
def answers(site):
    """The probes during a transfer to node 2, and then those of the others after it was killed. It stays down."""
    site.repair()
    answers = probe_during(site, site.ids, lambda: site.elect(2))
    killed = time.monotonic()
    site.kill(2)
    after = probe_during(site, [1, 3], lambda: site.put("election", "over"))
    # A busy machine can prolong an election until the nodes are right to be unready.
    return answers + [answer for answer in after if answer.received < killed + ELECTION_SECONDS_MAX]


class TestLostLeader:
    def test_an_election_makes_no_node_unready(self, answers):
        assert {answer.status for answer in answers} == {200}

    @pytest.mark.usefixtures("answers")
    def test_the_other_nodes_name_a_voter_while_it_is_down_and_their_probes_pass(self, site):
        def warning_nodes():
            return [node for node in (1, 3) if "voters" in site.anonymous_health(node)]

        site.health(1)
        until("the leader and the follower warn", lambda: warning_nodes() == [1, 3], seconds=40, pause=0.25)
        for node in (1, 3):
            voters = site.health(node)["voters"]
            assert voters["status"] == "warn" and "from node 2 (1 of 3 voters)" in voters["says"]
        site.launch(2)
        until("the warning ends", lambda: not warning_nodes(), pause=0.25)


@pytest.fixture(scope="class")
def rest_watch(site):
    site.repair()
    with closing(probes.connect(site, site.address(3))) as connection:
        connection.request("GET", f"{probes.ENVIRONMENT}/watch?prefix=quiet/", headers=probes.authorization(site))
        response = connection.getresponse()
        assert response.status == 200
        yield response


@pytest.fixture(scope="class")
def outputs(site, rest_watch):
    """Connects all watchers to node 3, cuts it off, starts a read there, and makes a change. Yields each one's output file."""
    # The other nodes' addresses refuse connections at first, so the watchers cannot start there.
    addresses = [site.address(3), *(f"127.0.0.2:{site.port(node)}" for node in (1, 2))]
    variables = site.variables | {
        "HOLDFAST_ADDR": ",".join(f"https://{address}" for address in addresses),
        "PYTHONPATH": str(REPOSITORY / "proto/python/src"),
        "PYTHONDONTWRITEBYTECODE": "1",
    }
    outputs = {name: site.home / f"{name}.out" for name in (*WATCHERS, "get")}

    def wait_for_all(text):
        for name in WATCHERS:
            until(f"{name} prints {text}", lambda name=name: text in outputs[name].read_text())

    def start(name, command):
        with outputs[name].open("w") as output:
            process = subprocess.Popen([*TIED, *command], env=variables, stdout=output, stderr=output)
        stack.enter_context(process)
        stack.callback(process.terminate)

    with ExitStack() as stack:
        relays = stack.enter_context(closing(Link(site.home / "relays", round_trip=0)))
        site.publish("FIRST")
        for name, command in WATCHERS.items():
            start(name, command)
        wait_for_all("orders/FIRST")
        site.publish("SECOND")
        wait_for_all("orders/SECOND")
        site.link.cut()
        start("get", ["holdfast", "get", "orders/SECOND"])
        site.publish("THIRD")
        for node in (1, 2):
            relays.place(site.port(node), 0)
        yield outputs


@pytest.fixture(scope="class")
def deadline(outputs):
    return time.monotonic() + MOVE_SECONDS_MAX


class TestCutOffFollower:
    def test_a_read_that_the_node_has_forwarded_but_cannot_apply_moves_to_another_node(self, outputs):
        assert until("the read ends", outputs["get"].read_text).strip() == "SECOND"

    @pytest.mark.parametrize("name", WATCHERS)
    def test_a_watcher_gets_the_change_of_the_majority(self, outputs, deadline, name):
        until(name, lambda: "orders/THIRD" in outputs[name].read_text() or time.monotonic() > deadline)
        assert "orders/THIRD" in outputs[name].read_text()

    def test_a_rest_watch_of_a_folder_is_told_and_stays_open(self, site, rest_watch, deadline):
        while not (event := json.loads(rest_watch.readline())).get("cut_off"):
            assert event.get("progress") and time.monotonic() < deadline, event
        assert event["progress"]
        site.link.reconnect()
        site.put("quiet/key", "1")
        while (event := json.loads(rest_watch.readline())).get("progress"):
            assert time.monotonic() < deadline + MOVE_SECONDS_MAX
        assert event.get("path") == "quiet/key", event


def test_a_restarted_follower_is_ready_only_once_the_leader_has_reached_it(site):
    site.repair()
    site.put("key", "1")
    site.kill(3)
    site.link.cut()
    site.launch(3)

    def call_repeatedly(call):
        """Calls while the node starts, and for a second after that."""
        answers = []

        def has_started():
            answers.append(call(site, site.address(3), "key"))
            return answers[-1].status and "lag" in site.anonymous_health(3)

        until("node 3 has started", has_started)
        started = time.monotonic()
        while time.monotonic() < started + 1:
            time.sleep(0.2)
            answers.append(call(site, site.address(3), "key"))
        return answers

    with ThreadPoolExecutor(2) as pool:
        calls = [pool.submit(call_repeatedly, call) for call in (probes.read, probes.write)]
        readiness = probe_during(site, [3], lambda: [call.result() for call in calls])
    assert {answer.status for answer in readiness} - {0} == {503}
    assert [answer for call in calls for answer in call.result() if answer.status not in (0, 503)] == []

    site.link.reconnect()
    until("node 3 is ready", lambda: site.probe(3).status == 200, pause=0.01)
    written = probes.write(site, site.address(3), "key")
    assert written.status == 200, written.text

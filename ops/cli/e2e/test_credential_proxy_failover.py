"""`holdfast run --proxy` while nodes are killed. `holdfast-chaos` checks the same invariant under load."""

from harness import Cluster, until
from testkit.upstream import json_reply
from upstream_support import UpstreamCase, shared_vendor


class Failover(UpstreamCase):
    def start_cluster(self):
        cluster = Cluster(3, shared_vendor().node_setting, shipped_defaults=True)
        self.addCleanup(cluster.stop)
        return cluster

    def setUp(self):
        super().setUp()
        self.put_proxy()
        self.caller = self.client()
        # Each call, and the record that its response names. A failed call has None.
        self.calls = {}

    def call(self, folder="calls"):
        line = f"GET /{folder}/{len(self.calls)}"
        response = self.caller.call(line)
        self.assertIn(response.status, [200, 502, 503], response.body)
        self.calls[line] = int(response.headers["holdfast-record"]) if response.status == 200 else None
        return response.status

    def kill_the_calling_node(self, _request):
        newest = max(self.uses(), key=lambda record: record["seq"])
        self.cluster.kill(int(newest["source"].partition("/")[0]))
        return json_reply({})

    def test_calls_go_on_and_each_arrives_once_with_its_own_record(self):
        self.vendor.routes["/kill/"] = self.kill_the_calling_node
        self.assertEqual([self.call(), self.call("kill"), self.call()], [200, 502, 200], self.read("log"))
        self.cluster.start()
        self.cluster.wait()
        self.assertEqual(self.call(), 200, self.read("log"))
        self.cluster.kill(self.cluster.leader())
        until("a call succeeds without the old leader", lambda: self.call() == 200)

        arrived = self.arrived()
        self.assertEqual(len(arrived), len(set(arrived)), arrived)
        # The calls were made one at a time, so each needs a later record than the one before it.
        records = iter(sorted(record["seq"] for record in self.uses()))
        for line in arrived:
            self.assertTrue(any(self.calls[line] in (seq, None) for seq in records), f"{line} has no record of its own")

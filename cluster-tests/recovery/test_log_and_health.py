"""The Raft log stays within its limit while others need it, and backup health is cheap and never hides a problem."""

import os
import signal
from contextlib import suppress

from support import Case, until

LOG_BYTES_MAX = 4 << 20


def log_bytes(cluster, node):
    total = 0
    for file in (cluster.config(node).parent / "data/wal").iterdir():
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


class LogAndHealth(Case):
    def test_a_failed_backup_and_a_frozen_follower_neither_grow_the_log_nor_pass_as_healthy(self):
        cluster = self.cluster(f"replication.log_bytes_max={LOG_BYTES_MAX}", "backup.continuous_every_ms=200", size=3)
        self.break_location(cluster)
        frozen = 2 if cluster.leader() == 3 else 3
        cluster.nodes[frozen].send_signal(signal.SIGSTOP)
        cluster.variables["HOLDFAST_ADDR"] = cluster.addresses[0]
        for _ in range(10):
            value = os.urandom(300_000).hex()
            cluster.put("app/large", value)
        running = set(cluster.ids) - {frozen}
        until("the logs are within the limit", lambda: all(log_bytes(cluster, node) <= LOG_BYTES_MAX for node in running))
        cluster.nodes[frozen].send_signal(signal.SIGCONT)
        cluster.wait(frozen)
        self.assertTrue(cluster.get("app/large", "--addr", cluster.addresses[frozen - 1]) == value)

        def backup_of(node):
            return cluster.indicator("backup", node)

        until("the follower reports the failure", lambda: self.location in backup_of(frozen)["says"])
        self.assertNotEqual(cluster.leader(), frozen)
        cluster.kill(*running)
        until("the follower misses the leader", lambda: "leader does not report" in backup_of(frozen)["says"])
        self.assertIn(self.location, backup_of(frozen)["says"])
        self.assertEqual(backup_of(frozen)["status"], "warn")

    def test_frequent_health_requests_share_a_check_and_show_its_age(self):
        cluster = self.cluster()
        until("health shows an earlier check", lambda: " ago, restorable" in cluster.indicator("backup")["says"])

"""`holdfastd check` and the other commands of `holdfastd` that work on a stopped node."""

import json
import os
import re
import socket

from harness import Case, free_ports

CONFIG = "--config kit/node1/holdfast.toml"
NOBODY = 65534


class StoppedNode(Case):
    def setUp(self):
        super().setUp()
        self.client_port, peer_port = free_ports(2)
        self.plan = f"--node id=1,zone=a,client=127.0.0.1:{self.client_port},peer=127.0.0.1:{peer_port}"
        self.sh(f"holdfastd kit --out kit {self.plan}")

    def check(self, code, flags="", config=CONFIG):
        """The report, with one space between columns and each fix on the line of its finding."""
        done = self.fails(code, "checks failed" if code else "", f"holdfastd check {config} {flags}")
        return re.sub(" +", " ", re.sub("\n +->", " ->", done.stdout))

    def test_a_new_node_passes_with_a_warning_about_snapshots_and_nothing_is_changed(self):
        contents = "find kit -type f | sort | xargs sha256sum"
        before = self.sh(contents)
        report = self.check(0)
        self.assertIn("good seal kind key-file: unseals automatically", report)
        self.assertRegex(report, "warning snapshots .* -> set backup.to on every node")
        self.assertEqual(self.sh(contents), before)

    def test_a_node_without_keys_is_told_to_initialize(self):
        self.sh(f"holdfastd kit --out new --seal none {self.plan}")
        report = self.check(0, config="--config new/node1/holdfast.toml")
        self.assertRegex(report, "good data .* not initialized yet")
        self.assertRegex(report, "warning seal .* -> run holdfast operator init")

    def test_every_fault_is_reported_with_its_fix(self):
        self.sh("rm -r kit/node1/data kit/node1/tls/peer.key; echo damaged > kit/node1/seal.json")
        with socket.create_server(("127.0.0.1", self.client_port)):
            report = self.check(1)
        self.assertRegex(report, "WRONG data .* -> check that its volume is mounted")
        self.assertRegex(report, "WRONG disk .* cannot be accessed")
        self.assertRegex(report, "WRONG seal .* -> copy seal.json from another node")
        self.assertRegex(report, "WRONG certificates .*peer.key.* -> copy tls/")
        self.assertRegex(report, "WRONG listen.client .* -> `ss -ltnp`")

    def test_a_file_that_the_user_of_the_node_cannot_read_is_named(self):
        node = self.home / "kit/node1"
        if os.geteuid() == 0:
            # Root can read everything, so the check is for the owner of the data directory.
            self.sh(f"chown -R {NOBODY} kit/node1 && chown 0 kit/node1/seal.key")
        else:
            (node / "seal.key").chmod(0)
        self.assertRegex(self.check(1), r"WRONG owner the node's user cannot read \S*seal.key -> as root: chown")

    def test_a_snapshot_location_must_be_writable_and_outside_the_data_directory(self):
        self.sh("mkdir backups")
        self.assertIn("good snapshots saved to", self.check(0, "--set backup.to=$PWD/backups"))
        self.assertIn("warning snapshots snapshots cannot be saved", self.check(0, "--set backup.to=$PWD/missing"))

    def test_a_read_node_is_checked_without_a_data_directory(self):
        config = re.findall(r"--config \S+", self.sh("holdfastd kit --out kit --read-nodes --name localhost"))[0]
        client, peer = free_ports(2)
        listen = f"--set listen.client=127.0.0.1:{client} --set listen.peer=127.0.0.1:{peer}"
        report = self.check(0, listen, config)
        self.assertIn("good seal", report)
        self.assertIn("good certificate-peer", report)
        self.assertNotRegex(report, r"(?m)^\w+ data ")

    def test_settings_that_cannot_be_read_are_a_usage_error(self):
        self.fails(2, "missing.toml", "holdfastd check --config missing.toml")
        self.fails(2, "log.level", f"holdfastd check {CONFIG} --set log.level=loud")

    def test_a_server_that_cannot_start_logs_the_findings_as_json(self):
        self.sh("rm kit/node1/tls/peer.key")
        log = self.fails(1, "", f"holdfastd server {CONFIG} --set log.format=json").stderr
        last = [json.loads(line) for line in log.splitlines()][-1]
        self.assertEqual(last["level"], "ERROR")
        self.assertRegex(last["fields"]["message"], "WRONG +certificates")

    def test_moved_needs_one_address_for_each_node_and_a_data_directory(self):
        moved = f"holdfastd moved {CONFIG} --node 2=127.0.0.1:7200"
        self.fails(2, "gives one node two addresses", f"{moved} --node 2=127.0.0.1:7201")
        self.fails(1, "is not the data directory of a node", moved, HOLDFAST_NODE_DATA=str(self.home))
        self.assertIn("node 1 tries these addresses", self.sh(moved))

    def test_seal_key_does_not_print_the_key_of_a_key_file_seal(self):
        self.assertEqual(self.fails(1, "key-file", f"holdfastd seal-key {CONFIG}").stdout, "")

    def test_restore_rejects_a_time_that_it_cannot_parse(self):
        self.fails(2, "write it as 2026-11-22T10:00:00Z", f"holdfastd restore {CONFIG} --from . --at-time yesterday")

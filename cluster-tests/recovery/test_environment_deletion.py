"""A deleted environment across restarts, snapshots, a lagging node, key rotation and restores."""

from support import Case, until


class EnvironmentDeletion(Case):
    def test_the_name_is_reused_without_the_old_keys_or_values_and_the_records_remain(self):
        cluster = self.cluster(size=3)
        cluster.variables["HOLDFAST_ENV"] = "qa"
        for name in ["qa", "unused"]:
            cluster.run("env", "create", name)
        cluster.run("policy", "put", "testers", "--allow", "qa:*:read")
        cluster.run("machine", "create", "tester", "--policy", "testers")
        cluster.run("audit", "retention", "put", "400d")
        before = cluster.put("db", "old")
        cluster.run("key", "rotate", "qa")
        cluster.run("rotate", "schedule", "create", "app/", "--every", "30d")
        self.snapshot(cluster)
        databases = [cluster.config(node).parent / "data/state/unused" for node in cluster.ids]
        until("every node has a database for it", lambda: all(path.exists() for path in databases))
        cluster.kill(next(node for node in cluster.ids[1:] if node != cluster.leader()))

        self.assertIn("in use by rotation schedules (app/), secrets (db)", cluster.attempt("env", "delete", "qa").stderr)
        cluster.run("secret", "destroy", "db", "--all")
        cluster.run("rotate", "schedule", "delete", "app/")
        self.assertIn("policies still grant access to qa", cluster.attempt("env", "delete", "qa").stderr)
        cluster.run("env", "delete", "unused")
        self.assertNotIn("qa", cluster.run("env", "list"))
        operations = {record["operation"] for record in cluster.json("audit", "query")["records"]}
        self.assertLessEqual({"secret.put", "environment.delete"}, operations)
        self.assertIn("machine/tester", cluster.run("audit", "access", "qa:db", "--since", "1h"))
        self.assertIn("qa", cluster.run("audit", "retention", "list"))
        cluster.run("audit", "retention", "delete")

        created = cluster.json("env", "create", "qa")
        self.assertEqual((created["secrets"], created["key_version"]), (0, 3))
        cluster.put("db", "new")
        # Every node replays the deletion on a snapshot that has the old environment.
        self.restart_and_read(cluster)
        cluster.run("operator", "rotate")
        self.snapshot(cluster)
        until("its databases are removed", lambda: not any(path.exists() for path in databases))
        self.restart_and_read(cluster)

        cluster.settled(saved=cluster.put("last", "write"))
        cluster.lose()
        earlier = self.restore(cluster, "--test-copy", "--at-revision", str(before), "--no-reapply")
        self.assertEqual(earlier.get("db", "-e", "qa"), "old")
        newest = self.restore(cluster)
        self.assertEqual(newest.get("db", "-e", "qa"), "new")
        self.assertNotIn("unused", newest.run("env", "list"))

    def test_audit_questions_do_not_hide_the_reads_of_a_deleted_environment(self):
        cluster = self.cluster()
        cluster.run("env", "create", "qa")
        cluster.run("policy", "put", "testers", "--allow", "qa:db:read")
        cluster.run("machine", "create", "tester", "--policy", "testers")
        cluster.put("qa:db", "old")
        cluster.get("qa:db")
        cluster.run("secret", "destroy", "qa:db", "--all")
        cluster.run("env", "delete", "qa")
        self.assertIn("secret.read", cluster.run("audit", "query", "--subject", "qa:db"))
        self.assertIn("machine/tester", cluster.run("audit", "access", "qa:db", "--since", "1h"))

        cluster.run("env", "create", "qa")
        cluster.put("qa:db", "new")
        self.assertEqual([gap["kind"] for gap in cluster.json("secret", "readers", "qa:db")["coverage"]["gaps"]], ["deleted"])

    def snapshot(self, cluster):
        for address in cluster.addresses:
            cluster.run("--addr", address, "cluster", "raft-snapshot")

    def restart_and_read(self, cluster):
        cluster.stop()
        cluster.start()
        cluster.settled()
        self.assertEqual([cluster.get("db", "--version", "1", "--addr", address) for address in cluster.addresses], ["new"] * 3)

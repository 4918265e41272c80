"""Six processes, 80 ms between the regions, and PostgreSQL: the link is cut in the middle of a rotation."""

import json

from support import Case, Cluster, testkit, until


class RegionLoss(Case):
    def setUp(self):
        super().setUp()
        self.postgres = self.enterContext(testkit.Postgres())
        self.holdfast = Cluster(3, home=self.home)
        self.regions = regions = testkit.Regions(self.holdfast)
        self.hold = self.home / "hold"
        self.hold.mkdir()
        # Each region has its own backup location, so nothing fences the primary until the link returns.
        for node in regions.primary:
            self.holdfast.node_variables[node] |= {"HOLDFAST_BACKUP_TO": f"{self.backups}-1", "HOLDFAST_HOLD": str(self.hold)}
        for node in regions.standbys:
            self.holdfast.node_variables[node] = {"HOLDFAST_BACKUP_TO": f"{self.backups}-2"}
        self.enterContext(regions)
        # The application prefers the primary, and is the only client with a home directory.
        self.application = Cluster(3, home=self.home)
        self.application.variables |= {"HOME": str(self.home), "HOLDFAST_TOKEN_FILE": str(self.home / "token")}
        self.reads = []

        self.postgres.owner("CREATE ROLE readers; CREATE ROLE app LOGIN PASSWORD 'first'")
        for path, user, password in [("db/admin", "postgres", self.postgres.password), ("db/app", "app", "first")]:
            self.holdfast.run("put", path, "-", "--json", stdin=json.dumps({"username": user, "password": password}))
        for command in [
            f"connection put db --kind postgres --address 127.0.0.1:{self.postgres.port} --no-tls --admin db/admin",
            "creds role put reader --connection db --privileges-of readers --ttl 8h",
            "rotate schedule create db/app --every weekly --strategy two-users --connection db --user app",
            "policy put app --allow production:db/app:read",
            f"token create app --policy app --out {self.home}/token",
        ]:
            self.holdfast.run(*command.split())

    def log_in(self, nodes):
        """The application reads its password and uses it. Returns the version."""
        read = self.application.json("--addr", self.regions.addresses(nodes), "get", "db/app", "--reveal")
        self.assertTrue(self.postgres.logs_in(read["value"]["username"], read["value"]["password"]))
        self.reads.append((read["index"], read["version"]["version"]))
        return read["version"]["version"]

    def recorded_reads(self, *flags):
        found = self.holdfast.json("audit", "query", "--actor=app", "--operation=secret.read", *flags)
        self.assertNotIn("missing", [gap["kind"] for gap in found["coverage"]["gaps"]])
        return {(record["seq"], record["version"]) for record in found["records"]}

    def database_users(self):
        return self.postgres.owner("SELECT rolname, rolpassword, rolcanlogin FROM pg_authid ORDER BY 1")

    def test_the_link_is_cut_during_a_rotation_and_returns_after_the_promotion(self):
        holdfast, regions = self.holdfast, self.regions
        primary, standbys = regions.primary, regions.standbys
        lease = holdfast.only_lease("reader")
        self.assertEqual(self.log_in(primary), 1)

        # PostgreSQL has the new password, and no record says so yet.
        (self.hold / "point").write_text("rotation: set")
        holdfast.run("rotate", "now", "db/app")
        until("the new password is set", (self.hold / "db-app").exists)
        holdfast.wait(*standbys)
        regions.link.cut()
        cut = len(self.reads)
        (self.hold / "point").unlink()
        until("the isolated primary finishes the rotation", lambda: self.log_in(primary) == 2)
        holdfast.put("app/unreplicated", "value")
        isolated, users = slice(cut, len(self.reads)), self.database_users()

        regions.use(standbys)
        regions.promote("--i-accept-loss")
        self.assertEqual(self.log_in(standbys), 1)
        self.assertEqual(self.log_in(holdfast.ids), 1, "the application does not return to the primary")
        regions.use(primary)
        self.assertEqual(holdfast.get("app/unreplicated"), "value", "the primary still serves other clients")
        regions.use(standbys)
        self.assertIn("paused", holdfast.attempt("creds", "create", "reader", "-o", "json").stderr)

        regions.link.reconnect()
        holdfast.wait_fenced(*primary)
        self.assertEqual(self.database_users(), users, "the new side leaves the database alone until it is checked")

        holdfast.run("connection", "check", "db")
        until("the new side finishes the rotation", lambda: self.log_in(holdfast.ids) > 1)
        self.assertTrue(self.postgres.logs_in(lease["username"], lease["password"]))
        holdfast.run("lease", "revoke", lease["lease"]["name"])
        until("the new side drops the user of the old lease", lambda: lease["username"] not in self.database_users())

        # A standby that was behind at the promotion fetches its records afterwards.
        holdfast.settled(*regions.standbys)
        for node in primary:
            branch = holdfast.json("cluster", "standby", "failback", "--server-config", holdfast.config(node))
        self.assertTrue(branch["complete"])
        self.assertIn("app/unreplicated", [write["subject"] for write in branch["writes"]])
        self.assertLessEqual(set(self.reads[isolated]), self.recorded_reads("--unrestored"))
        del self.reads[isolated]
        self.assertLessEqual(set(self.reads), self.recorded_reads())
        holdfast.run("cluster", "standby", "branches")
        holdfast.run("audit", "verify", "--all-nodes")

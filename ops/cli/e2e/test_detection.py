"""Detection and protection on three nodes. Rules apply to a whole cluster, so these tests have their own.

`cluster-tests/drills/detection-limit.sh` runs the test of the limit at full size.
"""

import functools
import http.client
import json
import os
import re
import ssl
from concurrent.futures import ThreadPoolExecutor

from harness import Case, Cluster, until

SECRETS = int(os.environ.get("HOLDFAST_LIMIT_SECRETS", "12"))
LIMIT = int(os.environ.get("HOLDFAST_LIMIT", "5"))
TRANSACTION_ITEMS = 128


@functools.cache
def own_cluster():
    return Cluster(3)


class Detection(Case):
    def start_cluster(self):
        return own_cluster()

    def setUp(self):
        super().setUp()
        kit = self.cluster.home / "kit"
        self.tls = ssl.create_default_context(cafile=kit / "ca.pem")
        self.ports = [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", (kit / "client.toml").read_text())]
        self.root = (kit / "root-token").read_text().strip()

    def tune(self, rule, flags):
        self.sh(f"holdfast detect rule update {rule} {flags}")
        self.addCleanup(self.sh, f"holdfast detect rule update {rule} --reset --yes")

    def reader(self, name):
        """The token of a new principal that may read this test's secrets."""
        self.sh('holdfast policy put $APP --allow "development:$APP/*:read,list"')
        return self.json(f"holdfast token create $APP-{name} --policy $APP --ttl 1h")["token"]

    def statuses(self, node, token, paths, body=None):
        """Sends the requests to one node, and returns their HTTP statuses. It retries while there is no leader."""
        connection = http.client.HTTPSConnection("127.0.0.1", self.ports[node - 1], context=self.tls, timeout=60)
        headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
        found = []

        def is_answered(path):
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            response = connection.getresponse()
            response.read()
            if response.status != 503:
                found.append(response.status)
            return response.status != 503

        for path in paths:
            until(f"node {node} answers", functools.partial(is_answered, path))
        connection.close()
        return found

    def alerts(self, kind):
        return [
            one
            for one in self.json("holdfast alert list --limit 1000")["alerts"]
            if one["kind"] == kind and self.app in one["text"]
        ]

    def measures(self, flags=""):
        return [one for one in self.json(f"holdfast protect list {flags}")["measures"] if one["principal"].startswith(self.app)]

    def refused(self, exit_code, reason_code, line, **variables):
        """Runs a command that must fail, and checks the error code in the audit record of its request."""
        done = self.attempt(line, **variables)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        codes = {one.get("reason_code") for one in self.records("--limit 100") if one["request_id"] in done.stderr}
        self.assertEqual(codes, {reason_code}, done.stderr)
        return done

    def kill_leader(self):
        leader = self.json("holdfast cluster status")["leader_id"]
        self.addCleanup(self.cluster.start)
        self.cluster.kill(leader)
        self.sh("holdfast env list")
        return [node for node in self.cluster.ids if node != leader]

    def test_no_api_gets_more_than_the_limit_and_a_new_leader_keeps_counts_and_measures(self):
        for first in range(0, SECRETS, TRANSACTION_ITEMS):
            self.write("many.json", json.dumps({f"s{n}": "value" for n in range(first, min(first + TRANSACTION_ITEMS, SECRETS))}))
            self.sh("holdfast import many.json --prefix $APP/ --atomic", HOLDFAST_YES="true")
        self.tune("distinct-secrets", f"--on --threshold {LIMIT}")
        tokens = {name: self.reader(name) for name in ["export", "rest", "vault"]}
        routes = {"rest": f"/api/v1/environments/development/secrets/{self.app}/s", "vault": f"/v1/development/data/{self.app}/s"}

        exported = self.attempt("holdfast export --prefix $APP/ --format json --out all.json", HOLDFAST_TOKEN=tokens["export"])
        self.assertIn(exported.returncode, [4, 9], exported.stderr)
        got = {name: self.statuses(1, tokens[name], [f"{route}{n}" for n in range(LIMIT - 2)]) for name, route in routes.items()}
        nodes = self.kill_leader()
        # The rest is asked for through both remaining nodes at once.
        with ThreadPoolExecutor(8) as pool:
            parts = [(name, start) for name in routes for start in range(4)]
            paths = {(name, start): [f"{routes[name]}{n}" for n in range(LIMIT - 2 + start, SECRETS, 4)] for name, start in parts}
            answers = pool.map(lambda part: self.statuses(nodes[part[1] % 2], tokens[part[0]], paths[part]), parts)
            for (name, _), statuses in zip(parts, answers, strict=True):
                got[name] += statuses

        for name, statuses in got.items():
            self.assertEqual((statuses.count(200), statuses.count(403)), (LIMIT, SECRETS - LIMIT), name)
        for name, token in tokens.items():
            reads = self.records(f"--actor $APP-{name} --operation secret.read --outcome done --limit 1000")
            self.assertEqual(len({record["subject"] for record in reads}), LIMIT, name)
            self.refused(4, "suspended", "holdfast get $APP/s0", HOLDFAST_TOKEN=token)
            print(f"{name}: asked for {SECRETS} secrets, got {LIMIT}, and is suspended")
        self.assertEqual([one["action"] for one in self.measures()], ["suspend"] * 3)
        self.sh("holdfast protect lift --principal $APP-rest")
        self.sh("holdfast get $APP/s0", HOLDFAST_TOKEN=tokens["rest"])

    def test_a_canary_suspends_rotates_ends_a_watch_and_is_escalated(self):
        self.put("bait", "decoy")
        self.put("manual", "issued elsewhere")
        self.sh("holdfast put $APP/password --generate 32; holdfast detect canary create $APP/bait")
        self.sh("holdfast rotate schedule create $APP/password --every monthly")
        self.sh("holdfast put $APP/kept --generate 32; holdfast rotate schedule create $APP/kept --never")
        self.assertIn(f"{self.app}/bait", self.sh("holdfast detect canary list"))
        self.tune("canary", "--action suspend,rotate --escalate-after 1s --escalate-action seal")
        token = self.reader("thief")
        watch = self.spawn("holdfast watch $APP/", HOLDFAST_TOKEN=token)
        until("the watch is open", lambda: self.records("--actor $APP-thief --operation secret.watch"))
        for name in ["password", "manual", "kept", "bait"]:
            self.sh(f"holdfast get $APP/{name}", HOLDFAST_TOKEN=token)
        denied = self.refused(4, "suspended", "holdfast get $APP/manual", HOLDFAST_TOKEN=token)
        self.assertIn("another policy does not help", denied.stderr)
        self.assertIn("read the canary", self.alerts("canary")[0]["text"])

        until("the alert is escalated", lambda: self.alerts("escalation"))
        until("the rotations are started", lambda: len(self.measures()) == 2)
        sealed = self.refused(6, "protective-seal", "holdfast get $APP/manual")
        self.assertIn("holdfast protect list", sealed.stderr)
        self.assertEqual(watch.wait(60), 4, self.read("log"))
        self.sh("holdfast protect lift --principal $APP-thief --reason drill")
        measures = {one["action"]: one for one in self.measures("--all")}
        self.assertEqual(
            {name: one["state"] for name, one in measures.items()}, {"suspend": "lifted", "rotate": "ended", "seal": "lifted"}
        )
        self.assertEqual((measures["rotate"]["rotated"], measures["rotate"]["not_rotated"]), (1, 2))
        until("the password is rotated", lambda: self.json("holdfast get $APP/password")["version"]["version"] == 2)

    def test_a_finding_in_the_journal_imposes_its_measure_and_a_replay_shows_it(self):
        self.put("hot", "value")
        self.tune("secret-reads", "--threshold 8 --action rate-limit --reads-per-minute 1")
        self.sh("holdfast detect silence create secret-reads --principal $APP-backup --reason nightly")
        route = [f"/api/v1/environments/development/secrets/{self.app}/hot"]
        backup, busy = self.reader("backup"), self.reader("busy")
        self.assertEqual(self.statuses(1, backup, route * 9) + self.statuses(2, busy, route * 9), [200] * 18)
        self.assertEqual(self.statuses(3, "hf_unknown", route * 3), [401] * 3)
        until("the measure is imposed", self.measures)
        self.assertEqual([(one["action"], one["principal"]) for one in self.measures()], [("rate-limit", f"{self.app}-busy")])
        self.assertIn("9 reads within 1h", self.alerts("anomaly")[0]["text"])
        self.assertIn(429, self.statuses(3, busy, route * 3))
        twice = "holdfast get $APP/hot && holdfast get $APP/hot"
        self.fails(10, "cannot read", twice, HOLDFAST_TOKEN=busy)
        # Other limits have the same exit code, but would outlast the measure.
        self.sh("holdfast protect lift --principal $APP-busy")
        self.sh(twice, HOLDFAST_TOKEN=busy)

        def replayed(flags):
            return [
                one["rule"]
                for one in self.json(f"holdfast detect replay --since 90d {flags}")["findings"]
                if self.app in one["text"]
            ]

        self.assertEqual(replayed(""), ["secret-reads"])
        self.assertEqual(replayed("--rule secret-reads --threshold 50"), [])
        self.assertEqual(self.statuses(1, self.root, ["/api/v1/detection/replay"], {"rule": {"name": "volume"}}), [200])
        # The rule and the option are each valid, but this rule has no factor.
        self.sh("holdfast detect replay --rule denials --threshold 2 && holdfast detect replay --rule volume --factor 2")
        self.fails(2, "cannot replay", "holdfast detect replay --rule denials --factor 2")
        self.refused(4, "no-rule", "holdfast detect replay", HOLDFAST_TOKEN=backup)

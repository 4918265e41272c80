"""A protected secret changes only by an approved request: in every API, once, and whatever happens to the cluster."""

import contextlib
import http.client
import json
import re
import ssl
import uuid
from concurrent.futures import ThreadPoolExecutor

from support import REPOSITORY, Case, Cluster, until

# isort: split
from audit_support import ConfiguredCluster, RestoredCluster

REST, VAULT = "/api/v1/environments/production", "/v1/production"
FIELDS = {"a": "unapproved"}
TRANSACTION = {"items": [{"path": "free/new", "put": {"value": FIELDS}}, {"path": "pay/key", "delete": True}]}
# For each operation, commands (which use gRPC) and HTTP requests. Version 1 of pay/key is deleted.
WAYS = {
    "secret.put": [
        "put pay/key --generate 32 --replace",
        ("PUT", f"{REST}/secrets/pay/new", {"value": FIELDS}),
        ("POST", f"{VAULT}/data/pay/key", {"data": {"a": "x"}}),
        ("POST", f"{VAULT}/data/pay/key", {"data": {"a": "x"}, "options": {"cas": 3}}),
        ("POST", "/v1/old/key", {"a": "x"}),
    ],
    "secret.patch": [
        "put pay/key a=@new.env --patch",
        ("PATCH", f"{REST}/secrets/pay/key", {"set": FIELDS}),
        ("PATCH", f"{VAULT}/data/pay/key", {"data": {"a": "x"}}),
    ],
    "secret.set-metadata": [
        "secret metadata pay/key --max-versions 1",
        ("PUT", f"{REST}/metadata/pay/key", {"ttl_ms": 1000}),
        ("POST", f"{VAULT}/metadata/pay/key", {"delete_version_after": "1s"}),
        ("POST", f"{VAULT}/metadata/pay/new", {"max_versions": 1}),
    ],
    "secret.rollback": ["secret rollback pay/key 2", ("POST", f"{REST}/rollback/pay/key", {"to_version": 2})],
    "secret.delete": [
        "secret delete pay/key",
        ("DELETE", f"{REST}/secrets/pay/key", None),
        ("DELETE", f"{VAULT}/data/pay/key", None),
        ("POST", f"{VAULT}/delete/pay/key", {"versions": [2]}),
        ("DELETE", "/v1/old/key", None),
    ],
    "secret.undelete": [
        "secret undelete pay/key --versions 1",
        ("POST", f"{REST}/undelete/pay/key", {"versions": [1]}),
        ("POST", f"{VAULT}/undelete/pay/key", {"versions": [1]}),
    ],
    "secret.destroy": [
        "secret destroy pay/key --all",
        ("POST", f"{REST}/destroy/pay/key", {"all": True}),
        ("POST", f"{VAULT}/destroy/pay/key", {"versions": [3]}),
        ("DELETE", f"{VAULT}/metadata/pay/key", None),
        ("DELETE", "/v1/sys/mounts/old", None),
    ],
    "secret.copy": ["secret copy free/key pay/new", ("POST", f"{REST}/copy", {"from": "free/key", "to": "pay/new"})],
    "secret.move": [
        "secret move pay/key free/new",
        ("POST", f"{REST}/move", {"from": "free/key", "to": "pay/new"}),
        ("POST", "/v1/sys/remount", {"from": "old", "to": "new"}),
        ("DELETE", "/v1/sys/mounts/production", None),
        ("DELETE", "/v1/sys/mounts/secret", None),
    ],
    "secret.transact": [
        "import new.env --prefix pay",
        "snapshot restore --name early --prefix pay",
        ("POST", f"{REST}/transactions", TRANSACTION),
        ("POST", "/api/v1/transactions", {"transactions": [{"environment": "production", **TRANSACTION}]}),
    ],
    "promotion.apply": ["promote apply PLAN", ("POST", "/api/v1/promotions/PLAN/apply", {})],
    "rotation.finished": [
        "rotate now pay/generated",
        "rotate schedule create pay/generated --every 1d",
        ("POST", f"{REST}/rotations", {"paths": ["pay/generated"]}),
    ],
}


def put(path, text):
    return {"path": path, "put": {"value": text}}


class Protected(Case):
    def start_cluster(self):
        cluster = ConfiguredCluster(1, "journal.copy_every_ms=200")
        self.addCleanup(cluster.stop)
        return cluster

    def setUp(self):
        super().setUp()
        self.variables |= {"HOLDFAST_ENV": "production", "HOLDFAST_YES": "true"}

    def send(self, method, target, body=None, token=None, node=None, request_id=None):
        """The status and text of a response."""
        cluster, is_merge = self.cluster, method == "PATCH" and target.startswith("/v1")
        headers = {
            "authorization": f"Bearer {token or cluster.root_token}",
            "content-type": "application/merge-patch+json" if is_merge else "application/json",
            "idempotency-key": request_id or str(uuid.uuid4()),
        }
        host, context = cluster.address(node or cluster.ids[0]), ssl.create_default_context(cafile=cluster.ca_file)
        with contextlib.closing(http.client.HTTPSConnection(host, context=context, timeout=120)) as connection:
            connection.request(method, target, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def person(self, name, capabilities):
        rule = {"environment": "production", "path": "pay/*", "capabilities": capabilities.split()}
        self.http("PUT", f"/api/v1/policies/{name}", {"rules": [rule]})
        return self.http("POST", "/api/v1/tokens", {"principal": name, "policies": [name], "ttl_ms": 3_600_000})["token"]

    def protect(self):
        self.ana = self.person("ana", "read create update delete destroy metadata")
        self.ben = self.person("ben", "approve")
        self.assertFalse(self.http("POST", f"{REST}/change-rules", {"folder": "pay", "approvals": 1}).get("warnings"))

    def propose(self, *items, token=None):
        body = {"environment": "production", "reason": "OPS-7", "items": items}
        return self.http("POST", "/api/v1/changes", body, token or self.ana)

    def act(self, action, request, token=None):
        return self.http("POST", f"/api/v1/changes/{request['id']}/{action}", {}, token)


class OneNode(Protected):
    def contents(self):
        listed = self.http("GET", f"{REST}/secrets?recursive=true&include_deleted=true")["entries"]
        return listed, self.http("GET", f"{REST}/history/pay/key")["versions"], self.http("GET", "/v1/old/key")["data"]

    def check_every_way_is_refused(self, plan):
        table = (REPOSITORY / "node/domain/tests/golden/effects.txt").read_text()
        self.assertEqual(WAYS.keys(), set(re.findall(r"(?m)^(\S+): SecretChange", table)))
        self.write("new.env", "NEW=value\n")
        before = self.contents()
        for operation, way in ((operation, way) for operation, ways in WAYS.items() for way in ways):
            with self.subTest(way):
                if isinstance(way, str):
                    done = self.attempt(f"holdfast {way.replace('PLAN', plan)}")
                    has_failed, text = done.returncode != 0, done.stdout + done.stderr
                else:
                    status, text = self.send(way[0], way[1].replace("PLAN", plan), way[2])
                    has_failed = 400 <= status < 500
                self.assertTrue(has_failed, text)
                self.assertRegex(text, "0 of 1 approvals" if operation == "promotion.apply" else "requires approval.*--propose")
        self.assertEqual(self.contents(), before)

    def check_every_step_can_be_proposed(self):
        patch = {"path": "pay/key", "patch": {"set": {"b": "planted"}}}
        request = self.propose(patch, put("pay/new", "planted"))
        shown = self.act("approve", request, self.ben)
        self.assertEqual([(one["kind"], one["fields_added"]) for one in shown["items"]], [("changed", ["b"]), ("new", [])])
        self.assertEqual([one["action"] for one in shown["actions"] if one["allowed"] or not one["why_not"]], ["reject"])
        self.assertEqual([one["new_version"] for one in self.act("apply", request, self.ana)["items"]], [4, 1])
        self.assertNotIn("planted", json.dumps([shown, self.records("--operation change.propose --detail")]))
        for items in (
            [{"path": "pay/copy", "copy_from": "pay/key"}, {"path": "pay/key", "rollback_to": 2}],
            [{"path": "pay/copy", "move_to": "pay/moved"}, {"path": "pay/key", "undelete": {"versions": [1]}}],
            [{"path": "pay/moved", "metadata": {"type": "token"}}, {"path": "pay/key", "destroy": {"versions": [3]}}],
            [{"path": "pay/key", "delete": {"versions": [4]}}],
        ):
            self.act("apply", self.act("approve", self.propose(*items), self.ben), self.ana)
        self.assertEqual(self.http("GET", f"{VAULT}/data/pay/moved")["data"]["data"], {"a": "3", "b": "planted"})
        self.assertEqual(self.http("GET", f"{VAULT}/data/pay/key")["data"]["data"], {"a": "2"})
        states = [one["state"] for one in self.http("GET", f"{REST}/history/pay/key")["versions"]]
        self.assertEqual(states, ["live", "live", "destroyed", "deleted", "live"])

    def check_a_writer_cannot_guess_the_value(self):
        guess = put("pay/new", "planted")
        self.assertEqual(self.propose(guess)["items"][0]["kind"], "same")
        self.assertEqual(self.propose(guess, token=self.person("blind", "update"))["items"][0]["kind"], "changed")

    def check_value_rules_apply_again(self):
        short, long = (self.act("approve", self.propose(put("pay/pin", text)), self.ben) for text in ("123", "123456789"))
        self.sh("holdfast rule put long --path pay/pin --min-length 8")
        self.assertIn("rule long refuses", self.send("POST", f"/api/v1/changes/{short['id']}/apply", {})[1])
        self.act("apply", long)

    def check_the_proposer_has_entered_the_value(self):
        cleo = self.person("cleo", "create")
        self.act("apply", self.act("approve", self.propose(put("pay/vendor", "hers"), token=cleo), self.ben), self.ana)
        waiting = self.propose(put("pay/later", "hers too"), token=cleo)
        self.sh("holdfast offboard cleo --revoke")
        self.assertEqual(self.http("GET", f"/api/v1/changes/{waiting['id']}")["state"], "cancelled")
        exposed = until("her value is listed", lambda: self.http("GET", "/api/v1/exposures")["exposures"])
        self.assertEqual([(one["path"], one["cause"]) for one in exposed], [("pay/vendor", "leaver:cleo")])

    def test_only_approved_requests_change_a_protected_secret(self):
        for number in "123":
            self.http("POST", f"{VAULT}/data/pay/key", {"data": {"a": number}})
            if number == "2":
                self.sh("holdfast snapshot save --name early")
        self.http("POST", f"{VAULT}/delete/pay/key", {"versions": [1]})
        self.http("POST", "/v1/staging/data/pay/key", {"data": {"a": "staged"}})
        self.http("POST", "/v1/sys/mounts/old", {"type": "kv"})
        self.http("POST", "/v1/old/key", {"a": "1"})
        self.sh("holdfast put pay/generated --generate 32 && holdfast env update production --approvals 0 --yes")
        plan = self.json("HOLDFAST_ENV=staging holdfast promote plan --from staging --to production pay/key")["id"]
        self.protect()
        unattended = self.http("POST", "/api/v1/environments/vault/change-rules", {"approvals": 1})
        self.assertIn("too few", unattended["warnings"][0])
        self.http("POST", f"{VAULT}/data/free/key", {"data": {"a": "unprotected"}})
        self.check_every_way_is_refused(str(plan))
        self.http("POST", "/v1/sys/mounts/old/tune", {"description": "tuning and other mounts need no approval"})
        self.http("POST", "/v1/sys/mounts/new", {"type": "kv"})
        self.check_every_step_can_be_proposed()
        self.check_a_writer_cannot_guess_the_value()
        self.check_value_rules_apply_again()
        self.check_the_proposer_has_entered_the_value()

    def test_pending_values_survive_a_new_key_and_a_restore_unless_rejected(self):
        def key_versions():
            (keys,) = (one for one in self.http("GET", "/api/v1/keys")["environments"] if one["name"] == "production")
            return [one["version"] for one in keys["versions"]]

        self.protect()
        kept, rejected = self.propose(put("pay/kept", "pending")), self.propose(put("pay/rejected", "unwanted"))
        self.sh("holdfast key rotate production")
        until("the old key is retired", lambda: key_versions() == [2], 180, pause=1)
        self.sh("holdfast snapshot save --name early")
        last, lost = self.act("reject", rejected, self.ben)["index"], self.cluster
        copies = "audit/*/*.records"
        until("all is backed up", lambda: any(int(file.name.split("-")[1]) >= last for file in lost.backups.glob(copies)))
        lost.kill(1)
        self.cluster = RestoredCluster(lost, lost.kit / "node1", 1, "--name", "early")
        self.addCleanup(self.cluster.kill, *self.cluster.ids)
        self.variables.update(self.cluster.variables)
        self.assertEqual([one["state"] for one in self.http("GET", "/api/v1/changes")["requests"]], ["open", "rejected"])
        self.act("apply", self.act("approve", kept, self.person("ben", "approve")))
        self.assertEqual(self.sh("holdfast get pay/kept -o raw").strip(), "pending")


class ThreeNodes(Protected):
    def start_cluster(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.stop)
        return cluster

    def test_a_request_is_applied_once_while_the_leader_is_killed(self):
        self.cluster.settled()
        self.protect()
        paths = [f"pay/{number}" for number in range(6)]
        ids = [self.act("approve", self.propose(put(path, path)), self.ben)["id"] for path in paths]
        leader = self.cluster.leader()
        others = [node for node in self.cluster.ids if node != leader]
        # Two clients apply each request, and each repeats its call until it has an outcome.
        calls = [(number, node, str(uuid.uuid4())) for number in ids for node in others]

        def outcome(call):
            def status():
                code, _ = self.send("POST", f"/api/v1/changes/{call[0]}/apply", {}, self.ana, *call[1:])
                return code < 500 and code

            return until("the call has an outcome", status, 180, pause=0.5)

        with ThreadPoolExecutor(4) as pool:
            results = pool.map(outcome, calls)
            first = next(results)
            self.cluster.kill(leader)
            statuses = [first, *results]
        self.assertEqual([sorted(statuses[at : at + 2]) for at in range(0, len(calls), 2)], [[200, 409]] * len(ids))
        self.assertEqual([outcome(call) for call in calls], statuses)
        written = [(one["subject"], one["version"]) for one in self.records("--operation secret.put")]
        self.assertEqual(sorted(written), [(path, 1) for path in paths])

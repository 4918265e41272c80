"""Rotation through the manual's key webhook, on a real cluster."""

import json
import subprocess
import threading
import unittest

from support import RotatingCluster
from testkit import until
from vendors import SIGNING_KEY, KeyWebhook


class Webhook(KeyWebhook):
    """Remembers each key, and can spoil the reply that contains it."""

    def __init__(self):
        super().__init__()
        self.values, self.spoil, self.unlabelled = [], {}, set()

    def reply(self, timestamp, signature, body):
        status, reply = super().reply(timestamp, signature, body)
        request = json.loads(body)
        if request["step"] == "issue":
            self.values.append(json.loads(reply)["key"])
            return self.spoil.pop(request["user"], lambda whole: (status, whole))(reply)
        if request["step"] == "list" and request["user"] in self.unlabelled:
            return status, json.dumps({"keys": [{"id": key["id"]} for key in json.loads(reply)["keys"]]}).encode()
        return status, reply


class KeyWebhookTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.webhook = Webhook()
        cls.vendor = cls.webhook.vendor
        cls.enterClassContext(cls.webhook.serving())
        cls.url = cls.webhook.url
        cls.cluster = cls.enterClassContext(RotatingCluster(3))
        cls.cluster.run("put", "hook", "-", stdin=SIGNING_KEY)
        cls.cluster.run("connection", "put", "vendor", "--kind=key-webhook", "--address", cls.url, "--no-tls", "--admin=hook")
        cls.cluster.run("rotate", "schedule", "create", "keys/", "--every=monthly", "--connection=vendor", "--grace-max=1s")

    def tearDown(self):
        written = self.cluster.written()
        self.assertEqual([value for value in self.webhook.values if value in written], [])

    def enter(self, path):
        """Stores a key that a person has created at the vendor."""
        value = self.webhook.create_key(path)
        self.cluster.run("put", path, "-", stdin=value)
        return value

    def value(self, path):
        return self.cluster.get(f"secrets/{path}")["value"]

    def keys(self, path):
        with self.webhook.lock:
            return {key["value"] for key in self.vendor.keys.values() if key["user"] == path}

    def works(self, value):
        return self.webhook.works(value)

    def test_no_call_fails_through_ten_rotations_and_a_killed_leader_and_an_emergency_ends_the_leaked_key(self):
        cluster, path = self.cluster, "keys/mail"
        self.enter(path)
        _, foreign = self.vendor.create_key(path, "a colleague's")
        calls, done = [], threading.Event()

        def application():
            while not done.wait(0.1):
                value = self.value(path)
                calls.append((value, self.works(value)))

        thread = threading.Thread(target=application)
        thread.start()
        try:
            for version in range(2, 12):
                until("the application uses the current key", lambda: calls and calls[-1][0] == self.value(path))
                if version == 6:
                    cluster.kill_leader_with_an_unrecorded_key(path)
                    lost = self.webhook.values[-1]
                    cluster.launch()
                    self.assertIn("interrupted", cluster.wait_for_failure(path))
                    self.assertFalse(self.works(lost))
                    cluster.run("rotate", "resume", path)
                else:
                    cluster.rotate(path)
                cluster.wait_for_version(path, version)
                self.assertEqual(self.keys(path), {self.value(path), foreign})
        finally:
            done.set()
            thread.join()
        self.assertEqual([call for call in calls if not call[1]], [])
        self.assertEqual(len({value for value, _ in calls}), 11)

        leaked = self.value(path)
        cluster.run("rotate", "schedule", "create", path, "--every=monthly", "--connection=vendor")
        cluster.rotate(path, "--emergency", "--reason=it is in a public repository")
        cluster.wait_for_version(path, 12)
        self.assertEqual((self.works(leaked), self.keys(path)), (False, {self.value(path), foreign}))

    def test_a_useless_reply_fails_with_its_cause_and_its_key_is_revoked(self):
        cases = {
            "an empty body": lambda whole: (200, b""),
            "more than 64 KiB": lambda whole: (200, whole + b" " * 70_000),
            "not a JSON object": lambda whole: (200, whole[:-1]),
            "502 Bad Gateway": lambda whole: (502, whole),
            "rule short refuses": lambda whole: (200, whole.replace(b'"sk_', b'"' + b"x" * 100 + b"sk_")),
        }
        paths = {cause: f"keys/spoiled/{number}" for number, cause in enumerate(cases)}
        self.cluster.run("rule", "put", "short", "--path=keys/spoiled/*", "--max-length=64")
        old = {path: self.enter(path) for path in paths.values()}
        self.webhook.spoil = {paths[cause]: spoil for cause, spoil in cases.items()}
        self.cluster.rotate("--prefix=keys/spoiled")
        for cause, path in paths.items():
            with self.subTest(cause):
                self.assertIn(cause, self.cluster.wait_for_failure(path))
                self.assertEqual((self.value(path), self.keys(path)), (old[path], {old[path]}))

    def test_a_key_that_another_secret_holds_is_not_revoked_unnoticed(self):
        cluster = self.cluster
        cluster.run("put", "keys/shared", "-", "-e", "staging", stdin=self.enter("keys/shared"))
        cluster.rotate("keys/shared")
        self.assertIn("another environment holds the same key", cluster.wait_for_failure("keys/shared"))

        cluster.run("put", "copy", "-", stdin=self.enter("keys/copied"))
        asked = subprocess.run(
            ["holdfast", "rotate", "now", "keys/copied"], env=cluster.variables, capture_output=True, text=True
        )
        self.assertRegex(asked.stderr, "production:copy v1 still has the value .* stops working")
        cluster.wait_for_version("keys/copied", 2)

        # Other fields make the values differ, but a rotation has recorded whose key it is.
        fields = {"api_key": self.value("keys/copied"), "region": "us"}
        cluster.run("put", "us", "-", "--json", "-e", "staging", stdin=json.dumps(fields))
        cluster.run("put", "hook", "-", "-e", "staging", stdin=SIGNING_KEY)
        cluster.run(
            "connection", "put", "v", "--kind=key-webhook", "--address", self.url, "--no-tls", "--admin=hook", "--env=staging"
        )
        cluster.run(
            "rotate", "schedule", "create", "us", "--every=monthly", "--connection=v", "--user=keys/copied", "--env=staging"
        )
        cluster.rotate("us", "--env=staging")
        until("it stops", lambda: "holds the same key" in cluster.run("rotate", "status", "--env=staging", "-o", "json"))

    def test_an_emergency_passes_a_lost_reply_without_labels_and_names_its_key(self):
        cluster, path = self.cluster, "keys/unlabelled"
        leaked = self.enter(path)
        self.webhook.unlabelled.add(path)
        self.webhook.spoil[path] = lambda whole: (200, b"")
        cluster.rotate(path, "--emergency", "--reason=leak")
        cluster.wait_for_failure(path)
        cluster.run("rotate", "resume", path)
        cluster.wait_for_version(path, 2)
        self.assertFalse(self.works(leaked))
        self.assertIn(f"{path} in production may have left a key behind", cluster.run("alert", "list", "-o", "json"))

    def test_a_write_during_an_emergency_does_not_save_the_leaked_key(self):
        cluster, path = self.cluster, "keys/overtaken"
        self.enter(path)
        with cluster.holding_an_unrecorded_key(path, "--emergency", "--reason=leak"):
            written = self.enter(path)
        cluster.wait_for_version(path, 2)
        self.assertEqual(self.keys(path), {written})

    def test_a_key_that_is_a_url_rotates_again(self):
        path = "keys/url"
        self.enter(path)

        def as_url(whole):
            reply = json.loads(whole)
            reply["key"] = self.vendor.keys[reply["id"]]["value"] = f"https://hooks.example.test/{reply['key']}"
            return 200, json.dumps(reply).encode()

        for version in 2, 3:
            self.webhook.spoil[path] = as_url
            self.cluster.rotate(path, "--emergency", "--reason=leak")
            self.cluster.wait_for_version(path, version)
        self.assertEqual(self.keys(path), {self.value(path)})

    def alerts(self, path):
        alerts = json.loads(self.cluster.run("alert", "list", "-o", "json"))["alerts"]
        return [alert for alert in alerts if alert["subject"].startswith(f"production:{path} key")]

    def test_an_emergency_names_the_key_that_it_cannot_identify(self):
        self.enter("keys/identified")
        leaked = self.enter("keys/mistyped")
        self.cluster.run("put", "keys/mistyped", "-", stdin=f"Bearer {leaked}")
        self.enter("keys/overwritten")
        self.enter("keys/overwritten")
        cases = ("keys/identified", 2, "revoked"), ("keys/mistyped", 3, "not-revoked"), ("keys/overwritten", 3, "not-revoked")
        for path, version, outcome in cases:
            answer = json.loads(self.cluster.run("rotate", "now", path, "--emergency", "--reason=leak", "--yes", "-o", "json"))
            self.assertEqual(answer["old_values"], {path: outcome})
            self.cluster.wait_for_version(path, version)
        posture = ["holdfast", "posture", "--kind=exposed", "-o", "json"]
        findings = json.loads(subprocess.run(posture, env=self.cluster.variables, capture_output=True).stdout)["findings"]
        severities = {finding["subject"]: finding["severity"] for finding in findings}
        self.assertEqual((severities["keys/mistyped"], severities.get("keys/identified")), ("critical", None))
        (alert,) = self.alerts("keys/mistyped")
        self.assertIn(self.vendor.identify(leaked), alert["text"])
        self.assertEqual((alert["severity"], self.alerts("keys/identified")), ("critical", []))

    def test_a_revoked_key_that_comes_back_raises_an_alert_and_a_working_one_does_not(self):
        first = {path: self.enter(path) for path in ("keys/entered", "keys/rolled-back")}
        for path in first:
            self.cluster.rotate(path)
            self.cluster.wait_for_version(path, 2)
        self.enter("keys/entered")
        self.cluster.run("put", "keys/rolled-back", "-", stdin=first["keys/rolled-back"])
        until("the revoked key is reported", lambda: self.alerts("keys/rolled-back"), pause=0.5)
        self.assertEqual(self.alerts("keys/entered"), [])

    def test_a_leavers_key_stays_listed_until_it_is_revoked_and_she_holds_no_grace_period(self):
        cluster, path = self.cluster, "keys/leaver"
        known, token = self.enter(path), cluster.home / "ana.token"
        cluster.run("rotate", "schedule", "create", path, "--every=monthly", "--connection=vendor", "--grace-min=1s")
        cluster.run("policy", "put", "reader", "--allow", f"production:{path}:read")
        cluster.run("user", "create", "ana", "--policy=reader", "--password-file=-", stdin="long enough for any rule 42")
        cluster.run("token", "create", "ana", "--policy=reader", "--out", token)
        cluster.run("get", path, "--token-file", token)
        cluster.run("user", "disable", "ana", "--yes")

        def states():
            return [entry["state"] for entry in json.loads(cluster.run("exposure", "list", "-o", "json"))["exposures"]]

        with cluster.holding("rotation: revoking", path):
            self.assertEqual(self.keys(path) - {self.value(path)}, {known})
            self.assertEqual(states(), ["rotating"])
            cluster.run("exposure", "sign-off", path, "--reason=revoked by hand")
            self.assertEqual(states(), ["signed-off"])
        cluster.wait_for_version(path, 2)
        self.assertEqual((self.keys(path), states()), ({self.value(path)}, []))

    def test_a_check_on_any_node_names_the_values_that_the_vendor_rejects(self):
        cluster = self.cluster
        self.enter("keys/checked/good")
        cluster.run("put", "keys/checked/bad", "-", stdin="not a key")
        for node in cluster.ids:
            variables = {**cluster.variables, "HOLDFAST_ADDR": f"https://{cluster.address(node)}"}
            checked = subprocess.run(["holdfast", "connection", "check", "vendor"], env=variables, capture_output=True, text=True)
            self.assertIn("rejects the value of keys/checked/bad", checked.stderr)
            self.assertNotIn("keys/checked/good", checked.stderr)

    def test_an_alert_precedes_revoking_a_key_that_a_reader_still_holds(self):
        for path, is_read in ("keys/held", True), ("keys/unread", False):
            self.enter(path)
            if is_read:
                self.value(path)
            with self.cluster.holding("rotation: revoking", path):
                self.assertEqual(f"{path} readers behind" in self.cluster.run("alert", "list", "-o", "json"), is_read)
            self.cluster.wait_for_version(path, 2)

    def test_an_emergency_names_the_deactivated_key_that_it_leaves(self):
        path = "keys/deactivated"
        key_id = self.vendor.identify(self.enter(path))
        # It is still listed, but no longer works. moto cannot show this, because it accepts inactive keys.
        self.vendor.keys[key_id]["value"] = "deactivated"
        self.cluster.rotate(path, "--emergency", "--reason=leak")
        self.cluster.wait_for_version(path, 2)
        self.assertIn(key_id, self.alerts(path)[0]["text"])

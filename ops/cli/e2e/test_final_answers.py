"""A delayed attempt of an answered request changes nothing. To a node, it is the same request sent again."""

import http.client
import json
import ssl
import uuid
from concurrent.futures import ThreadPoolExecutor

from harness import Case, Cluster


class Requests(Case):
    def request(self, method, target, body=None, **headers):
        """A function that sends one more attempt, and returns the status and the document."""
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        headers = {"authorization": f"Bearer {self.cluster.root_token}", "idempotency-key": str(uuid.uuid4()), **headers}
        if body is not None:
            headers["content-type"] = "application/json"

        def send(node=1):
            tls = ssl.create_default_context(cafile=self.cluster.ca_file)
            connection = http.client.HTTPSConnection(self.cluster.address(node), context=tls, timeout=60)
            self.addCleanup(connection.close)
            connection.request(method, f"/api/v1{target}", None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.load(response)

        return send

    def secret(self, name="key", environment="development"):
        return f"/environments/{environment}/secrets/{self.app}/{name}"

    def assert_final(self, send, status, meanwhile):
        first = send()
        self.assertEqual(first[0], status, first)
        meanwhile()
        late = send()
        self.assertEqual((late[0], late[1].get("detail")), (status, first[1]["detail"]))
        self.assertEqual(late[1]["final_for"], first[1]["final_for"])
        self.assertNotIn("new request id", first[1].get("hint", ""))
        self.assertIn("new request id", late[1]["hint"])


class OneNode(Requests):
    def test_every_form_of_a_failed_condition_is_final(self):
        for name, condition in [("one", '"1"'), ("any", "*"), ("list", '"1", "2"')]:
            with self.subTest(condition):
                send = self.request("PUT", self.secret(name), {"value": "late"}, if_match=condition)
                self.assert_final(send, 412, self.request("PUT", self.secret(name), {"value": "new"}))
                self.assertEqual(self.sh(f"holdfast get $APP/{name} -o raw"), "new")

    def test_the_order_of_fields_does_not_make_another_request(self):
        for name, condition in [("one", '"1"'), ("any", "*")]:
            for fields in ("abcd", "dcba"):
                body = {"value": dict.fromkeys(fields, "1"), "metadata": {"custom": dict.fromkeys(fields, "1")}}
                status, answer = self.request("PUT", self.secret(name), body, if_match=condition, idempotency_key=self.app)()
                self.assertEqual(status, 412, answer)
                self.put(name, {"a": "new"})

    def test_a_denied_action_is_not_carried_out_later(self):
        token = {"authorization": f"Bearer {self.token('development:a:read')}"}
        actions = {"/snapshots/prune": {"keep": 1}, "/policy-upgrade": {"policies": [self.app]}, "/keys/rekey": {}}
        for target, body in actions.items():
            self.token("development:a:read")
            self.assert_final(self.request("POST", target, body, **token), 403, lambda: self.token("*:*:cluster,policies,keys"))

    def test_an_update_of_a_missing_object_is_neither_applied_later_nor_falsely_called_final(self):
        body = {"key": {"name": self.app}, "updates": [{"field": "description", "values": ["late"]}]}
        refused, applied = (self.request("PATCH", "/objects/role", body) for _ in range(2))
        self.assertEqual(refused()[0], 404)
        self.token("development:a:read")
        self.sh("holdfast role put $APP --policy $APP")
        self.assertEqual((refused()[0], applied()[0]), (404, 200))
        self.sh("holdfast role delete $APP --yes")
        self.assertNotIn("final_for", applied()[1])

    def test_a_denial_is_final_for_its_token_only(self):
        def put(token):
            return self.request("PUT", self.secret(), {"value": "x"}, authorization=f"Bearer {token}", idempotency_key=key)

        key, denied, allowed = str(uuid.uuid4()), self.token(f"development:{self.app}/*:read"), []
        self.assert_final(put(denied), 403, lambda: allowed.append(self.token(f"development:{self.app}/*:create")))
        self.assertEqual(put("hf_unknown")()[0], 401)
        self.assertEqual(put(allowed[0])()[0], 200)

    def test_the_same_request_succeeds_after_a_503(self):
        self.sh("holdfast env create $APP")
        self.assertEqual(self.request("POST", f"/environments/{self.app}/seal", {})()[0], 200)
        send = self.request("PUT", self.secret(environment=self.app), {"value": "x"})
        status, problem = send()
        self.assertEqual((status, problem.get("final_for")), (503, None))
        self.request("POST", f"/environments/{self.app}/unseal", {})()
        self.assertEqual(send()[0], 200)

    def test_a_dry_run_can_be_repeated_and_applied_with_one_key(self):
        policy = {"rules": [{"environment": "development", "path": "a", "capabilities": ["read"]}]}
        for query, is_applied in [("dry_run", False), ("dry_run", False), ("report", True)]:
            status, answer = self.request("PUT", f"/policies/{self.app}?{query}=true", policy, idempotency_key=self.app)()
            self.assertEqual((status, answer.get("edit", {}).get("applied")), (200, is_applied), answer)

    def test_a_corrected_password_can_be_sent_with_the_same_key(self):
        for password, expected in [("short", 400), ("long enough for any rule 42", 200)]:
            user = {"name": self.app, "password": password, "grants": {"policies": ["root"], "ttl_ms": 60_000}}
            status, answer = self.request("POST", "/users", user, idempotency_key=self.app)()
            self.assertEqual(status, expected, answer)

    def test_concurrent_patches_are_still_merged(self):
        self.put("key", {"a": "0"})
        patches = [self.request("PATCH", self.secret(), {"set": {name: "1"}}) for name in "bcd"]
        with ThreadPoolExecutor() as pool:
            for _ in range(3):
                self.assertEqual([status for status, _ in pool.map(lambda send: send(), patches)], [200] * 3)


class ThreeNodes(Requests):
    def start_cluster(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.stop)
        return cluster

    def test_a_refusal_survives_an_election_and_a_restart(self):
        def restart():
            self.put("key", "new")
            self.cluster.kill(*self.cluster.ids)
            self.cluster.start()

        send = self.request("DELETE", self.secret())
        self.assert_final(send, 404, restart)
        leader = self.cluster.leader()
        self.cluster.kill(leader)
        self.cluster.wait(leader % 3 + 1)
        self.assertEqual(send(leader % 3 + 1)[0], 404)
        self.assertEqual(self.sh("holdfast get $APP/key -o raw"), "new")

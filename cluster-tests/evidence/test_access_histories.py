"""Seeded random histories: what the inventory says about a past time must be what real requests were allowed to do then.

HOLDFAST_ACCESS_SEEDS=1,2,3 chooses other histories.
"""

import contextlib
import http.client
import json
import os
import random
import ssl
import unittest
from datetime import datetime
from urllib.parse import urlencode

from support import Cluster

SEEDS = [int(seed) for seed in os.environ.get("HOLDFAST_ACCESS_SEEDS", "1,2").split(",")]
STEPS = 14
POLICIES = ["n0", "n1", "v0", "v1"]
MACHINES = ["m0", "m1"]
# Each secret with its paths in the Vault API.
SECRETS = {
    ("production", "app/a"): ["secret/data/app/a", "production/data/app/a"],
    ("staging", "app/a"): ["staging/data/app/a"],
    ("vault", "kv/team/db"): ["team/db"],
}
PATTERNS = [
    "secret/*",
    "secret/data/app/*",
    "secret/data/+/a",
    "staging/*",
    "staging/data/app/a",
    "+/data/*",
    "team/*",
    "team/db",
]
# Requests come from both. A condition holds for the first only.
ADDRESSES = ["127.0.0.1", "127.0.0.2"]


class History(contextlib.ExitStack):
    def __init__(self, cluster, seed):
        super().__init__()
        self.cluster, self.chance = cluster, random.Random(seed)
        context = ssl.create_default_context(cafile=cluster.ca_file)
        self.connections = [
            http.client.HTTPSConnection(cluster.address(1), context=context, timeout=120, source_address=(address, 0))
            for address in ADDRESSES
        ]
        for connection in self.connections:
            self.callback(connection.close)
        self.tokens, self.logins, self.created = {}, {}, 0

    def send(self, method, target, body=None, token=None, source=0):
        headers = {"authorization": f"Bearer {token or self.cluster.root_token}", "content-type": "application/json"}
        # Random edits drop deny rules and other restrictions.
        headers["holdfast-accept-risks"] = "all"
        self.connections[source].request(method, target, None if body is None else json.dumps(body), headers)
        response = self.connections[source].getresponse()
        return response.status, response.read()

    def call(self, method, target, body=None):
        status, text = self.send(method, target, body)
        assert status < 300, f"{method} {target}: {text}"
        return json.loads(text or "{}")

    def ask(self, secret, **times):
        status, text = self.send(
            "GET", "/api/v1/audit/access?" + urlencode({"environment": secret[0], "path": secret[1], **times})
        )
        lines = [json.loads(line) for line in text.splitlines() if line]
        assert status == 200 and lines[-1]["summary"]["coverage"]["complete"], lines[-1]
        entries = [line["entry"] for line in lines if "entry" in line and line["entry"]["name"] != "root"]
        return entries, lines[-1]["summary"]["coverage"]["to"]

    def begin(self):
        self.call("POST", "/v1/sys/mounts/team", {"type": "kv"})
        for paths in SECRETS.values():
            self.call("POST", f"/v1/{paths[0]}", {"data": {"key": paths[0]}})
        for name in POLICIES:
            self.put_policy(name)
        self.put_role()
        for name in MACHINES:
            role_id = self.call("POST", "/api/v1/machines", {"name": name, "grants": self.grants()})["role_id"]
            secret_id = self.call("POST", f"/api/v1/machines/{name}/secret-ids", {})["secret_id"]
            self.logins[f"machine/{name}"] = {"role_id": role_id, "secret_id": secret_id}
            self.cluster.run("entity", "put", name)
            self.cluster.run("entity", "link", name, f"machine/{name}")
        self.create_token()

    def some(self, items, least=0):
        return self.chance.sample(items, self.chance.randint(least, min(2, len(items))))

    def grants(self):
        bound = self.chance.choice([{}, {}, {}, {"environments": ["production"]}, {"networks": ["127.0.0.1/32"]}])
        return {"policies": self.some(POLICIES, 1), "roles": self.some(["role"]), "ttl_ms": 3_600_000, **bound}

    def put_policy(self, name=None):
        pick = self.chance.choice
        name = name or pick(POLICIES)
        if name.startswith("v"):
            words = ["read", "read", "read", "update", "deny"]
            text = "\n".join(f'path "{one}" {{ capabilities = ["{pick(words)}"] }}' for one in self.chance.sample(PATTERNS, 3))
            self.call("PUT", f"/v1/sys/policies/acl/{name}", {"policy": text})
            return
        rules = [
            {
                "environment": pick(["*", "production", "staging", "vault"]),
                "path": pick(["*", "*", "app/*", "+/a", "kv/team/db"]),
                "capabilities": pick([["read"], ["read"], ["read", "list"], ["update"]]),
                "deny": self.chance.random() < 0.25,
                "conditions": pick([{}, {}, {"mfa": True}, {"addresses": ["127.0.0.1/32"]}]),
            }
            for _ in range(3)
        ]
        self.call("PUT", f"/api/v1/policies/{name}", {"rules": rules})

    def put_role(self):
        self.call("PUT", "/api/v1/roles/role", {"policies": self.some(POLICIES, 1)})

    def put_group(self):
        self.call("PUT", "/api/v1/groups/inner", {"policies": self.some(POLICIES), "members": self.some(MACHINES)})
        self.call("PUT", "/api/v1/groups/outer", {"policies": self.some(POLICIES), "subgroups": self.some(["inner"])})

    def put_entity(self):
        settings = {"policies": self.some(POLICIES), "disabled": self.chance.random() < 0.3}
        self.call("PUT", f"/api/v1/entities/{self.chance.choice(MACHINES)}", settings)

    def grant(self):
        self.call("PUT", f"/api/v1/machines/{self.chance.choice(MACHINES)}/grants", self.grants())

    def create_token(self):
        if len(self.tokens) == 2:
            self.call("DELETE", f"/api/v1/tokens/{self.tokens.pop(min(self.tokens))['details']['accessor']}")
        self.created += 1
        self.tokens[f"t{self.created}"] = self.call("POST", "/api/v1/tokens", {"principal": f"t{self.created}", **self.grants()})

    def step(self):
        self.chance.choice(
            [*[self.put_policy] * 3, self.put_role, self.put_group, self.put_entity, self.grant, self.create_token]
        )()

    def try_everything(self):
        """For each secret and name, whether a read succeeds from each address."""
        tokens = {name: made["token"] for name, made in self.tokens.items()}
        for name, login in self.logins.items():
            status, text = self.send("POST", "/api/v1/login/machine", login)
            assert status in (200, 401), text
            tokens |= {name: json.loads(text)["token"]} if status == 200 else {}
        return {
            secret: {name: [self.reads(secret, token, source) for source in (0, 1)] for name, token in tokens.items()}
            for secret in SECRETS
        }

    def reads(self, secret, token, source):
        for target in ["/api/v1/environments/{}/secrets/{}".format(*secret), *(f"/v1/{path}" for path in SECRETS[secret])]:
            status, text = self.send("GET", target, None, token, source)
            if status != 403:
                # A token is not valid outside its networks, and such requests have a rate limit.
                assert status in (200, 401) or b"no valid token" in text, (target, text)
                return status == 200
        return False


def applies_at(entry, moment):
    """As text, times do not sort: their fractions have no trailing zeros."""
    start, at, end = map(datetime.fromisoformat, (entry["from"], moment, entry["to"]))
    return start <= at < end


def holds_from(entry, source):
    """Every condition of these histories is `address in 127.0.0.1/32`, or its negation."""
    return all(condition.startswith("not when") == bool(source) for condition in entry["conditions"])


class Histories(unittest.TestCase):
    def test_past_access_agrees_with_what_requests_were_allowed_to_do(self):
        outcomes, languages = set(), set()
        for seed in SEEDS:
            with self.subTest(seed=seed), Cluster(1) as cluster, History(cluster, seed) as history:
                history.begin()
                moments = []
                for _ in range(STEPS):
                    history.step()
                    moments.append((history.ask(min(SECRETS))[1], history.try_everything()))
                cut = json.loads(history.send("GET", "/api/v1/audit/access?limit=2")[1].splitlines()[-1])["summary"]
                self.assertEqual((cut["entries"], [gap["kind"] for gap in cut["coverage"]["gaps"]]), (2, ["limit"]))
                for secret in SECRETS:
                    period, _ = history.ask(secret, **{"from": moments[0][0]})
                    for moment, tried in moments:
                        entries, _ = history.ask(secret, at=moment)
                        self.check(entries, tried[secret])
                        self.check([entry for entry in period if applies_at(entry, moment)], tried[secret])
                        outcomes |= {tuple(reads) for reads in tried[secret].values()}
                        languages |= {rule["language"] for entry in entries for rule in entry["rules"]}
        self.assertLessEqual({(True, True), (True, False), (False, False)}, outcomes)
        self.assertEqual(languages, {"native", "vault"})

    def check(self, entries, tried):
        for source in (0, 1):
            listed = {entry["name"] for entry in entries if holds_from(entry, source)}
            self.assertEqual(listed, {name for name, reads in tried.items() if reads[source]}, entries)

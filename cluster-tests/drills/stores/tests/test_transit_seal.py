"""Auto-unseal by the transit engine of a real OpenBao, from a key file and back."""

import json
import os
from unittest import mock

from fakes import start
from fakes.openbao import program
from harness import Case, Cluster, node_flags, until

POLICY = (
    'path "transit/encrypt/holdfast" { capabilities = ["update"] }\npath "transit/decrypt/holdfast" { capabilities = ["update"] }'
)


class TransitCase(Case):
    size = 1

    def start_cluster(self):
        self.require(program(), "OpenBao is not installed")
        self.bao = self.enterContext(start("vault"))
        api = self.bao.service.api
        api("POST", "sys/mounts/transit", {"type": "transit"})
        api("POST", "transit/keys/holdfast", {})
        api("POST", "sys/policies/acl/unseal", {"policy": POLICY})
        api("POST", "sys/auth/approle", {"type": "approle"})
        api("POST", "auth/approle/role/unseal", {"token_policies": ["unseal"]})
        self.secret_id = api("POST", "auth/approle/role/unseal/secret-id", {})["data"]["secret_id"]
        role_id = api("GET", "auth/approle/role/unseal/role-id")["data"]["role_id"]
        self.credential = self.bao.service.folder / "credential.json"
        self.credential.write_text(json.dumps({"role_id": role_id, "secret_id": self.secret_id}))
        settings = {"HOLDFAST_SEAL_VAULT_ADDRESS": self.bao.url, "HOLDFAST_SEAL_VAULT_CREDENTIAL_FILE": str(self.credential)}
        self.enterContext(mock.patch.dict(os.environ, settings))
        self.settings = settings
        cluster = Cluster(self.size)
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def restart(self):
        self.cluster.kill(*self.cluster.ids)
        self.cluster.start()
        self.assertEqual(self.sh("holdfast get $APP/db -o raw"), "kept")

    def seal_kinds(self):
        return {json.loads(path.read_text())["kind"] for path in self.cluster.home.glob("kit/node*/seal.json")}


class Migration(TransitCase):
    def test_a_cluster_moves_to_a_transit_seal_and_back(self):
        kit = self.cluster.home / "kit"
        self.put("db", "kept")
        rekey = f"holdfast operator rekey < {kit}/node1/seal.key --kms vault:"
        self.assertIn("may not be used", self.attempt(f"{rekey}transit/misspelled").stderr)
        self.assertEqual(self.seal_kinds(), {"key-file"})
        self.sh(f"{rekey}transit/holdfast")
        self.assertEqual(self.seal_kinds(), {"vault-transit"})
        for key in kit.glob("node*/seal.key"):
            key.unlink()

        # A new leader checks at once whether the key was rotated.
        self.bao.service.api("POST", "transit/keys/holdfast/rotate", {})
        self.restart()
        until("the seal follows the key", lambda: self.json("holdfast key status")["seal"]["generation"] == 3, pause=0.3)
        self.bao.service.api("POST", "transit/keys/holdfast/config", {"min_decryption_version": 2})
        self.cluster.kill(*self.cluster.ids)

        # A node waits while Vault is sealed, and then opens by itself.
        outage = self.bao.inject("error", count=2 * self.size)
        self.restart()
        self.assertEqual(outage.hits, 2 * self.size)
        log = (self.cluster.home / "node1.log").read_text()
        self.assertIn("Vault is sealed", log)
        self.assertNotIn(self.secret_id, log + (kit / "node1/seal.json").read_text())

        seal_key = f"holdfastd seal-key --config {kit}/node1/holdfast.toml"
        self.sh(f"{seal_key} | holdfast operator root --out root-token", **self.settings)
        self.sh("holdfast env list --token-file root-token")

        self.sh("holdfast operator rekey --key-file new.key")
        until("every node has the new seal", lambda: self.seal_kinds() == {"key-file"})
        self.sh(f"for node in {kit}/node*/; do cp new.key $node/seal.key; done")
        self.bao.inject("reset")
        self.restart()


class MigrationOfThreeNodes(Migration):
    size = 3


class NewCluster(TransitCase):
    def test_a_cluster_is_initialized_with_a_token_from_the_environment(self):
        self.sh(f"holdfastd kit --out kit --seal none {node_flags([1])[0]}")
        token = self.bao.service.api("POST", "auth/token/create", {"policies": ["unseal"]})["auth"]["client_token"]
        self.spawn("holdfastd server --config kit/node1/holdfast.toml", VAULT_ADDR=self.bao.url, VAULT_TOKEN=token)
        self.variables["HOLDFAST_CONFIG"] = "kit/client.toml"
        until("the node listens", lambda: "uninitialized" in self.attempt("holdfast operator status").stdout)
        self.write("kit/root-token", self.json("holdfast operator init --kms vault:transit/holdfast")["root_token"])
        self.sh("chmod 600 kit/root-token")
        until("the node unseals itself", lambda: self.attempt("holdfast env list --token-file kit/root-token").returncode == 0)
        self.assertEqual(json.loads(self.read("kit/node1/seal.json"))["kind"], "vault-transit")

"""Several seals at once: shares, a real SoftHSM token, and fakes of Azure Key Vault and Google Cloud KMS."""

import json
import shutil
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.extend(
    str(Path(__file__).resolve().parents[2] / path) for path in ("ops/cli/e2e", "cluster-tests", "cluster-tests/drills/stores")
)
from fakes.kms import CloudKms, KeyVaultKeys
from fakes.server import Server
from harness import Case, node_flags, until
from testkit import Cluster

MODULE = Path("/usr/lib/softhsm/libsofthsm2.so")
PIN = "pin-of-the-test"
HSM, AZURE, GCP = "pkcs11:hsm/seal", "azure:vault/seal", f"gcp:{CloudKms.KEYS}/seal"


class SealedCluster(Cluster):
    """Its nodes get the environment of its clients, which has the settings of the seals."""

    def command(self, node):
        variables = self.variables | {"SOFTHSM2_CONF": f"{self.home}/node-tokens.conf"}
        return ["env", *(f"{name}={value}" for name, value in variables.items()), *super().command(node)]

    def kill(self, *nodes):
        """SoftHSM empties a token's file and writes it again at each login, so a kill in between would destroy the token."""
        files = self.home.glob("node-tokens/*/token.object") if self.nodes else []
        saved = {file: until("the token is complete", file.read_bytes) for file in files}
        super().kill(*nodes)
        for file, contents in saved.items():
            if not self.nodes and file.stat().st_size == 0:
                file.write_bytes(contents)


class SealCase(Case):
    size, flags = 1, ()

    def start_cluster(self):
        self.require(MODULE.exists() and shutil.which("softhsm2-util"), "softhsm2 is not installed")
        self.azure = self.enterContext(Server(KeyVaultKeys("seal", "other"))).service
        self.gcp = self.enterContext(Server(CloudKms("seal", "other"))).service
        cluster = SealedCluster(self.size, "seal.check_every_ms=1000", flags=self.flags)
        self.addCleanup(cluster.stop)
        home = cluster.home
        (home / "tokens").mkdir()
        (home / "node-tokens").mkdir()
        (home / "node-tokens.conf").write_text(f"directories.tokendir = {home}/node-tokens\n")
        for name, text in {
            "SOFTHSM2_CONF": f"directories.tokendir = {home}/tokens\n",
            "HOLDFAST_SEAL_PKCS11_PIN_FILE": f"{PIN}\n",
            "HOLDFAST_SEAL_AZURE_CREDENTIAL_FILE": json.dumps(self.azure.credentials()),
            "HOLDFAST_SEAL_GCP_CREDENTIAL_FILE": json.dumps(self.gcp.credentials()["service_account"]),
        }.items():
            (home / name).write_text(text)
            cluster.variables[name] = str(home / name)
        cluster.variables |= {
            "HOLDFAST_SEAL_PKCS11_MODULE": str(MODULE),
            "HOLDFAST_SEAL_AZURE_ENDPOINT": self.azure.url,
            "HOLDFAST_SEAL_GCP_ENDPOINT": self.gcp.url,
            "NODE": str(cluster.kit / "node1"),
            "BACKUPS": str(home / "backups"),
        }
        cluster.settings.append(f"backup.to={home}/backups")
        return cluster

    def setUp(self):
        super().setUp()
        self.sh(f"softhsm2-util --init-token --free --label hsm --pin {PIN} --so-pin {PIN}")
        for number, label in enumerate(["seal", "other"]):
            self.sh(f"openssl rand -hex 16 | head -c 32 > {label}.aes")
            self.sh(f"softhsm2-util --import {label}.aes --aes --token hsm --label {label} --id 0{number} --pin {PIN}")
        self.copy_token_to_node()

    def copy_token_to_node(self):
        """SoftHSM rewrites a token's file at each login, and another process that starts meanwhile finds no token."""
        self.sh(f"cd {self.cluster.home} && cp -r tokens copied && mv copied/* node-tokens && rmdir copied")

    def remove_token(self):
        """In one step, because the node opens the token every second."""
        self.sh(f"mv {self.cluster.home}/node-tokens/* . && rm -r {self.cluster.home}/tokens/*")

    def seals(self):
        return self.json("holdfast key status")["seal"]["seals"]

    def wait_for_status(self, words):
        until(words, lambda: self.attempt("holdfast operator status").stdout.count(words) == self.size)

    def wait_for_health(self, status, words):
        def is_shown():
            nodes = json.loads(self.attempt("holdfast cluster health -o json").stdout)["nodes"]
            found = [one for node in nodes for one in node.get("indicators", []) if one["name"] == "seals"]
            return [one["status"] for one in found if words in one["says"]] == [status] * self.size

        until(f"health is {status}: {words}", is_shown, pause=0.2)

    def restart(self):
        self.cluster.stop()
        self.cluster.start()
        self.assertEqual(self.sh("holdfast get $APP/db -o raw"), "kept")


class LostSeals(SealCase):
    flags = ("--seal", "none")

    def test_each_remaining_seal_unseals_restores_and_drills(self):
        self.cluster.launch()
        self.wait_for_status("uninitialized")
        made = self.json(f"holdfast operator init --shares 3 --threshold 2 --kms {AZURE} --kms {GCP} --kms {HSM}")
        self.write("shares", "\n".join(made["shares"][1:]))
        self.variables["HOLDFAST_TOKEN"] = self.cluster.variables["HOLDFAST_TOKEN"] = made["root_token"]
        self.cluster.wait()
        self.put("db", "kept")
        self.sh("holdfast operator rotate && holdfast snapshot save && mkdir seal && cp $NODE/seal.json seal")
        self.assertEqual(self.seals(), ["shamir", AZURE, GCP, HSM])
        self.wait_for_health("pass", "3 of 3")
        self.sh(
            "holdfastd seal-key --config $NODE/holdfast.toml | holdfast operator root --kms && holdfast operator root < shares"
        )
        self.sh("holdfast operator seal --all --yes")
        self.wait_for_status(" sealed ")
        self.sh("holdfast operator unseal --kms")
        self.cluster.wait()

        self.azure.enabled.clear()
        self.wait_for_health("warn", AZURE)
        self.sh("holdfast snapshot verify $BACKUPS --seal-file seal/seal.json")
        self.gcp.enabled.clear()
        self.restart()
        drill = "holdfast drill --from $BACKUPS --seal seal"
        self.sh(drill)

        self.remove_token()
        self.wait_for_health("warn", "0 of 3")
        self.fails(7, "--unseal-stdin", drill)
        self.fails(2, "share", f"head -1 shares | {drill} --unseal-stdin")
        self.sh(f"{drill} --unseal-stdin < shares")

        self.cluster.stop()
        self.sh(f"holdfastd kit --out new --around seal {node_flags([11])[0]}")
        restore = "holdfastd restore --config new/node11/holdfast.toml --from $BACKUPS --kit new --token-file new/root-token"
        restore += " --take-over"
        self.fails(1, "--unseal-stdin", restore)
        self.sh(f"{restore} --unseal-stdin < shares")
        self.spawn("holdfastd server --config new/node11/holdfast.toml")
        self.variables |= {"HOLDFAST_CONFIG": "new/client.toml", "HOLDFAST_TOKEN": self.read("new/root-token").strip()}
        self.wait_for_status("none of the key management services")
        self.sh("head -1 shares | holdfast operator unseal && tail -1 shares | holdfast operator unseal")
        until("the restored node serves", lambda: self.attempt("holdfast get $APP/db -o raw").stdout == "kept")
        self.assertNotIn(PIN, self.read("log") + self.cluster.log(1).read_text() + self.read("seal/seal.json"))


class OutdatedKit(SealCase):
    def test_a_restore_and_a_drill_name_what_the_current_seal_needs(self):
        self.cluster.start()
        self.variables["HOLDFAST_TOKEN"] = (self.cluster.kit / "root-token").read_text().strip()
        self.sh("mkdir -p safe/first safe/later && cp $NODE/seal.* safe/first && holdfast snapshot save")
        self.sh(f"holdfast operator rekey --kms {HSM} --yes < safe/first/seal.key && cp $NODE/seal.json safe/later")
        self.sh("holdfast snapshot save")
        without = "env -u HOLDFAST_SEAL_PKCS11_MODULE"
        install = "holdfast install --root new --start-command true --host 127.0.0.1 --restore $BACKUPS --test-copy --dry-run"
        drill = "holdfast drill --from $BACKUPS"
        for code, command in (1, install), (7, drill):
            refused = self.fails(code, "seal.pkcs11_module", f"{without} {command} --kit safe")
            self.assertNotIn("--allow-earlier-seal", refused.stderr)
            self.sh(f"{without} {command} --kit safe --set seal.pkcs11_module={MODULE}")
        self.fails(1, "retired seal", f"{install} --kit safe/first")
        self.assertIn("retired seal", self.fails(8, "the drill failed", f"{drill} --seal safe/first").stdout)


class KeyRotation(SealCase):
    flags = ("--seal", "none")

    def generation(self):
        return self.json("holdfast key status")["seal"]["generation"]

    def replace_token(self, keys):
        """softhsm2-util cannot change a label, so this imports the keys into a new token."""
        self.sh('mkdir -p staged && echo "directories.tokendir = $PWD/staged" > staged.conf')
        tool = f"SOFTHSM2_CONF=$PWD/staged.conf softhsm2-util --pin {PIN}"
        self.sh(f"{tool} --init-token --free --label hsm --so-pin {PIN}")
        for number, (label, file) in enumerate(keys.items()):
            self.sh(f"{tool} --import {file} --aes --token hsm --label {label} --id 0{number}")
        self.remove_token()
        self.sh(f"mv staged/* {self.cluster.home}/tokens")
        self.copy_token_to_node()

    def test_the_seal_follows_each_key_and_shares_copies_and_backups_keep_working(self):
        self.cluster.launch()
        self.wait_for_status("uninitialized")
        made = self.json(f"holdfast operator init --shares 1 --threshold 1 --kms {AZURE} --kms {GCP} --kms {HSM}")
        self.variables["HOLDFAST_TOKEN"] = self.cluster.variables["HOLDFAST_TOKEN"] = made["root_token"]
        self.cluster.wait()
        self.put("db", "kept")
        self.sh("holdfast snapshot save && cp $NODE/seal.json old.json")
        old_azure = list(self.azure.plaintexts)

        self.gcp.may_encrypt, self.gcp.primary = False, 2
        self.wait_for_health("warn", "keep the key's old versions enabled")
        self.azure.version += "0"
        until("the seal follows Azure", lambda: self.generation() == 2, pause=0.3)
        self.replace_token({"seal.1": "seal.aes", "seal": "other.aes"})
        until("the seal follows the HSM", lambda: self.generation() == 3, pause=0.3)
        self.gcp.may_encrypt = True
        until("the seal follows Google", lambda: self.generation() == 4, pause=0.3)
        self.assertIn("before you disable an old version", self.sh("holdfast alert list -o json"))

        verify = "holdfast snapshot verify $BACKUPS --seal-file"
        self.sh(f"holdfast snapshot save && {verify} old.json")
        self.gcp.oldest_enabled = 2
        del self.azure.plaintexts[old_azure[0]]
        self.sh(f"{verify} old.json")
        self.replace_token({"seal": "other.aes"})
        self.fails(7, "no KMS key opens", f"{verify} old.json")
        self.restart()
        self.wait_for_health("pass", "3 of 3")
        self.sh(f"{verify} $NODE/seal.json --unseal-stdin", made["shares"][0])
        self.assertEqual(self.generation(), 4)


class MultiRegionKey(Case):
    """The fake is up in one region at a time, and refuses the ARNs of another, as AWS does."""

    ARN = "aws:arn:aws:kms:{}:111122223333:key/mrk-1"

    def start_cluster(self):
        test, self.region = self, "eu-west-1"

        class Kms(BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["content-length"])))
                is_here = self.headers["authorization"].split("/")[2] == body["KeyId"].split(":")[3] == test.region
                answer = {"Plaintext": body.get("CiphertextBlob"), "CiphertextBlob": body.get("Plaintext")}
                self.send_response_only(200 if is_here else 400)
                self.end_headers()
                self.wfile.write(json.dumps(answer if is_here else {"__type": "NotFoundException"}).encode())

        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Kms))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        cluster = SealedCluster(1)
        cluster.variables |= {
            "AWS_ENDPOINT_URL_KMS": f"http://127.0.0.1:{server.server_port}",
            "AWS_REGION": self.region,
            "AWS_ACCESS_KEY_ID": "dummy",
            "AWS_SECRET_ACCESS_KEY": "dummy",
            "AWS_EC2_METADATA_DISABLED": "true",
            "NODE": str(cluster.kit / "node1"),
        }
        return self.enterContext(cluster)

    def test_any_setting_that_names_the_other_region_selects_the_replica(self):
        key = self.ARN.format(self.region)
        self.sh(f"holdfast operator rekey --kms {key} < $NODE/seal.key && cp $NODE/seal.json one.json")
        self.sh(f"holdfast operator rekey --keep-others --kms {key.replace('mrk-', '')} && cp $NODE/seal.json two.json")
        self.region = "eu-central-1"
        for file in ("one.json", "two.json"):
            show = f"holdfastd seal-key --seal-file {file}"
            self.fails(1, "has no key", show)
            self.sh(show, AWS_REGION=self.region)
            self.sh(show, HOLDFAST_SEAL_KMS_REGION=self.region)
            self.sh(show, HOLDFAST_SEAL_OWN_KMS_KEY=self.ARN.format(self.region))


class Rekey(SealCase):
    def seal_key(self):
        return self.sh("holdfastd seal-key --config $NODE/holdfast.toml")

    def test_seals_are_added_replaced_and_removed(self):
        self.cluster.start()
        self.put("db", "kept")
        add = "holdfast operator rekey --keep-others"
        self.fails(2, "remove key-file", f"{add} --shares 1 --threshold 1 < $NODE/seal.key")
        for reason, is_permission in (("Operation wrapKey is not allowed on an expired key", False), ("No role", True)):
            self.azure.denial = reason
            said = self.attempt(f"{add} --kms {AZURE} < $NODE/seal.key").stderr
            self.assertEqual((reason in said, "the key's policy" in said), (True, is_permission), said)
        self.azure.denial = ""
        self.sh(f"{add} --kms {HSM} < $NODE/seal.key && {add} --kms {AZURE}")
        self.fails(2, "one of the seals already", f"{add} --kms {AZURE}")
        self.fails(2, "at most 4", f"{add} --kms {GCP} --kms {GCP}2 --kms {GCP}3")
        self.fails(2, "--keep-others", f"holdfast operator rekey --kms {GCP}")
        denied = self.attempt(f"{add} --kms {GCP}", HOLDFAST_TOKEN=self.token("*:*:keys"))
        self.assertIn("root", denied.stderr)
        self.assertEqual(self.seals(), ["key-file", HSM, AZURE])
        self.assertEqual(self.seal_key(), self.sh("cat $NODE/seal.key"))

        # The node's own key file is outdated by this, so it needs a KMS key to start.
        self.sh(f"{add} --key-file new.key")
        self.assertEqual((self.seals(), self.seal_key()), (["key-file", HSM, AZURE], self.read("new.key")))
        self.restart()

        for name in (HSM, AZURE, GCP):
            with self.subTest(name):
                self.assertIn("has no key", self.attempt(f"holdfast operator rekey --yes --kms {name}-typo").stderr)
                before = self.seal_key()
                self.sh(f"holdfast operator rekey --yes --kms {name}")
                self.assertNotEqual(self.seal_key(), before, "a removed seal must not open later files")
                self.check_that_nothing_else_decrypts()
        self.gcp.enabled["seal"] = False
        self.wait_for_health("fail", "enable it")
        self.sh(f"holdfast operator rekey --kms {HSM}")
        self.wait_for_health("pass", "1 of 1")
        self.check_that_a_rejected_pin_is_not_repeated()

    def check_that_nothing_else_decrypts(self):
        text = self.sh("cat $NODE/seal.json")
        file = json.loads(text)
        ciphertext = file["kms"]["encrypted_seal_key"]
        flipped = f"{ciphertext[:-1]}{int(ciphertext[-1], 16) ^ 1:x}"
        for old, new in [
            (file["cluster_id"], "0" * 32),
            ("/seal", "/other"),
            (ciphertext, flipped),
            (ciphertext, ciphertext[:-2]),
            (ciphertext, "00"),
        ]:
            self.write("changed.json", text.replace(old, new))
            self.fails(1, "cannot decrypt the seal key", "holdfastd seal-key --seal-file changed.json")

    def check_that_a_rejected_pin_is_not_repeated(self):
        self.sh("echo wrong-pin > $HOLDFAST_SEAL_PKCS11_PIN_FILE")
        self.wait_for_health("fail", "rejected the PIN")
        self.remove_token()
        self.sh('mkdir staged && echo "directories.tokendir = $PWD/staged" > staged.conf')
        self.sh(f"SOFTHSM2_CONF=$PWD/staged.conf softhsm2-util --init-token --free --label hsm --pin wrong-pin --so-pin {PIN}")
        self.sh(f"mv staged/* {self.cluster.home}/tokens")
        self.copy_token_to_node()
        # The new token would accept it.
        self.assertIn("rejected the PIN", self.attempt(f"holdfast operator rekey --kms {HSM}").stderr)

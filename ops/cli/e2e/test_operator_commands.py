"""`holdfast operator`, `key` and `env seal`: initializing a cluster, changing its seal and rotating its keys."""

import json
import re

from harness import Case, testkit, until

PASSPHRASE = "lantern orbit quilt seventeen"


def lines(*answers: str) -> str:
    return "".join(f"{answer}\n" for answer in answers)


class Operator(Case):
    """A cluster is initialized only once, so each test has its own, from a kit without keys."""

    def start(self, size):
        cluster = testkit.Cluster(size, home=self.home, flags=["--seal", "none"])
        self.addCleanup(cluster.stop)
        cluster.launch()
        self.variables["HOLDFAST_CONFIG"] = str(cluster.profile)
        self.wait_for(["uninitialized"] * size)

    def nodes(self):
        return json.loads(self.attempt("holdfast operator status -o json").stdout)["nodes"]

    def wait_for(self, phases):
        until(f"the nodes are {phases}", lambda: [node["phase"] for node in self.nodes()] == phases)

    def unseal(self, *answers):
        for answer in answers:
            self.sh("holdfast operator unseal", lines(answer))
        until("the cluster answers", lambda: self.attempt("holdfast env list").returncode == 0)

    def seal(self, size):
        self.sh("holdfast operator seal --all --yes")
        self.wait_for(["sealed"] * size)

    def refuses(self, code, words, line, *answers):
        done = self.attempt(line, lines(*answers))
        self.assertEqual((done.returncode, words in done.stderr), (code, True), f"{line}\n{done.stderr}")

    def test_shares_unseal_a_cluster_until_a_confirmed_rekey_replaces_them(self):
        self.start(1)
        self.write("wrong-code", "0000")
        self.fails(4, "--setup-code", "holdfast operator init --shares 3 --threshold 2 --setup-code wrong-code")
        shown = self.sh("holdfast operator init --shares 3 --threshold 2 -o table")
        old = re.findall(r"(?m)^Share \d: (.+)$", shown)
        self.assertEqual(len(old), 3)
        [self.variables["HOLDFAST_TOKEN"]] = re.findall(r"(?m)^Root token: (.+)$", shown)
        self.fails(6, "no keys were generated", "holdfast operator init --shares 3 --threshold 2")

        self.fails(2, "no share was given", "holdfast operator unseal")
        self.assertIn("1 given, 2 of 3 needed", self.sh("holdfast operator unseal -o table", lines(old[0])))
        self.assertIn("0 given, 2 of 3 needed", self.sh("holdfast operator unseal --reset -o table"))
        self.fails(7, "1 of 1 nodes are not unsealed", "holdfast operator status")
        self.unseal(old[1], old[2])
        self.put("key", "value", "production")

        # New shares that nobody confirms do not replace the old ones.
        rekey = "holdfast operator rekey --shares 2 --threshold 2 -o json"
        self.refuses(2, "no new share 1 of 2 was given", rekey, old[0], old[1])
        self.assertIn("shamir, 2 of 3 shares, generation 1", self.sh("holdfast key status -o table"))
        new = json.loads(self.sh(f"{rekey} --no-verify", lines(old[0], old[1])))["shares"]
        self.seal(1)
        self.assertNotEqual(self.attempt("holdfast operator unseal", lines(old[0])).returncode, 0)
        self.unseal(*new)
        self.assertEqual(self.sh("holdfast get $APP/key -e production"), "value")

        token = self.sh("holdfast operator root --ttl 10m", lines(*new)).strip()
        self.assertEqual(self.sh("holdfast get $APP/key -e production", HOLDFAST_TOKEN=token), "value")

    def test_a_key_file_is_never_overwritten_and_a_rekey_changes_the_kind_of_seal(self):
        self.start(1)
        self.write("taken.key", "kept")
        self.fails(2, "cannot create taken.key", "holdfast operator init --key-file taken.key")
        self.variables["HOLDFAST_TOKEN"] = self.json("holdfast operator init --key-file first.key")["root_token"]
        self.assertEqual((self.read("taken.key"), (self.home / "first.key").stat().st_mode & 0o777), ("kept", 0o600))
        first = self.read("first.key").strip()
        self.unseal(first)

        rekey = "holdfast operator rekey --passphrase"
        self.refuses(2, "the two passphrases differ", rekey, first, PASSPHRASE, "something else")
        self.sh(rekey, lines(first, PASSPHRASE, PASSPHRASE))
        self.assertEqual([(node["kind"], node["generation"]) for node in self.nodes()], [("passphrase", 2)])
        self.refuses(0, "copy second.key to seal.key_file", "holdfast operator rekey --key-file second.key", PASSPHRASE)
        self.seal(1)
        self.assertNotEqual(self.attempt("holdfast operator unseal --key-file first.key").returncode, 0)
        self.sh("holdfast operator unseal --key-file second.key")
        self.wait_for(["unsealed"])

        self.unseal()
        self.sh("holdfast operator seal --all --yes")
        # The node may still be sealing. It may also be unreachable for a moment, but success must mean that it was unsealed.
        until("unseal succeeds", lambda: self.attempt("holdfast operator unseal --key-file second.key").returncode == 0)
        self.wait_for(["unsealed"])

    def test_a_node_adopts_the_seal_file_and_gets_the_rotated_keys(self):
        self.start(2)
        first, second = (node["address"] for node in self.nodes())
        created = self.json(f"holdfast operator init --shares 1 --threshold 1 --addr {first}")
        self.wait_for(["sealed", "uninitialized"])
        self.fails(2, "missing.json", f"holdfast operator adopt {second} --file missing.json")
        adopted = self.json(f"holdfast operator adopt {second} --file kit/node1/seal.json")
        self.assertEqual((adopted["generation"], adopted["phase"]), (1, "sealed"))
        self.variables["HOLDFAST_TOKEN"] = created["root_token"]
        self.unseal(*created["shares"])
        self.put("key", "value", "production")
        reader = self.token("production:*:read")
        for command in ("operator rotate", "operator seal --all --yes", "key rotate production", "env seal production"):
            self.fails(4, "", f"holdfast {command}", HOLDFAST_TOKEN=reader)
        self.fails(2, "not one of the configured nodes", "holdfast operator seal --node https://127.0.0.1:1 --yes")
        self.fails(2, "--yes", "holdfast operator seal --all")

        self.assertIn("there is no older root key", self.sh("holdfast operator rotate --drop-old -o table"))
        self.assertEqual(self.json("holdfast operator rotate")["version"], 2)
        self.assertEqual([node["root_versions"] for node in self.nodes()], [[1, 2], [1, 2]])
        self.assertEqual(self.json("holdfast key rotate production")["version"], 2)
        self.assertRegex(self.sh("holdfast key status -o table"), r"(?m)^production +v2 .* newest$")

        self.sh("holdfast env seal production")
        read = self.attempt("holdfast get $APP/key -e production")
        self.assertEqual((read.returncode == 0, read.stdout), (False, ""))
        self.assertIn("environment production is sealed", read.stderr)
        self.assertRegex(self.sh("holdfast key status -o table"), r"(?m)^production +v2 .* sealed by root$")
        self.sh("holdfast env unseal production")
        self.assertEqual(self.sh("holdfast get $APP/key -e production", HOLDFAST_TOKEN=reader), "value")

"""A restore reapplies later revocations, lists the other changes, and skips their version numbers."""

import base64
import hmac
import re
import shutil
import subprocess
import time

from support import Case
from vault_api import vault

PASSWORD = "correct horse battery staple"
# What creates an object, what takes it away, and a command that shows the word "doomed" only in between. URL is the cluster.
DOOMED = [
    ("user create doomed --policy kept --password-file -", "user delete doomed", "user list"),
    ("machine create doomed --policy kept", "machine delete doomed", "machine list"),
    (
        "issuer put doomed --url URL --jwks-url URL --audience a --bound-claim sub=a --policy kept",
        "issuer delete doomed",
        "issuer list",
    ),
    ("cert-role put doomed --common-name a --policy kept", "cert-role delete doomed", "cert-role list"),
    ("policy put doomed --allow production:*:read", "policy delete doomed", "policy list"),
    ("role put doomed --policy kept", "role delete doomed", "role list"),
    ("machine create ci --policy kept,doomed", "machine grant ci --policy kept --bind-cidr 127.0.0.0/8", "machine list"),
    ("entity put eve --policy kept,doomed", "entity put eve --policy kept", "entity get eve"),
    ("group put staff --policy kept,doomed", "group put staff --policy kept", "group get staff"),
    ("scan consent doomed/", "scan consent doomed/ --withdraw", "scan consent"),
    (
        "pipeline put doomed --issuer other --url URL --jwks-url URL --bound-claim sub=a --prefix app/",
        "pipeline delete doomed",
        "pipeline list",
    ),
    (
        "break-glass profile put doomed --requester ana --policy kept --approver ben,cleo",
        "break-glass profile delete doomed",
        "break-glass profile list",
    ),
]


def totp(uri):
    secret = re.search("secret=([A-Z2-7]+)", uri)[1]
    digest = hmac.digest(base64.b32decode(secret), int(time.time() // 30).to_bytes(8), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4]) & 0x7FFFFFFF) % 10**6:06}"


def listed(cluster, name):
    return {(change["operation"], change["subject"]) for change in cluster.report["later"][name]["changes"]}


def crl(cluster, flag):
    return subprocess.check_output(["openssl", "crl", "-noout", flag], input=vault(cluster, "GET", "ca/crl/pem")).decode()


def run(cluster, *commands):
    for command in commands:
        cluster.run(*command.replace("URL", cluster.addresses[0]).split(), stdin=PASSWORD)


class LostChanges(Case):
    def prepare(self, old):
        for path in ("app/key", "app/leaked"):
            old.put(path, "first")
        run(old, "policy put narrowed --allow production:*:read", "policy put widened --allow production:app/*:read")
        run(old, "policy put fence --deny production:payroll/*:read", "entity put eve", "group put staff --policy narrowed")
        run(old, "group add staff eve")
        for user in ("ana", "ben", "cleo"):
            vault(old, "POST", f"auth/userpass/users/{user}", password=PASSWORD, token_policies="narrowed,fence")
        run(old, "user grant ana --require-totp")
        vault(old, "POST", "auth/approle/role/ci", secret_id_num_uses=1, token_policies="narrowed")
        self.login = vault(old, "GET", "auth/approle/role/ci/role-id")
        self.login["secret_id"] = vault(old, "POST", "auth/approle/role/ci/secret-id")["secret_id"]
        vault(old, "POST", "sys/mounts/ca", type="pki")
        vault(old, "POST", "ca/root/generate/internal", common_name="root", key_type="ec", ttl="100h")
        vault(old, "POST", "ca/roles/web", allow_any_name=True, key_type="ec")
        vault(old, "POST", "sys/mounts/keys", type="transit")
        for key in ("cards", "shredded"):
            vault(old, "POST", f"keys/keys/{key}")
        for path in ("keys/keys/trimmed", "keys/keys/trimmed/rotate"):
            vault(old, "POST", path)
        vault(old, "POST", "sys/mounts/ssh", type="ssh")
        vault(old, "POST", "ssh/roles/ops", key_type="otp", default_user="ops", cidr_list="127.0.0.0/8")
        run(old, "role put team --policy narrowed,widened")

    def change(self, old):
        for path in ("app/key", "app/key", "app/new"):
            old.put(path, "lost")
        run(old, "secret move app/leaked app/moved", "secret destroy app/moved --all", "group remove staff eve")
        run(old, "policy put narrowed --allow production:app/*:read", "policy put widened --allow production:*:read")
        run(old, "user disable ana", "user disable ben", "user enable ben", "user grant cleo --policy widened")
        run(old, "user grant cleo --require-totp", "user grant ana --no-require-totp")
        run(old, "user grant ben --require-totp", "user grant ben --no-require-totp")
        vault(old, "POST", "auth/approle/login", **self.login)
        self.serial = vault(old, "POST", "ca/issue/web", common_name="web.test", ttl="10h")["serial_number"]
        vault(old, "POST", "ca/revoke", serial_number=self.serial)
        vault(old, "POST", "keys/keys/cards/rotate")
        vault(old, "POST", "keys/keys/shredded/config", deletion_allowed=True)
        vault(old, "DELETE", "keys/keys/shredded")
        vault(old, "POST", "keys/keys/trimmed/config", min_decryption_version=2, min_encryption_version=2)
        vault(old, "POST", "keys/keys/trimmed/trim", min_available_version=2)
        for path in ("ssh/roles/ops", "ca/roles/web"):
            vault(old, "DELETE", path)
        run(old, "role put team --policy narrowed", "env seal staging")

    def assert_revoked(self, new):
        self.assertRaisesRegex(RuntimeError, "destroyed", new.get, "app/leaked")
        self.assertIn(self.serial.replace(":", "").lstrip("0").upper(), crl(new, "-text"))
        for path in ("keys/keys/shredded", "ssh/roles/ops", "ca/roles/web"):
            self.assertRaisesRegex(RuntimeError, "404", vault, new, "GET", path)
        self.assertEqual(vault(new, "GET", "keys/keys/trimmed")["min_available_version"], 2)
        self.assertRaisesRegex(RuntimeError, "sealed", new.put, "staging:app/key", "x")
        self.assertNotIn("widened", new.run("role", "get", "team"))
        self.assertRaisesRegex(RuntimeError, "400", vault, new, "POST", "auth/approle/login", **self.login)
        self.assertRaisesRegex(RuntimeError, "400", vault, new, "POST", "auth/userpass/login/ana", password=PASSWORD)
        vault(new, "POST", "auth/userpass/login/ben", password=PASSWORD)
        required = [user["name"] for user in new.json("user", "list")["users"] if user["requires_totp"]]
        self.assertEqual(required, ["ana", "cleo"])
        self.assertNotIn('"eve"', new.run("group", "get", "staff", "-o", "json"))
        # Nothing is granted, and no denial is taken away.
        self.assertEqual(set(vault(new, "GET", "auth/userpass/users/cleo")["token_policies"]) - {"default"}, {"fence"})
        for policy in ("narrowed", "widened"):
            self.assertIn("app/*", new.run("policy", "get", policy))
        self.assertLessEqual({("policy.put", "widened"), ("user.grant", "cleo")}, listed(new, "to_review"))
        self.assertLessEqual({("secret.put", "app/key"), ("secret.put", "app/new")}, listed(new, "lost"))

    def test_a_restore_to_an_earlier_point(self):
        old = self.cluster()
        self.prepare(old)
        point = ["--at-revision", str(old.json("snapshot", "save")["snapshot"]["revision"])]
        self.change(old)
        crl_number = crl(old, "-crlnumber")
        old.run("snapshot", "save")
        old.lose()

        def restore_without(*patterns):
            partial = shutil.copytree(self.backups, self.home / "-".join(patterns), ignore=shutil.ignore_patterns(*patterns))
            return self.restore(old, "--test-copy", *point, location=partial)

        # Either source of later records is enough. Without both, the report says so.
        self.assert_revoked(restore_without("audit"))
        self.assert_revoked(restore_without("*.increment*"))
        self.assertGreater(restore_without("audit", "*.increment*").report["later"]["unreadable_records"], 0)

        new = self.restore(old, "--no-reapply", *point)
        self.assertEqual((new.get("app/leaked"), listed(new, "reapplied")), ("first", set()))
        self.assertLessEqual({("secret.destroy", "app/moved"), ("user.disable", "ana")}, listed(new, "to_review"))
        self.assertEqual(new.report["later"]["unreadable_records"], 0)

        # Reserved numbers are in snapshots.
        new.run("snapshot", "save")
        new.lose()
        new = self.restore(new)
        self.assertEqual(new.get("app/key"), "first")
        with self.assertRaisesRegex(RuntimeError, "check-and-set"):
            vault(new, "POST", "secret/data/app/key", options={"cas": 3}, data={"value": "stale"})
        self.assertRaisesRegex(RuntimeError, "above v1", new.run, "secret", "move", "app/leaked", "app/new")
        self.assertEqual(new.json("put", "app/key", "-", "--max-versions", "2", stdin="x")["version"], 4)
        self.assertEqual(new.get("app/key", "--version", "1"), "first", "the jump prunes nothing")
        self.assertEqual([new.json("put", path, "-", stdin="y")["version"] for path in ("app/key", "app/new")], [5, 2])
        vault(new, "POST", "keys/keys/cards/rotate")
        self.assertEqual(set(vault(new, "GET", "keys/keys/cards")["keys"]), {"1", "3"})
        self.assertGreater(crl(new, "-crlnumber"), crl_number)

    def test_deleted_objects_and_spent_credentials_do_not_return(self):
        old = self.cluster()
        run(old, "policy put kept --allow production:*:read")
        run(old, *(f"user create {name} --policy kept --password-file -" for name in ("ana", "ben", "cleo")))
        for create, _, show in DOOMED:
            run(old, create)
            self.assertIn("doomed", old.run(*show.split()), show)
        factor = old.json("user", "totp", "enrol", "ana")
        run(old, f"user totp confirm ana {totp(factor['uri'])}", f"token create leaver --policy root --out {self.home}/token")
        old.put("stores/bao", "token")
        run(old, f"--token-file {self.home}/token store put bao --kind vault --endpoint URL --credential stores/bao")
        run(old, f"--token-file {self.home}/token route put apps --prefix app/ --to bao")
        secret_id = {"secret_id": vault(old, "POST", "auth/approle/role/ci/secret-id")["secret_id"]}
        for mount, kind in [("ssh", "ssh"), ("ca", "pki")]:
            vault(old, "POST", f"sys/mounts/{mount}", type=kind)
        vault(old, "POST", "ssh/config/ca", key_type="ed25519")
        vault(old, "POST", "ssh/roles/ops", key_type="otp", default_user="ops", cidr_list="127.0.0.0/8")
        used, unused = (vault(old, "POST", "ssh/creds/ops", ip="127.0.0.1")["key"] for _ in range(2))
        for name in ("deleted", "revoked"):
            vault(old, "POST", "ca/root/generate/internal", common_name=name, issuer_name=name, key_name=name, key_type="ec")
        run(old, "snapshot save --name before", *(remove for _, remove, _ in DOOMED), "entity disable eve")
        spent, unspent = (f"login ana --password-file - -o raw --code={code}" for code in factor["recovery_codes"][:2])
        run(old, spent, "offboard leaver --pause")
        vault(old, "POST", "auth/approle/role/ci/secret-id/destroy", **secret_id)
        vault(old, "POST", "ssh/verify", otp=used)
        vault(old, "POST", "ca/issuer/revoked/revoke")
        deleted = ["ssh/config/ca", "ca/issuer/deleted", "ca/key/deleted"]
        for path in deleted:
            vault(old, "GET", path)
            vault(old, "DELETE", path)
        old.run("snapshot", "save")

        new = self.restore(old, "--test-copy", "--name", "before")
        for _, _, show in DOOMED:
            self.assertNotIn("doomed", new.run(*show.split()), show)
        for path in deleted:
            self.assertRaises(RuntimeError, vault, new, "GET", path)
        self.assertTrue(vault(new, "GET", "ca/issuer/revoked")["revoked"])
        self.assertTrue(vault(new, "GET", "identity/entity/name/eve")["disabled"])
        self.assertIn("127.0.0.0/8", new.run("machine", "list", "-o", "json"))
        self.assertIn(("offboard.pause", "route apps"), listed(new, "reapplied"))
        role_id = vault(new, "GET", "auth/approle/role/ci/role-id")
        self.assertRaisesRegex(RuntimeError, "400", vault, new, "POST", "auth/approle/login", **role_id, **secret_id)
        # One-time passwords end with the token that asked for them.
        for otp in (used, unused):
            self.assertRaisesRegex(RuntimeError, "OTP not found", vault, new, "POST", "ssh/verify", otp=otp)
        self.assertRaises(RuntimeError, run, new, spent)
        run(new, unspent)

    def test_destinations_stay_deleted_or_paused_and_sinks_are_listed_for_review(self):
        old = self.cluster(f"journal.stream_directory={self.home}/streams")
        old.put("stores/bao", "token")
        old.run("put", "db/admin", "-", "--json", stdin='{"username": "admin", "password": "unused"}')
        for name in ("doomed", "kept"):
            run(old, f"store put {name} --kind vault --endpoint URL --credential stores/bao")
            run(old, f"route put {name} --prefix {name}/ --to {name}")
        run(old, f"connection put doomed --kind postgres --address {old.address(1)} --admin db/admin --force")
        run(old, "creds role put doomed --connection doomed --privileges-of readers")
        run(old, "alert sink put chat --webhook URL --secret-stdin", "audit stream put siem --file audit.log")
        kinds = ["route", "store", "creds role", "connection"]
        run(old, "snapshot save --name before", *(f"{kind} delete doomed" for kind in kinds), "route pause kept")
        run(old, "alert sink delete chat", "audit stream delete siem", "snapshot save")
        old.lose()

        new = self.restore(old, "--name", "before")
        for kind in kinds:
            self.assertNotIn("doomed", new.run(*kind.split(), "list"), kind)
        self.assertRaisesRegex(RuntimeError, "route resume kept", run, new, "route check kept")
        self.assertEqual({operation for operation, _ in listed(new, "to_review")}, {"sink.delete", "audit-stream.delete"})

    def test_in_place_a_destroyed_value_returns_only_on_request(self):
        cluster = self.cluster()
        paths = ["deleted", "destroyed", "pruned"]
        for path in paths:
            cluster.run("put", path, "-", "--max-versions", "1", stdin="saved")
        run(cluster, "snapshot save", "secret delete deleted", "secret destroy destroyed --all", "secret destroy pruned --all")
        # Now only the journal knows that version 1 was destroyed.
        cluster.put("pruned", "newer")

        done = cluster.json("snapshot", "restore")
        self.assertEqual(([one["destroyed"] for one in done["differences"]], done["written"]), ([False, True, True], 1))
        self.assertRaisesRegex(RuntimeError, "destroyed", cluster.get, "destroyed")
        cluster.run("snapshot", "restore", "--include-destroyed")
        self.assertEqual([cluster.get(path) for path in paths], ["saved"] * 3)

        cluster.put("recent", "only in the continuous backup")
        self.assertIn("snapshots", " ".join(cluster.json("secret", "destroy", "recent", "--all")["copies"]))

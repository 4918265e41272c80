"""An action through the Vault API is recorded as what the user did, with its subject."""

import socket
from pathlib import Path

from support import PASSWORD, Case, free_ports, until

SLAPD_CONFIG = """include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix o=example
directory .
"""
PEOPLE = f"""dn: o=example
objectClass: organization

dn: cn=ana,o=example
objectClass: person
sn: a
userPassword: {PASSWORD}
"""
PASSWORD_POLICY = 'length = 20\nrule "charset" {\n charset = "abcdefgh"\n}'


class VaultRecords(Case):
    def setUp(self):
        super().setUp()
        self.sh("holdfast policy put $APP --allow 'development:x:read'")

    def recorded(self, method, path, body=None, token=None, status=None):
        """Operation, subject and outcome of the records of one request."""
        first = self.http("GET", "/api/v1/audit/head")["seq"]
        if status:
            self.assertRaisesRegex(AssertionError, f": {status} ", self.http, method, f"/v1/{path}", body, token)
        else:
            self.http(method, f"/v1/{path}", body, token)
        return [(one["operation"], one["subject"], one["outcome"]) for one in self.records(f"--from-seq {first} --oldest-first")]

    def test_each_setting_has_its_own_operation_also_when_it_is_denied(self):
        name, token = self.app, self.token("development:x:read")
        for folder, body, kind, start in [
            ("sys/mounts", {"type": "kv"}, "mount", ""),
            ("sys/auth", {"type": "userpass"}, "auth-method", ""),
            ("sys/audit", {"type": "journal"}, "audit-device", ""),
            ("sys/quotas/rate-limit", {"rate": 100000}, "quota", "rate-limit/"),
            ("sys/policies/password", {"policy": PASSWORD_POLICY}, "password-policy", ""),
            ("auth/token/roles", {"allowed_policies": name}, "token-role", ""),
            ("identity/oidc/key", {}, "identity-token", "keys/"),
        ]:
            for method, operation, sent in [("POST", f"{kind}.put", body), ("DELETE", f"{kind}.delete", None)]:
                with self.subTest(operation):
                    denied = self.recorded(method, f"{folder}/{name}", sent, token, 403)
                    self.assertEqual([one[::2] for one in denied if one[0].startswith(kind)], [(operation, "denied")], denied)
                    done = self.recorded(method, f"{folder}/{name}", sent)
                    self.assertEqual([one for one in done if one[0].startswith(kind)], [(operation, start + name, "done")])

    def test_a_moved_mount_and_a_deleted_namespace_are_named(self):
        old, new = f"{self.app}-old", f"{self.app}-new"
        self.http("POST", f"/v1/sys/mounts/{old}", {"type": "kv"})
        moved = self.recorded("POST", "sys/remount", {"from": old, "to": new})
        self.assertEqual([one[:2] for one in moved if one[0].startswith("mount")], [("mount.put", new), ("mount.delete", old)])
        self.http("POST", f"/v1/sys/namespaces/{self.app}", {})
        self.assertIn(("namespace.delete", self.app, "done"), self.recorded("DELETE", f"sys/namespaces/{self.app}"))
        self.assertNotIn(self.app, self.sh("holdfast env list -o json"))

    def test_users_and_machines_have_the_records_of_the_native_api(self):
        name, role = self.app, f"auth/approle/role/{self.app}"
        created = self.recorded("POST", f"auth/userpass/users/{name}", {"password": PASSWORD, "policies": name})
        self.assertIn(("user.create", name, "done"), created)
        failed = self.recorded("POST", f"auth/userpass/login/{name}", {"password": "mistyped"}, status=400)
        self.assertIn(("login.password", name, "denied"), failed)
        self.assertIn(("machine.create", name, "done"), self.recorded("POST", role, {"policies": name}))
        self.assertIn(("login-settings.put", name, "done"), self.recorded("POST", role, {"token_num_uses": 5}))
        login = {"role_id": self.http("GET", f"/v1/{role}/role-id")["data"]["role_id"], "secret_id": "mistyped"}
        self.assertIn(("login.machine", name, "denied"), self.recorded("POST", "auth/approle/login", login, status=400))

    def test_ldap_logins_and_grants_name_the_account_and_the_group(self):
        self.require(Path("/usr/sbin/slapd").exists(), "slapd is not installed")
        (port,), mount = free_ports(1), f"auth/{self.app}"
        self.write("slapd.conf", SLAPD_CONFIG)
        self.sh("/usr/sbin/slapadd -f slapd.conf", PEOPLE)
        self.spawn(f"/usr/sbin/slapd -d 0 -f slapd.conf -h ldap://127.0.0.1:{port}")

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        until("slapd listens", listens)
        self.http("POST", f"/v1/sys/{mount}", {"type": "ldap"})
        # While it exists, the users of other tests have no known owner.
        self.addCleanup(self.http, "DELETE", f"/v1/sys/{mount}")
        config = {"url": f"ldap://127.0.0.1:{port}", "userdn": "o=example", "token_policies": self.app}
        self.assertIn(("auth-method.put", self.app, "done"), self.recorded("POST", f"{mount}/config", config))
        granted = self.recorded("POST", f"{mount}/groups/interns", {"policies": self.app})
        self.assertIn(("issuer.put", f"{self.app}.groups.interns", "done"), granted)
        for typed, password, status, subject, outcome in [
            ("Ana", PASSWORD, None, "ana", "done"),
            ("Ana", "mistyped", 400, "ana", "denied"),
            ("pass!word", "ana", 400, "(not an account name)", "denied"),
        ]:
            records = self.recorded("POST", f"{mount}/login/{typed}", {"password": password}, status=status)
            self.assertIn(("login.ldap", subject, outcome), records)

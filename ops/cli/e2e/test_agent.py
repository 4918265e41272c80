"""`holdfast agent`."""

import base64
import json
import re
import shutil
import signal
import socket
import subprocess
import time

from harness import REPOSITORY, Case, Cluster, free_ports, openssl, until

TEMPLATE = '[[template]]\ncontents = \'{{ secret("$APP/key") }}\'\ndestination = "out"\n'


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class AgentCase(Case):
    def setUp(self):
        super().setUp()
        self.put("key", "one")
        self.sh('holdfast policy put $APP --allow "development:$APP/*:read,list" --allow "development:creds/$APP:read"')

    def machine(self, terms: str = "") -> str:
        role_id = self.json(f"holdfast machine create $APP --policy $APP {terms}")["role_id"]
        self.sh("holdfast machine secret-id create $APP --out secret-id")
        return f'[auth]\nmethod = "machine"\nrole_id = "{role_id}"\nsecret_id_file = "secret-id"\n'

    def operations(self) -> list[str]:
        return [record["operation"] for record in self.records("--actor machine/$APP --oldest-first")]


class Failover(AgentCase):
    def start_cluster(self) -> Cluster:
        cluster = Cluster(3, shipped_defaults=True)
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def test_it_follows_changes_through_the_loss_of_the_leader_without_polling(self):
        self.put("other", "fine")
        other = '[[template]]\nsecret = "/$APP/other"\ndestination = "other"\n'
        self.write("agent.toml", self.machine() + TEMPLATE + 'command = "cat out >> ran"\n' + other)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(str(self.home / "notify"))
            systemd.settimeout(90)
            agent = self.spawn("holdfast agent --config agent.toml", NOTIFY_SOCKET="notify")
            self.assertEqual((systemd.recv(64), self.read("out"), self.read("other")), (b"READY=1", "one", "fine"))
        until("it watches", lambda: "secret.watch" in self.operations())
        before = self.operations()
        time.sleep(1.5)
        self.assertEqual(self.operations(), before)

        self.cluster.kill(self.json("holdfast cluster status")["leader_id"])
        self.put("key", "two")
        self.expect("ran", "onetwo")

        self.sh("holdfast rm $APP/key --yes")
        self.put("other", "still served")
        self.expect("other", "still served")
        self.assertEqual(self.read("out"), "two")
        self.put("key", "three")
        self.expect("ran", "onetwothree")

        self.write("agent.toml", self.read("agent.toml").replace("}}", "}}!"))
        agent.send_signal(signal.SIGHUP)
        self.expect("out", "three!")
        agent.terminate()
        self.assertEqual((agent.wait(), self.operations()[-1]), (0, "token.revoke"))


class Agent(AgentCase):
    def test_it_renews_its_token_and_logs_in_again_at_the_limit(self):
        self.write("agent.toml", self.machine("--ttl 2s --max-ttl 4s") + 'token_sink = "sink"\n' + TEMPLATE)
        self.spawn("holdfast agent --config agent.toml")
        self.expect("out", "one")
        first = self.read("sink")
        until("it logs in again", lambda: self.read("sink") != first and "token.renew" in self.operations())
        self.put("key", "two")
        self.expect("out", "two")

    def test_it_renews_a_lease_and_replaces_the_user_at_the_limit(self):
        self.require(shutil.which("redis-server"), "leases of the agent need redis-server")
        [port] = free_ports(1)
        self.write("users.acl", "user default on >admin-password ~* &* +@all\nuser model off ~* +@read +ping\n")
        self.spawn(f"redis-server --bind 127.0.0.1 --port {port} --save '' --aclfile users.acl")
        self.expect("log", "Ready to accept")
        self.put("admin", {"username": "default", "password": "admin-password"})
        self.sh(f"holdfast connection put $APP --kind redis --address 127.0.0.1:{port} --admin $APP/admin --no-tls")
        self.sh("holdfast creds role put $APP --connection $APP --privileges-of model --ttl 3s --max-ttl 5s")
        contents = '{% set c = credentials("$APP") %}--user {{ c.username | shellquote }} --pass {{ c.password | shellquote }}'
        command = f"echo redis-cli -p {port} $(cat out) ping | sh >> answers"
        self.write(
            "agent.toml", self.machine() + f"[[template]]\ncontents = '{contents}'\ndestination = 'out'\ncommand = '{command}'"
        )
        self.spawn("holdfast agent --config agent.toml")
        self.expect("answers", "PONG\nPONG")
        until("it has renewed a lease", lambda: "lease.renew" in self.operations())

    def test_an_init_container_logs_in_with_a_certificate_or_a_signed_token(self):
        authority = f"-CA {self.cluster.home}/client-ca.pem -CAkey {self.cluster.home}/client-ca.key"
        usage = "-addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth"
        openssl(self.home, f"req -x509 -newkey rsa:2048 -nodes -subj /CN={self.app} {usage} {authority} -keyout key -out cert")
        self.sh("holdfast cert-role put $APP --common-name $APP --policy $APP")
        modulus = bytes.fromhex(openssl(self.home, "rsa -in key -noout -modulus").decode().split("=")[1])
        self.write(
            "jwks", json.dumps({"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "n": base64url(modulus), "e": "AQAB"}]})
        )
        issuer, now = "https://kubernetes.default.svc", int(time.time())
        claims = {"iss": issuer, "aud": ["holdfast"], "sub": "system:serviceaccount:shop:web", "iat": now, "exp": now + 600}
        parts = [{"alg": "RS256", "kid": "1"}, claims | {"kubernetes.io": {"namespace": "shop"}}]
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        self.write("jwt", f"{signed}.{base64url(openssl(self.home, 'dgst -sha256 -sign key', signed.encode()))}\n")
        bound = "--bound-claim /kubernetes.io/namespace=shop"
        self.sh(f"holdfast issuer put $APP --url {issuer} --audience holdfast --jwks-file jwks {bound} --policy $APP")
        for auth, flags in [
            ('method = "certificate"\nrole = "$APP"', "--cert-file cert --key-file key"),
            ('method = "jwt"\nissuer = "$APP"\njwt_file = "jwt"', ""),
            ('method = "kubernetes"\nissuer = "$APP"\njwt_file = "jwt"', ""),
        ]:
            self.write("agent.toml", f"[auth]\n{auth}\n{TEMPLATE}")
            self.assertEqual(self.sh(f"holdfast agent --config agent.toml --once {flags} && cat out && rm out"), "one")
        readers = {record["actor"].split("/")[0] for record in self.records("--subject $APP/key --operation secret.read")}
        self.assertEqual(readers, {"cert", "jwt"})
        self.write("jwt", f"{signed}.AAAA")
        self.fails(5, "login.failed", "holdfast agent --config agent.toml --once")

    def test_a_setting_without_effect_is_refused(self):
        for words, text in [
            ("does not use issuer", '[auth]\nmethod = "certificate"\nissuer = "x"\n' + TEMPLATE),
            ("needs role_id", '[auth]\nmethod = "machine"\n' + TEMPLATE),
            ("perms", TEMPLATE + 'perms = "0640"'),
            ("needs a command", TEMPLATE + 'command_timeout = "1s"'),
            ("exactly one", TEMPLATE + 'secret = "a"'),
            ("another template", TEMPLATE + TEMPLATE),
            ("no user", TEMPLATE + 'owner = "no-such-user"'),
            ("nothing to do", ""),
        ]:
            self.write("agent.toml", text)
            self.fails(2, words, "holdfast agent --config agent.toml")

    def test_the_example_configurations_work_and_the_unit_is_valid(self):
        examples = REPOSITORY / "ops/deploy/agent"
        for name in ["kubernetes-init.yaml", "kubernetes-sidecar.yaml"]:
            block = re.search(r"  agent\.toml: \|\n((?:    .*\n|\n)+)", (examples / name).read_text())
            self.assertIsNotNone(block)
            self.write("agent.toml", block[1] if block else "")
            self.fails(2, "cannot read /var/run/secrets/holdfast/token", "holdfast agent --config agent.toml --once")
        self.fails(2, "cannot read /run/credentials/", f"holdfast agent --config {examples}/agent.toml --once")
        self.require(shutil.which("systemd-analyze"), "the agent's unit needs systemd-analyze")
        unit = (examples / "holdfast-agent.service").read_text()
        self.write("holdfast-agent.service", unit.replace("/usr/bin/holdfast", self.sh("command -v holdfast").strip()))
        command = ["systemd-analyze", "verify", "--man=no", self.home / "holdfast-agent.service"]
        verified = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual((verified.returncode, "holdfast-agent" in verified.stderr), (0, False), verified.stderr)

"""Renewal of the nodes' certificates, and replacement of their CA, judged by OpenSSL."""

import time

from harness import Case, node_flags, testkit, until
from testkit.fake_clock import FakeClock

KIT = "holdfastd kit --out $KIT"


class NodeCase(Case):
    size, flags = 1, ()

    def start_cluster(self):
        cluster = testkit.Cluster(self.size, flags=self.flags)
        cluster.variables |= {"KIT": str(cluster.kit), "TLS": str(cluster.kit / "node1/tls")}
        self.addCleanup(cluster.stop)
        return cluster

    def is_trusted(self, ca="$KIT/ca.pem", days=0, node=1):
        checks = f"-verify_return_error -x509_strict -verify_ip 127.0.0.1 -attime {int(time.time()) + days * 86400}"
        return self.attempt(f"openssl s_client -connect {self.cluster.address(node)} -CAfile {ca} {checks}").returncode == 0

    def renews(self, node=1):
        return self.attempt(f"holdfastd check --offline --config $KIT/node{node}/holdfast.toml").stdout.count("renews itself")


class Renewal(NodeCase):
    flags = ("--seal", "none")

    def test_a_sealed_node_follows_its_clock_in_both_directions_and_writes_nothing(self):
        self.require(not FakeClock.missing(), "libfaketime is not installed")
        clock = self.enterContext(FakeClock())
        before = self.sh("rm $KIT/ca.key; sha256sum $TLS/*")
        for days, other in ((1000, 0), (3640, 1000), (0, 400)):
            clock.set(days)
            self.cluster.launch()
            until(f"the certificate is valid on day {days}", lambda days=days: self.is_trusted(days=days), pause=0.3)
            self.assertFalse(self.is_trusted(days=other))
        self.assertEqual(self.sh("sha256sum $TLS/*"), before)

    def test_a_kit_keeps_its_choice_for_renewed_and_added_nodes(self):
        self.assertEqual(self.renews(), 2)
        for name in ("client", "peer"):
            self.assertRegex(self.sh(f"openssl x509 -noout -text -in $TLS/{name}.pem"), "Server Authentication, .*Client Auth")
        self.sh(f"{KIT} --renew --auto-renew off && {KIT} --add {node_flags([2])[0]}")
        self.assertIn("--auto-renew on", self.sh(f"{KIT} --renew"))
        self.assertEqual((self.renews(1), self.renews(2)), (0, 0))
        self.sh(f"{KIT} --renew --auto-renew on && {KIT} --add {node_flags([3])[0]}")
        self.assertEqual((self.renews(1), self.renews(3)), (2, 2))
        for flags in ("--auto-renew on", "--renew --id 1 --auto-renew on", "--replace-ca prepare --name a", "--replace-ca now"):
            self.fails(2, "error", f"{KIT} {flags}")

    def test_the_certificates_of_another_ca_are_left_alone(self):
        self.sh("openssl req -x509 -key $TLS/client.key -subj /CN=company -addext subjectAltName=DNS:a -out $TLS/client.pem")
        self.sh("cat $TLS/client.pem >> $KIT/ca.pem && sed -i 's/$/\\r/' $KIT/ca.pem")
        before = self.sh("sha256sum $TLS/client.*")
        self.assertEqual(self.renews(), 1)
        self.assertIn("was not changed", self.sh(f"{KIT} --renew"))
        self.fails(1, "have that CA add the names", f"{KIT} --renew --name b")
        self.sh(f"set -e; for step in prepare switch finish; do {KIT} --replace-ca $step; done")
        self.sh("openssl verify -CAfile $KIT/ca.pem $TLS/client.pem $TLS/peer.pem")
        self.assertEqual(self.sh("sha256sum $TLS/client.*"), before)
        self.fails(1, "your own tools", f"cp $TLS/client.pem $TLS/peer.pem && {KIT} --replace-ca prepare")


class Restore(NodeCase):
    def test_a_kit_like_an_earlier_one_keeps_its_choice_and_its_replacement(self):
        self.sh(f"{KIT} --renew --auto-renew off && {KIT} --replace-ca prepare")
        self.sh(f"holdfastd kit --out new --around $KIT/node1 --like $KIT {node_flags([2])[0]}")
        self.sh(f"holdfastd kit --out fresh --around $KIT/node1 {node_flags([2])[0]}")
        self.sh(f"for KIT in $KIT new; do {KIT} --replace-ca switch && {KIT} --replace-ca finish; done")
        self.sh("cmp $KIT/ca.pem new/ca.pem")
        for kit, renewing in (("new", 0), ("fresh", 2)):
            self.variables["KIT"] = kit
            self.assertEqual(self.renews(2), renewing)


class Replacement(NodeCase):
    size = 2

    def test_nodes_that_are_one_step_apart_form_a_quorum_and_clients_always_connect(self):
        self.cluster.start()
        # The old CA's key is not needed.
        self.sh("cp -r $KIT kit && cp kit/ca.pem old.pem && rm kit/ca.key")
        replace = "holdfastd kit --out kit --replace-ca"
        self.fails(1, "prepare first", f"{replace} switch")
        self.fails(1, "no replacement", f"{replace} finish")
        for step, refused, following in (("prepare", "finish", "switch"), ("switch", "prepare", "finish"), ("finish", "", "")):
            self.sh(f"{replace} {step} && cp kit/ca.pem $KIT")
            if following:
                self.sh(f"{replace} {step} && cmp kit/ca.pem $KIT/ca.pem")
                self.fails(1, f"{following} first", f"{replace} {refused}")
            self.install(1, step)
            # Open connections would hide a refusal.
            self.cluster.kill(2)
            self.cluster.start()
            self.put("db", step)
            self.install(2, step)
            self.assertEqual(self.is_trusted("old.pem"), step == "prepare")
            if following:
                self.assertIn(f"{replace} {following}", self.sh("HOLDFAST_ENV= holdfast posture --fail-on never -o json"))
        self.assertEqual(self.sh("cat kit/ca.pem kit/node*/tls/ca.pem").count("BEGIN"), 3)
        self.assertIn("renews itself", self.cluster.indicator("certificate-peer")["says"])

    def install(self, node, step):
        def is_loaded():
            self.assertTrue(self.is_trusted(node=node))
            found = self.cluster.indicator("certificate-authority", node)
            return found["status"] == "pass" if step == "finish" else f"step {step}" in found["says"]

        self.sh(f"cp kit/node{node}/tls/* $KIT/node{node}/tls")
        until(f"node {node} has loaded {step}", is_loaded, pause=0.5)

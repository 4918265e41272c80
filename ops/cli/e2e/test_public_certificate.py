"""A certificate from the company's CA on the client port, judged by OpenSSL."""

from harness import Case, free_ports, node_flags, testkit, until

KIT = "holdfastd kit --out $KIT"
PUBLIC = "--public-certificate site.pem --public-certificate-key site.key"
NEW = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


class PublicCertificate(Case):
    def start_cluster(self):
        cluster = testkit.Cluster(1)
        cluster.variables |= {"KIT": str(cluster.kit), "TLS": str(cluster.kit / "node1/tls")}
        self.addCleanup(cluster.stop)
        return cluster

    def setUp(self):
        super().setUp()
        self.sh(f"{NEW} -subj /CN=Company -days 900 -keyout company.key -out company.pem")
        self.issue("DNS:secrets.example,IP:127.0.0.1")

    def issue(self, names):
        extensions = f"-addext basicConstraints=CA:FALSE -addext subjectAltName={names}"
        self.sh(f"{NEW} -subj /CN=site -days 90 -CA company.pem -CAkey company.key {extensions} -keyout site.key -out site.pem")

    def is_trusted(self, ca, name=None):
        host = f"-servername {name} -verify_hostname {name}" if name else "-noservername -verify_ip 127.0.0.1"
        address = self.cluster.address(self.cluster.ids[0])
        line = f"openssl s_client -connect {address} -CAfile {ca} -verify_return_error {host}"
        return self.attempt(line).returncode == 0

    def posture(self):
        return self.attempt("holdfast posture --all", HOLDFAST_ENV="").stdout

    def set_client_certificate(self, stem):
        config = self.cluster.config(1)
        config.write_text(config.read_text().replace("tls/client.", f"{stem}."))

    def new_nodes(self):
        """The directories of an added node, the read nodes and a restored node. Sets `self.notes`."""
        added, restored = node_flags([2, 11])
        restore = f"holdfastd kit --out new --around $KIT/node1 --like $KIT {restored}"
        self.notes = self.sh(f"{KIT} --add {added} --name secrets.example && {KIT} --read-nodes && {restore}")
        return [self.cluster.kit / "node2", self.cluster.kit / "read-nodes", self.home / "new/node11"]

    def test_a_running_node_loads_it_and_its_renewals_and_keeps_the_kits(self):
        self.cluster.start()
        self.sh(f"{KIT} --renew {PUBLIC}")
        until("it is presented", lambda: self.is_trusted("company.pem"), pause=0.3)
        self.assertTrue(self.is_trusted("company.pem", "secrets.example") and self.is_trusted("$KIT/ca.pem", "localhost"))
        self.sh("holdfast env list && holdfast env list --ca-file company.pem")
        self.assertNotIn("certificate-public", self.posture())

        invited = self.sh(f"{KIT} --add {node_flags([2])[0]} && holdfast cluster invite $KIT/node2 --out ticket 2>&1")
        self.assertNotIn("may reject", invited)
        self.sh("holdfast cluster join --ticket @ticket --out joined && cmp site.key joined/tls/public-certificate.key")

        self.issue("DNS:*.new.example")
        self.sh("cp site.pem next && mv next $TLS/public-certificate.pem")
        until("half a renewal is reported", lambda: self.cluster.indicator("certificates")["status"] == "warn", pause=0.5)
        self.assertTrue(self.is_trusted("company.pem", "secrets.example"))
        self.sh("cp site.key $TLS/public-certificate.key")
        until("the renewal is presented", lambda: self.is_trusted("company.pem", "a.new.example"), pause=0.3)
        self.assertTrue(self.is_trusted("$KIT/ca.pem"))

        self.sh("openssl x509 -in site.pem -signkey site.key -days 0 -out next && mv next $TLS/public-certificate.pem")
        until("posture lists it", lambda: "certificate-public" in self.posture(), pause=0.5)

    def test_it_is_copied_to_added_read_and_restored_nodes(self):
        self.sh(f"{KIT} --renew {PUBLIC}")
        for home in self.new_nodes():
            self.sh(f"cmp site.pem {home}/tls/public-certificate.pem && cmp site.key {home}/tls/public-certificate.key")

    def test_a_restored_node_presents_it(self):
        self.sh(f"{KIT} --renew {PUBLIC} --set backup.to=$HOME/backups")
        with self.cluster:
            self.sh("holdfast snapshot save")
        self.sh(f"holdfastd kit --out kit --around $KIT/node1 --like $KIT {node_flags([11])[0]}")
        files = "--config kit/node11/holdfast.toml --kit kit --token-file kit/root-token"
        self.sh(f"holdfastd restore {files} --from backups --take-over")
        with testkit.Cluster(1, home=self.home, first=11) as self.cluster:
            self.assertTrue(self.is_trusted("company.pem", "secrets.example") and self.is_trusted("$KIT/ca.pem", "localhost"))

    def test_a_company_certificate_in_place_of_the_kits_is_copied_too(self):
        self.sh("cp site.pem $TLS/client.pem && cp site.key $TLS/client.key")
        # It is not valid for the host of the read nodes, so they keep the kit's beside it.
        for home, name in zip(self.new_nodes(), ("client", "public-certificate", "client"), strict=True):
            self.sh(f"cmp site.pem {home}/tls/{name}.pem && cmp site.key {home}/tls/{name}.key")

    def test_a_path_on_the_machines_stays_a_setting(self):
        self.set_client_certificate(self.home / "elsewhere")
        for home in self.new_nodes():
            self.assertIn(f'client_key = "{self.home}/elsewhere.key"', (home / "holdfast.toml").read_text())
        self.assertEqual(self.notes.count("elsewhere.key on its machine"), 3)

    def test_a_company_certificate_that_the_kit_lacks_admits_read_nodes_and_warns_of_new_nodes(self):
        self.cluster.settings += [f"tls.client_certificate={self.home}/site.pem", f"tls.client_key={self.home}/site.key"]
        self.cluster.variables["HOLDFAST_CA_FILE"] = self.variables["HOLDFAST_CA_FILE"] = str(self.home / "company.pem")
        self.cluster.start()
        self.sh(f"{KIT} --read-nodes && cp $KIT/root-token $KIT/read-nodes/token")
        ports = dict(zip(("client", "peer", "health"), free_ports(3), strict=True))
        flags = " ".join(f"--set listen.{name}=127.0.0.1:{port}" for name, port in ports.items())
        public = "--set tls.public_certificate=$HOME/site.pem --set tls.public_certificate_key=$HOME/site.key"
        self.addCleanup(self.spawn(f"holdfastd server --config $KIT/read-nodes/holdfast.toml {flags} {public}").kill)
        self.sh(f"holdfast env list --addr https://127.0.0.1:{ports['client']}")
        self.assertIn("may reject", self.sh(f"{KIT} --add {node_flags([2])[0]} && holdfast cluster invite $KIT/node2 2>&1"))

    def test_unusable_files_are_refused_before_a_kit_is_created(self):
        for certificate, key, cause in (
            ("site.pem", "company.key", "do not fit together"),
            ("site.key", "site.pem", "no certificate in the file"),
            ("company.pem", "company.key", "valid for no host"),
        ):
            self.fails(1, cause, f"holdfastd kit --out new --public-certificate {certificate} --public-certificate-key {key}")
        self.assertFalse((self.home / "new").exists())
        self.fails(2, "together with", "holdfastd check --config $KIT/node1/holdfast.toml --set tls.public_certificate=site.pem")

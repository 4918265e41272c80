"""Servers that were set up for an earlier `holdfast`, and now run today's."""

from pathlib import Path

from harness import Case, free_ports
from testkit.proxies import REMOTE_HOST, ForwardProxy, remote_profile


class DeployedCheckout(Case):
    """The host's default profile names production. The checkout has the developers' project file, and never had a session."""

    def setUp(self) -> None:
        super().setUp()
        for environment in ("development", "production"):
            self.sh(f"holdfast put {environment}:orders/db-url -", environment)
        self.token("*:*:read,list")
        self.sh("mkdir -p .config/holdfast checkout/.git")
        files = f'ca_file = "{self.cluster.ca_file}"\ntoken_file = "{self.home}/token"\n'
        self.write(".config/holdfast/client.toml", f'addr = {self.cluster.addresses}\n{files}environment = "production"\n')
        # 0.3.0 had no command that writes this file.
        self.write("checkout/.holdfast.toml", 'environment = "development"\nprefixes = ["orders/"]\nenv_files = ["dev.env"]\n')
        self.write("checkout/dev.env", "APP_DEBUG=1\n")
        del self.variables["HOLDFAST_CONFIG"], self.variables["HOLDFAST_ENV"]

    def delivered(self, flags: str) -> list[str]:
        lines = self.sh(f"cd checkout && holdfast run {flags} -- env").splitlines()
        return [line for line in lines if line.startswith(("DB_URL=", "ORDERS_DB_URL=", "APP_DEBUG="))]

    def assert_refused(self, flags: str, words: str = "the environment is ambiguous") -> None:
        self.assertEqual(self.fails(2, words, f"cd checkout && holdfast run {flags} -- env").stdout, "")

    def test_a_server_gets_no_values_of_developers(self) -> None:
        self.assert_refused("")
        self.assert_refused("--prefix orders/")
        self.assert_refused("-e production", "full paths")

    def test_the_upgrade_steps_give_a_server_its_variables(self) -> None:
        self.assertEqual(self.delivered("--no-project --prefix orders/"), ["DB_URL=production"])
        self.assertEqual(self.delivered("--no-project --all"), ["ORDERS_DB_URL=production"])
        self.sh("cd checkout && holdfast init --upgrade")
        self.assertEqual(self.delivered("-e production"), ["DB_URL=production"])

    def test_a_machine_that_logs_in_is_a_server_and_a_person_is_not(self) -> None:
        root = f"holdfast --token-file {self.cluster.kit}/root-token"
        role_id = self.json(f"{root} machine create $APP --policy $APP")["role_id"]
        self.sh(f"{root} machine secret-id create $APP --out id && holdfast login --machine {role_id} --secret-id-file id")
        self.assert_refused("--prefix orders/")
        self.write("password", "long enough for any rule 42")
        self.sh(f"{root} user create p$APP --policy $APP --password-file password")
        self.sh("holdfast login --user p$APP --password-file password")
        self.assertEqual(self.delivered("--prefix orders/"), ["DB_URL=development"])

    def test_a_file_that_0_4_0_wrote_still_applies(self) -> None:
        self.write("checkout/.holdfast.toml", (Path(__file__).parent / "fixtures/project-0.4.0.toml").read_text())
        self.assertEqual(self.delivered("-e development"), ["DB_URL=development"])
        self.assertEqual(self.delivered("-e production"), ["DB_URL=production"])


class HostWithProxy(Case):
    def setUp(self) -> None:
        super().setUp()
        self.put("key", "value")
        self.proxy = self.enterContext(ForwardProxy(self.cluster.address(1), source="127.0.0.2"))

    def get(self, port: int, flags: str = "") -> str:
        profile = remote_profile(self.cluster, self.home, f"https://{REMOTE_HOST}:{port}")
        return self.sh(f"holdfast get $APP/key {flags}", HOLDFAST_CONFIG=str(profile), HTTPS_PROXY=f"http://{self.proxy.address}")

    def test_a_token_that_is_bound_to_the_hosts_address_works_as_in_0_3_0(self) -> None:
        self.sh("holdfast policy put $APP --allow 'development:*:read'")
        self.sh("holdfast token create $APP --policy $APP --bind-cidr 127.0.0.1/32 --out bound")
        self.assertEqual(self.get(self.proxy.target[1], "--token-file bound"), "value")

    def test_a_cluster_behind_the_proxy_is_reached_as_in_0_4_0(self) -> None:
        self.assertEqual(self.get(free_ports(1)[0]), "value")

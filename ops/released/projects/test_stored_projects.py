"""A project file of each version gives the right variables or a refusal, in the command line and in the Python SDK."""

import json
import shlex
import sys
from pathlib import Path

from harness import REPOSITORY, Case, Cluster, shared_cluster

FILES = Path(__file__).parent / "files"
VERSIONS = ("no-version", "version-1", "version-2", "version-3")
NAMES = ("DB_URL", "REGION", "DEBUG", "ORDERS_DB_URL", "PAYROLL_KEY")
# It exits as `holdfast run` does.
LOAD_ENV = """import holdfast, json, os, sys
try:
    holdfast.load_env(**json.loads(sys.argv[1]))
except holdfast.SecretsManagementError as error:
    print(error, file=sys.stderr)
    sys.exit({"configuration": 2, "not-found": 3, "unauthenticated": 5}[error.reason])
os.execvp("env", ["env"])"""


def variables_of(version: str, environment: str) -> dict[str, str]:
    """The file of version 2 has no shared folder. In the others, `orders/` hides its `db-url`."""
    return {"DB_URL": f"orders of {environment}"} | ({} if version == "version-2" else {"REGION": f"shared of {environment}"})


class StoredProjects(Case):
    """The saved profile has a token for all environments, and names none."""

    def start_cluster(self) -> Cluster:
        return shared_cluster("stored projects")

    def setUp(self) -> None:
        super().setUp()
        for environment in ("development", "production"):
            for path in ("orders/db-url", "shared/db-url", "shared/region", "payroll/key"):
                self.sh(f"holdfast put {environment}:{path} -", f"{path.partition('/')[0]} of {environment}")
        self.token("*:*:read,list", "vault:token/create:tokens")
        self.sh("mkdir -p .config/holdfast")
        self.save_profile()
        del self.variables["HOLDFAST_CONFIG"], self.variables["HOLDFAST_ENV"]
        self.variables["PYTHONPATH"] = str(REPOSITORY / "proto/python/src")

    def save_profile(self, settings: str = "") -> None:
        files = f'ca_file = "{self.cluster.ca_file}"\ntoken_file = "{self.home}/token"\n'
        self.write(".config/holdfast/client.toml", f"addr = {self.cluster.addresses}\n{files}{settings}")

    def check_out(self, version: str, settings: str = "") -> None:
        self.checkout = version
        self.sh(f"mkdir -p {version}/.git")
        self.write(f"{version}/.holdfast.toml", (FILES / f"{version}.toml").read_text() + settings)

    def commands(self, flags: str = "", **arguments: object) -> list[str]:
        sdk = shlex.join([sys.executable, "-c", LOAD_ENV, json.dumps(arguments)])
        return [f"cd {self.checkout} && {command}" for command in (f"holdfast run {flags} -- env", sdk)]

    def assert_gives(self, expected: dict[str, str], commands: list[str] | None = None, **variables: str) -> None:
        for command in commands or self.commands():
            lines = (line.partition("=") for line in self.sh(command, **variables).splitlines())
            self.assertEqual({name: value for name, _, value in lines if name in NAMES}, expected, command)

    def assert_refused(self, code: int, words: str, **variables: str) -> None:
        for command in self.commands():
            self.assertEqual(self.fails(code, words, command, **variables).stdout, "")

    def upgrade(self) -> None:
        self.sh(f"cd {self.checkout} && holdfast init --upgrade")

    def test_a_developer_gets_the_projects_variables_and_the_personal_override(self) -> None:
        for version in VERSIONS:
            with self.subTest(version):
                self.check_out(version)
                self.assert_gives(variables_of(version, "development"))
                self.write(f"{version}/.holdfast.local.env", "DB_URL=personal\n")
                self.assert_gives(variables_of(version, "development") | {"DB_URL": "personal"})

    def test_a_server_whose_saved_profile_names_production_never_gets_developments_secrets(self) -> None:
        self.save_profile('environment = "production"\n')
        client = shlex.join([sys.executable, "-c", "import holdfast; holdfast.Client()"])
        for version in VERSIONS:
            with self.subTest(version):
                self.check_out(version)
                self.assert_refused(2, "HOLDFAST_ENV")
                self.fails(1, "HOLDFAST_ENV", f"cd {version} && {client}")
                self.upgrade()
                self.assert_refused(2, "HOLDFAST_ENV")
                self.assert_gives(variables_of(version, "production"), HOLDFAST_ENV="production")

    def test_a_person_whose_saved_profile_names_production_works_in_the_projects_environment(self) -> None:
        self.save_profile('environment = "production"\n')
        self.write("password", "long enough for any rule 42")
        self.sh(f"holdfast --token-file {self.cluster.kit}/root-token user create p$APP --policy $APP --password-file password")
        self.sh("holdfast login --user p$APP --password-file password")
        for version in VERSIONS[1:]:
            with self.subTest(version):
                self.check_out(version)
                self.assert_gives(variables_of(version, "development"))

    def test_a_machine_that_logs_in_is_not_taken_for_a_person(self) -> None:
        self.save_profile('environment = "production"\n')
        root = f"holdfast --token-file {self.cluster.kit}/root-token"
        role_id = self.json(f"{root} machine create $APP --policy $APP")["role_id"]
        self.sh(f"{root} machine secret-id create $APP --out id && holdfast login --machine {role_id} --secret-id-file id")
        self.check_out("version-1")
        self.assert_refused(2, "HOLDFAST_ENV")

    def test_a_file_without_a_version_is_refused_where_it_gave_each_secret_two_names(self) -> None:
        for version in VERSIONS:
            with self.subTest(version):
                self.check_out(version)
                if version == "no-version":
                    for environment in ("development", "production"):
                        self.assert_refused(2, "init --upgrade", HOLDFAST_ENV=environment)
                    full_paths = {"ORDERS_DB_URL": "orders of production", "PAYROLL_KEY": "payroll of production"}
                    self.assert_gives(full_paths, self.commands("--all", all_secrets=True), HOLDFAST_ENV="production")
                    self.upgrade()
                self.assert_gives(variables_of(version, "production"), HOLDFAST_ENV="production")

    def test_plain_values_of_env_files_never_reach_another_environment(self) -> None:
        for version in VERSIONS:
            with self.subTest(version):
                self.check_out(version, 'env_files = ["dev.env"]\n')
                self.write(f"{version}/dev.env", "DB_URL=localhost\nDEBUG=1\n")
                self.assert_gives(variables_of(version, "development") | {"DB_URL": "localhost", "DEBUG": "1"})
                if version == "no-version":
                    # The file is otherwise refused for its names first.
                    self.sh(f"cd {version} && holdfast session start && holdfast session end")
                if version != "version-3":
                    self.assert_refused(2, "DEBUG", HOLDFAST_ENV="production")
                    self.upgrade()
                self.assert_gives(variables_of(version, "production"), HOLDFAST_ENV="production")

    def test_the_policies_of_an_ended_session_are_not_bypassed(self) -> None:
        for version in VERSIONS:
            with self.subTest(version):
                self.check_out(version, 'policies = ["$APP"]\n')
                self.sh(f"cd {version} && holdfast session start")
                try:
                    self.assert_gives(variables_of(version, "development"))
                finally:
                    self.sh(f"cd {version} && holdfast session end")
                self.assert_refused(5, "session start")
                self.assert_gives(variables_of(version, "development"), HOLDFAST_ENV="development")

    def test_a_file_whose_first_comment_names_no_version_is_of_version_1(self) -> None:
        self.check_out("version-1-unmarked")
        for environment in ("development", "production"):
            self.assert_gives({"DB_URL": f"orders of {environment}"}, HOLDFAST_ENV=environment)

    def test_a_file_without_folders_gives_the_whole_environment_only_on_request(self) -> None:
        self.check_out("version-1-without-folders")
        self.assert_refused(2, "folder")
        full_paths = {"ORDERS_DB_URL": "orders of development", "PAYROLL_KEY": "payroll of development"}
        self.assert_gives(full_paths, self.commands("--all", all_secrets=True))

    def test_a_folder_that_names_development_is_refused_in_production(self) -> None:
        self.check_out("version-2", 'prefixes = ["development:shared/"]\n')
        self.assert_gives(variables_of("version-3", "development"))
        self.assert_refused(2, "development:shared/", HOLDFAST_ENV="production")

    def test_a_folder_without_a_secret_is_refused_unless_it_is_optional(self) -> None:
        self.check_out("version-2", 'prefixes = ["typo/"]\n')
        self.assert_refused(3, "typo/")
        self.assert_gives(variables_of("version-2", "development"), self.commands("--optional typo/", optional=["typo/"]))

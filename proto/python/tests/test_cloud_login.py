"""Workloads log in with their cloud's identity token: by the SDK, and by the CLI and the agent, which use the Rust client."""

import os
import subprocess
from pathlib import Path

import pytest
from drills.stores.fakes import aws_login, azure_login
from drills.stores.fakes.service import Response
from drills.stores.fakes.workloads import APPLICATION, KEYS_PATH, OBJECT_ID, ROLE, SERVICE_ACCOUNT
from testkit import BIN, Cluster

import holdfast

TENANT = azure_login.TENANT
PRESETS = {
    "aws": f"--identity {ROLE} --url URL/",
    "azure": f"--identity {OBJECT_ID.upper()} --tenant {TENANT} --audience {APPLICATION} --jwks-url URL{KEYS_PATH}",
    "gcp": f"--identity {SERVICE_ACCOUNT} --jwks-url URL{KEYS_PATH}",
}
IN_REGION = {"AWS_REGION": aws_login.REGION}
WITH_KEYS = {**IN_REGION, "AWS_ACCESS_KEY_ID": aws_login.KEY_ID, "AWS_SECRET_ACCESS_KEY": aws_login.SECRET_KEYS[aws_login.KEY_ID]}
PLATFORMS = {
    "ec2": ("aws", {}),
    "lambda": ("aws", WITH_KEYS),
    "ecs": (
        "aws",
        {
            **IN_REGION,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL" + aws_login.CONTAINER_PATH,
            "AWS_CONTAINER_AUTHORIZATION_TOKEN": aws_login.CONTAINER_AUTHORIZATION,
        },
    ),
    "eks": ("aws", {**IN_REGION, "AWS_WEB_IDENTITY_TOKEN_FILE": "eks-token", "AWS_ROLE_ARN": aws_login.ROLE}),
    "azure-vm": ("azure", {}),
    "app-service": (
        "azure",
        {"IDENTITY_ENDPOINT": "URL" + azure_login.APP_SERVICE_PATH, "IDENTITY_HEADER": azure_login.IDENTITY_HEADER},
    ),
    "aks": (
        "azure",
        {"AZURE_FEDERATED_TOKEN_FILE": "aks-token", "AZURE_TENANT_ID": TENANT, "AZURE_CLIENT_ID": azure_login.CLIENT_ID},
    ),
    "gce": ("gcp", {}),
}


class Workload:
    """A program without a token. Its issuer has the name of its environment."""

    cli_timeout = "60s"

    def __init__(self, cluster, name, cloud):
        self.cluster, self.name, self.cloud = cluster, name, cloud
        self.audience = APPLICATION if cloud == "azure" else None

    def client(self, **options):
        login = holdfast.CloudLogin(self.name, self.cloud, self.audience)
        return holdfast.Client(
            self.cluster.addresses[0], ca_file=self.cluster.ca_file, environment=self.name, login=login, cache_ttl=0, **options
        )

    def read(self, **options):
        with self.client(**options) as client:
            return client.get("key").reveal()

    def run(self, *arguments):
        variables = {name: value for name, value in os.environ.items() if name != "HOLDFAST_CONFIG"}
        variables.update(
            HOLDFAST_ADDR=self.cluster.addresses[0], HOLDFAST_CA_FILE=str(self.cluster.ca_file), HOLDFAST_TIMEOUT=self.cli_timeout
        )
        return subprocess.run(
            [BIN / "holdfast", *arguments], env=variables, capture_output=True, text=True, input="", timeout=120
        )

    def log_in(self):
        return self.run(
            "login", "--issuer", self.name, "--cloud", self.cloud, *(["--audience", self.audience] if self.audience else [])
        )


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Each test creates an environment, and the shared node has room for only 256."""
    with Cluster(1, home=tmp_path_factory.mktemp("clouds")) as cluster:
        yield cluster


@pytest.fixture
def workload(clouds, cluster, root, policy, configured, cli, monkeypatch):
    def on(platform):
        cloud, variables = PLATFORMS[platform]
        for name, value in variables.items():
            monkeypatch.setenv(name, value.replace("URL", clouds.url))
        Path("eks-token").write_text(aws_login.WEB_IDENTITY)
        Path("aks-token").write_text(azure_login.FEDERATED_TOKEN + "\n")
        root.put("key", "value")
        preset = PRESETS[cloud].replace("URL", clouds.url).split()
        assert (
            "warning" not in cli("issuer", "put", root.environment, "--cloud", cloud, *preset, "--policy", policy("read")).stderr
        )
        return Workload(cluster, root.environment, cloud)

    return on


@pytest.mark.parametrize("platform", PLATFORMS)
def test_a_workload_reads_without_a_stored_secret(workload, clouds, platform):
    app = workload(platform)
    assert app.read() == "value"
    assert (done := app.log_in()).returncode == 0, done.stderr
    used_instance = any(request.path.startswith(("/latest/", "/metadata/")) for request in clouds.requests)
    assert used_instance == (platform in ("ec2", "azure-vm"))


def test_the_agent_logs_in(workload):
    app = workload("azure-vm")
    auth = f'[auth]\nmethod = "azure"\nissuer = "{app.name}"\ntoken_sink = "token"\n'
    Path("agent.toml").write_text(auth)
    assert "needs audience" in app.run("agent", "-c", "agent.toml", "--once").stderr
    Path("agent.toml").write_text(f'{auth}audience = "{APPLICATION}"\n')
    assert (done := app.run("agent", "-c", "agent.toml", "--once")).returncode == 0, done.stderr
    assert app.run("get", "key", "-o", "raw", "--token-file", "token").stdout == "value"


def test_each_login_fetches_a_new_token(workload, connect, clouds, root):
    client = connect(login=holdfast.CloudLogin(workload("gce").name, "gcp"), cache_ttl=0)
    root.request("DELETE", f"/tokens/{client.request('GET', '/tokens/self')['accessor']}")
    assert client.get("key").reveal() == "value"
    assert len(clouds.requests) == 2


@pytest.mark.parametrize(
    ("platform", "same", "others"),
    [
        (
            "lambda",
            {"sub": ROLE.replace("shop/", "")},
            [
                {"sub": ROLE.replace(aws_login.ACCOUNT, aws_login.OTHER_ACCOUNT)},
                {"sub": ROLE + "/admin"},
                {"sub": ROLE.replace("web", "cobweb")},
            ],
        ),
        (
            "azure-vm",
            {"iss": f"https://login.microsoftonline.com/{TENANT}/v2.0"},
            [{"oid": APPLICATION}, {"tid": APPLICATION}, {"iss": f"https://sts.windows.net/{APPLICATION}/"}],
        ),
        ("gce", {}, [{"sub": "1"}, {"aud": "another-service"}]),
    ],
)
def test_only_the_bound_identity_logs_in(workload, clouds, platform, same, others):
    app = workload(platform)
    for claims in (same, *others):
        clouds.claims = claims
        assert app.log_in().returncode == (0 if claims is same else 5), claims


@pytest.mark.parametrize(
    ("platform", "refusal", "advice"),
    [
        ("lambda", aws_login.sts_error("OutboundWebIdentityFederationDisabledException", "").response, "aws iam enable-outbound"),
        ("azure-vm", azure_login.error("invalid_request", "Identity not found"), "Identity not found"),
        ("gce", Response(404), "a service account"),
    ],
)
def test_a_refusal_by_the_cloud_is_told_from_its_outage(workload, clouds, platform, refusal, advice):
    app = workload(platform)
    app.cli_timeout = "1s"
    outage = aws_login.sts_error("ServiceUnavailable", "", 503).response
    for answer, error, code, text in (
        (refusal, holdfast.AccessDeniedError, 5, advice),
        (outage, holdfast.BackendUnavailableError, 7, "identity token"),
    ):
        clouds.answer = answer
        with pytest.raises(error, match=text):
            app.read(timeout=0.1)
        done = app.log_in()
        assert done.returncode == code and text in done.stderr and "store" not in done.stderr, done.stderr


@pytest.mark.parametrize(("platform", "status"), [("lambda", 429), ("gce", 503)])
def test_the_sdk_retries_an_overloaded_cloud(workload, clouds, platform, status):
    async def recover(_seconds):
        clouds.answer, runtime.sleep = None, sleep

    with workload(platform).client() as client:
        clouds.answer = aws_login.sts_error("Busy", "", status).response
        runtime = client._api.transport.runtime
        sleep, runtime.sleep = runtime.sleep, recover
        assert client.get("key").reveal() == "value"
    assert len(clouds.requests) == 2


def test_a_misspelt_profile_does_not_fall_back_to_the_instance(workload, clouds, monkeypatch):
    app = workload("ec2")
    monkeypatch.setenv("AWS_PROFILE", "prodution")
    with pytest.raises(holdfast.SecretsManagementError, match="prodution"):
        app.read()
    assert "prodution" in app.log_in().stderr
    assert not clouds.requests


def test_a_metadata_service_is_not_asked_through_a_proxy(workload, clouds, monkeypatch):
    app = workload("gce")
    monkeypatch.setenv("http_proxy", clouds.url)
    assert app.read() == "value" and app.log_in().returncode == 0
    # A request to a proxy has a whole URL there.
    assert all(request.path.startswith("/") for request in clouds.requests)


@pytest.mark.parametrize(("platform", "status"), [("ec2", 503), ("azure-vm", 429)])
def test_the_cli_retries_an_overloaded_cloud(workload, clouds, monkeypatch, platform, status):
    app, answers, handle = workload(platform), [Response(status)], clouds.handle
    monkeypatch.setattr(clouds, "handle", lambda *request: answers.pop() if answers else handle(*request))
    assert (done := app.log_in()).returncode == 0 and not answers, done.stderr


def test_a_preset_needs_exact_ids(configured, cli, clouds):
    for flags, cause in {
        "gcp": "--identity",
        "gcp --identity=": "numeric id",
        "gcp --identity web@shop.iam.gserviceaccount.com": "numeric id",
        "gcp --identity 1 --any-subject": "--any-subject",
        "gcp --identity 1 --bound-claim sub=2": "binds the claim sub",
        f"gcp --identity 1 --tenant {TENANT}": "no effect",
        f"aws --identity {ROLE}": "needs --url",
        f"aws --url {clouds.url} --identity web": "not the ARN",
        f"aws --url {clouds.url} --identity {ROLE}/*": "wildcard",
        f"azure --identity {OBJECT_ID} --tenant {TENANT}": "needs --audience",
        f"azure --identity {OBJECT_ID} --tenant common --audience a": "needs --tenant",
        f"azure --identity my-vm --tenant {TENANT} --audience a": "object id",
    }.items():
        done = cli("issuer", "put", "refused", "--policy", "root", "--cloud", *flags.split(), check=False)
        assert done.returncode == 2 and cause in done.stderr, done.stderr

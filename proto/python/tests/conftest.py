import asyncio
import contextlib
import dataclasses
import inspect
import os
import subprocess
import threading
import uuid

import pytest
from drills.stores.fakes.server import Server
from drills.stores.fakes.workloads import Workloads
from testkit import BIN, REPOSITORY, Cluster

import holdfast
from issuer import Issuer
from servers import Relay


@pytest.fixture(autouse=True)
def isolated(tmp_path, monkeypatch):
    """No test sees the configuration of whoever runs it, or starts a local server by accident."""
    for name in list(os.environ):
        if name.startswith(("HOLDFAST_", "FEDZK_")) and name != "HOLDFAST_BIN":
            monkeypatch.delenv(name)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("HOLDFAST_LOCAL", "off")
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="session")
def pki(tmp_path_factory):
    """An authority, and a client certificate that it has signed."""
    folder = tmp_path_factory.mktemp("pki")
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    leaf = "-addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth -addext subjectAltName=DNS:app.example.org"
    for command in (
        f"{new} -subj /CN=clients -keyout ca.key -out ca.pem",
        f"{new} -subj /CN=app -keyout app.key -out app.pem -CA ca.pem -CAkey ca.key {leaf}",
    ):
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture(scope="session")
def issuer(tmp_path_factory):
    return Issuer(tmp_path_factory.mktemp("issuer"))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, pki):
    """One for each file: every test adds an environment, which slows the node down, and the limit is 256."""
    folder = tmp_path_factory.mktemp("cluster")
    settings = [f"tls.client_ca={pki}/ca.pem", f"backup.to={folder}/backups"]
    with Cluster(1, *settings, home=folder) as cluster:
        yield cluster


@pytest.fixture
def root(cluster):
    """A client with all permissions and no cache, in a new environment."""
    name = f"e{uuid.uuid4().hex[:10]}"
    with holdfast.Client(profile=cluster.profile, environment=name, cache_ttl=0) as client:
        client.request("POST", "/environments", json={"name": name})
        yield client


@pytest.fixture
def configured(cluster, root, monkeypatch):
    """Makes `Client()` without arguments use root's environment."""
    monkeypatch.setenv("HOLDFAST_CONFIG", str(cluster.profile))
    monkeypatch.setenv("HOLDFAST_ENV", root.environment)


@pytest.fixture
def policy(root):
    def create(*capabilities, path="*"):
        name = f"p{uuid.uuid4().hex[:10]}"
        rule = {"environment": root.environment, "path": path, "capabilities": capabilities}
        root.request("PUT", f"/policies/{name}", json={"rules": [rule]})
        return name

    return create


@pytest.fixture
def token(root, policy):
    def create(*capabilities, path="*"):
        return root.request("POST", "/tokens", json={"principal": "app", "policies": [policy(*capabilities, path=path)]})["token"]

    return create


@pytest.fixture
def cli():
    """Runs the command line with the settings that `Client()` would find."""

    def run(*arguments, check=True, text=True):
        variables = {name: value for name, value in os.environ.items() if name.startswith(("HOLDFAST_", "XDG_", "PATH", "LLVM_"))}
        variables["HOLDFAST_TIMEOUT"] = "60s"
        done = subprocess.run([BIN / "holdfast", *arguments], env=variables, capture_output=True, text=text, input="")
        assert not (check and done.returncode), done.stderr
        return done

    return run


@pytest.fixture(scope="session")
def cloud_server():
    with Server(Workloads()) as server:
        yield server
    assert not server.crashes


@pytest.fixture
def clouds(cloud_server, monkeypatch, tmp_path):
    """The fake clouds. Every address that a credential chain could fall back to is theirs."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "AZURE_", "BOTO_", "GCE_", "GOOGLE_", "IDENTITY_", "VAULT_")) or name.lower().endswith(
            "_proxy"
        ):
            monkeypatch.delenv(name)
    for name in (
        "AWS_ENDPOINT_URL",
        "AWS_EC2_METADATA_SERVICE_ENDPOINT",
        "AZURE_AUTHORITY_HOST",
        "AZURE_POD_IDENTITY_AUTHORITY_HOST",
    ):
        monkeypatch.setenv(name, cloud_server.url)
    monkeypatch.setenv("GCE_METADATA_HOST", cloud_server.url.removeprefix("http://"))
    monkeypatch.setenv("HOME", str(tmp_path))
    # Loading the system's CAs would take most of each login's time.
    monkeypatch.setenv("SSL_CERT_FILE", str(REPOSITORY / "cluster-tests/testkit/trust-store.crt"))
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    monkeypatch.setenv("BOTO_CONFIG", os.devnull)
    cloud_server.service.reset()
    return cloud_server.service


@pytest.fixture
def relay(cluster):
    with contextlib.closing(Relay(cluster.addresses[0])) as relay:
        yield relay


class OnLoop:
    """Calls an AsyncClient on an event loop in another thread, so that one test serves both clients."""

    def __init__(self, target, loop):
        self._target, self._loop = target, loop

    def __getattr__(self, name):
        member = getattr(self._target, name)
        if type(member).__module__.startswith("holdfast._api."):
            return OnLoop(member, self._loop)
        if name == "run" and not inspect.iscoroutinefunction(member):
            return lambda *args, **kwargs: self._job(member(*args, **kwargs))
        if name == "watch":
            return lambda *args, **kwargs: self._iterate(member(*args, **kwargs))
        if inspect.iscoroutinefunction(member):
            return lambda *args, **kwargs: self._run(member(*args, **kwargs))
        return member

    def _run(self, awaitable):
        async def wait():
            return await awaitable

        return asyncio.run_coroutine_threadsafe(wait(), self._loop).result(60)

    @contextlib.contextmanager
    def _job(self, context):
        job = self._run(context.__aenter__())
        with contextlib.ExitStack() as stack:
            stack.push(lambda *error: self._run(context.__aexit__(*error)))
            yield dataclasses.replace(job, client=OnLoop(job.client, self._loop))

    def _iterate(self, items):
        try:
            while item := self._run(anext(items, None)):
                yield item
        finally:
            self._run(items.aclose())


@pytest.fixture(scope="session")
def loop():
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    yield loop
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


@pytest.fixture(params=["sync", "async"])
def connect(request, cluster, root, loop):
    """Creates clients in root's environment. A test that uses it runs once with each kind of client."""
    with contextlib.ExitStack() as stack:

        def create(*args, **options):
            options = {"profile": cluster.profile, "environment": root.environment, **options}
            is_sync = request.param == "sync"
            client = holdfast.Client(*args, **options) if is_sync else OnLoop(holdfast.AsyncClient(*args, **options), loop)
            stack.callback(client.close)
            return client

        yield create


@pytest.fixture
def reads(root):
    """How often the cluster has been asked for a secret."""
    return lambda path: len(root.audit.query(path, operation="secret.read"))


@pytest.fixture
def server_environments(monkeypatch):
    """The variables of each local server that the test starts. The server hides them in /proc from all users but root."""
    environments, run = [], subprocess.run

    def record(command, **options):
        if "server" in command:
            environments.append(dict(options.get("env") or os.environ))
        return run(command, **options)

    monkeypatch.setattr(subprocess, "run", record)
    return environments

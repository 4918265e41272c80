"""pytest fixtures that run tests against a real, temporary `holdfastd`. pytest loads them when the SDK is installed.

def test_connects(holdfast_client):
    holdfast_client.put("db/password", "hunter2")
    assert my_app.connect()  # its own holdfast.Client() finds the same secrets
"""

import contextlib
import os
import shutil
import uuid
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING

import pytest

from ._client import Client, _BaseClient, discovered_clients
from ._errors import SecretsManagementError
from ._settings import Settings, discover

# pyright: reportPrivateUsage=false

if TYPE_CHECKING:
    from .local import LocalServer


@pytest.fixture(scope="session")
def holdfast_server(tmp_path_factory: pytest.TempPathFactory) -> "Iterator[LocalServer]":
    """A one-node server for the whole test session."""
    from .local import LocalServer

    server = LocalServer(tmp_path_factory.mktemp("holdfast"))
    try:
        yield server.start()
    finally:
        server.stop()


@pytest.fixture
def holdfast_client(holdfast_server: "LocalServer", monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    """A client with all permissions in a new, empty environment. The HOLDFAST_* variables point other clients there too."""
    environment = f"test-{uuid.uuid4().hex[:12]}"
    for name in [name for name in os.environ if name.startswith("HOLDFAST_") and name != "HOLDFAST_BIN"]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOLDFAST_CONFIG", str(holdfast_server.profile))
    monkeypatch.setenv("HOLDFAST_ENV", environment)
    try:
        _create_environment(holdfast_server, environment)
    except SecretsManagementError as error:
        if error.reason != "limit":
            raise
        # A cluster has a limited number of environments and deletes only empty ones, so start over with a new server.
        holdfast_server.stop()
        shutil.rmtree(holdfast_server.directory)
        _create_environment(holdfast_server.start(), environment)
    with Client(profile=holdfast_server.profile, environment=environment) as client, contextlib.ExitStack() as stack:
        for other, (given, options) in list(discovered_clients.items()):
            # Credentials for another cluster would not work here.
            is_foreign = given != Settings([]) and other._settings.addresses != client._settings.addresses
            if not is_foreign and not other._api.transport.is_closed:
                stack.enter_context(_redirected(other, discover(given, None), options))
        yield client


@contextlib.contextmanager
def _redirected(client: _BaseClient, settings: Settings, options: tuple[float, float, float, bool]) -> Generator[None]:
    """A module-level client has read the variables before this test set them."""
    import asyncio

    original = client._settings, client._api
    client._open(settings, *options)
    try:
        yield
    finally:
        # asyncio.run would unset the event loop of the user's tests.
        with contextlib.closing(asyncio.new_event_loop()) as loop:
            loop.run_until_complete(client._close())
        client._settings, client._api = original


def _create_environment(server: "LocalServer", name: str) -> None:
    with Client(profile=server.profile) as client:
        client.request("POST", "/environments", json={"name": name})

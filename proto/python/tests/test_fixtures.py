"""The SDK's pytest fixtures, with clients that outlive a test."""

import asyncio

import pytest

import holdfast
from holdfast.testing import holdfast_client  # noqa: F401


@pytest.fixture(scope="module")
def holdfast_server(cluster):
    return cluster


@pytest.fixture(scope="module")
def application(cluster):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOLDFAST_CONFIG", str(cluster.profile))
        clients = holdfast.Client(), holdfast.AsyncClient(), holdfast.Client(environment="staging")
    with clients[0], clients[2]:
        yield clients
    asyncio.run(clients[1].close())


@pytest.mark.parametrize("value", ["first", "second"])
def test_module_level_clients_follow_each_test_unless_they_name_an_environment(application, request, value):
    client, async_client, explicit = application
    request.getfixturevalue("holdfast_client").put("key", value)
    assert client.get("key").reveal() == asyncio.run(async_client.get("key")).reveal() == value
    assert explicit.environment == "staging"

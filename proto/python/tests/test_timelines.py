"""The SDK, the command line and the agent, between two running timelines that do not know of each other."""

import contextlib
import json
import shutil
import subprocess

import pytest
from testkit import BIN, Cluster, free_ports

import holdfast
from servers import Relay, eventually

ENVIRONMENT = "development"


def put(cluster, path, value):
    return json.loads(cluster.run("put", path, "-", "-e", ENVIRONMENT, "-o", "json", stdin=value))["index"]


@pytest.fixture(scope="module")
def timelines(tmp_path_factory):
    """The old one has written records whose numbers the new one uses again."""
    with Cluster(1, home=tmp_path_factory.mktemp("old")) as old:
        old.stop()
        new = Cluster(1, home=shutil.copytree(old.home, tmp_path_factory.mktemp("new"), dirs_exist_ok=True))
        for kind, port in zip(("client", "peer"), free_ports(2), strict=True):
            for file in (new.config(1), new.profile):
                file.write_text(file.read_text().replace(old.address(1, kind), f"127.0.0.1:{port}"))
        new.run("recover", "--config", new.config(1), "--i-accept-loss", program="holdfastd")
        old.start()
        with new, holdfast.Client(profile=old.profile, environment=ENVIRONMENT) as client:
            reused = max(put(new, "side", "new"), put(new, "only-new", "1"))
            for _ in range(reused):
                client.put("side", "old")
            yield old, new


@pytest.fixture
def to_old(timelines):
    with contextlib.closing(Relay(timelines[0].addresses[0])) as relay:
        yield relay


@pytest.fixture
def to_new(timelines):
    """Cut at first."""
    with contextlib.closing(Relay(timelines[1].addresses[0])) as relay:
        relay.cut()
        yield relay


def test_the_sdk_leaves_the_old_timeline_for_good(timelines, to_old, to_new, connect):
    old, new = timelines
    client = connect([to_old.address, to_new.address], profile=old.profile, environment=ENVIRONMENT, push=False)
    with contextlib.closing(client.watch(after=put(old, "only-old", "1") - 1)) as changes:
        assert next(changes).path == "only-old"
        assert client.get("side").reveal() == "old"

        to_new.is_down = False
        to_old.cut()
        client.list()
        assert client.get("side").reveal() == "new", "the cache was emptied"
        assert [next(changes).path, next(changes).path] == ["side", "only-new"]

    to_old.is_down = False
    client._api.transport.nodes.preferred = 0
    client.put("written", "1")
    assert "written" in new.run("list", "-e", ENVIRONMENT)
    assert "written" not in old.run("list", "-e", ENVIRONMENT)


def test_commands_remember_only_live_timelines_of_the_same_cluster(timelines, cluster, cli, tmp_path):
    old, new = timelines
    old.run("snapshot", "save", "--to", tmp_path / "backups")
    copy = Cluster(1, home=tmp_path, first=11, flags=["--around", str(old.config(1).parent)])
    files = ["--config", copy.config(11), "--kit", copy.kit, "--token-file", copy.kit / "root-token"]
    copy.run("restore", "--test-copy", "--from", tmp_path / "backups", *files, program="holdfastd")
    # As with a company's CA, the certificates do not tell the clusters apart.
    (tmp_path / "all.pem").write_text("".join(one.ca_file.read_text() for one in (old, copy, cluster)))

    def run(*sides, command=("get", "side", "-o", "raw")):
        addresses = ",".join(side.addresses[0] for side in sides)
        return cli(
            "--profile-file", sides[0].profile, "--ca-file=all.pem", "--addr", addresses, "-e", ENVIRONMENT, *command
        ).stdout

    with copy:
        assert [run(copy), run(old), run(new), run(copy)] == ["old", "old", "new", "old"]
    run(cluster, command=["list"])
    assert run(old, new) == "new"
    shutil.rmtree(tmp_path / "state/holdfast/timelines")
    assert run(old) == "old"


def test_the_agent_and_followed_streams_move_to_the_new_timeline(timelines, to_old, to_new, tmp_path):
    old, _ = timelines
    (tmp_path / "agent.toml").write_text('[[template]]\nsecret = "side"\ndestination = "rendered"\n')
    connection = ["--profile-file", old.profile, "--addr", f"{to_old.address},{to_new.address}", "--timeout=60s"]
    last = put(old, "only-old", "1")

    def wait_for(**texts):
        for name, text in texts.items():
            eventually(lambda file=tmp_path / name, text=text: file.exists() and text in file.read_text())

    with contextlib.ExitStack() as stack:
        for command in [
            f"agent --config agent.toml -e {ENVIRONMENT}",
            f"watch --after-seq {last - 1} -e {ENVIRONMENT}",
            f"audit tail --follow --from-seq {last}",
        ]:
            output = stack.enter_context((tmp_path / command.split()[0]).open("w"))
            stack.callback(
                stack.enter_context(subprocess.Popen([BIN / "holdfast", *connection, *command.split()], stdout=output)).kill
            )
        wait_for(rendered="old", watch="only-old", audit="only-old")
        to_old.cut()
        to_new.is_down = False
        wait_for(rendered="new", watch="only-new", audit="only-new")

    to_old.is_down = False
    subprocess.run([BIN / "holdfast", *connection, "agent", "--config=agent.toml", "--once", "-e", ENVIRONMENT], check=True)
    assert (tmp_path / "rendered").read_text() == "new"

"""Every command of the runner builds a part of one and the same build."""

import json
import os
import subprocess

import pytest
from testrunner import build, rust_sources
from testrunner.environment import ROOT


def units(*arguments):
    """What cargo would compile. `--unit-graph` is unstable, but only prints; `cargo tree` merges some units that differ."""
    command = ["cargo", *arguments, "--unit-graph", "-Zunstable-options"]
    graph = json.loads(subprocess.check_output(command, cwd=ROOT, env=os.environ | {"RUSTC_BOOTSTRAP": "1"}))
    return {(unit["pkg_id"], unit["target"]["name"], unit["mode"], *unit["features"]) for unit in graph["units"]}


@pytest.fixture(scope="module")
def workspace():
    return units("build", "--workspace", "--bins", "--tests")


# Between them, these compile every library.
@pytest.mark.parametrize("name", ["node", "ops-cli::bin/holdfast", "cluster-tests::it", "node-domain-tests::it"])
def test_one_test_program_is_built_alone_with_the_features_of_the_workspace(workspace, name):
    [target] = [target for target in rust_sources.targets() if target.id == name]
    [arguments] = build.cargo_selections([target])
    alone = units("test", *arguments)
    assert alone - workspace == set(), "add the missing features to ops/testrunner/features/Cargo.toml"
    assert [unit[1] for unit in alone if unit[2] == "test"] == [target.name]


def test_selecting_only_its_package_would_compile_dependencies_again(workspace):
    assert units("test", "--package=node-core", "--lib") - workspace

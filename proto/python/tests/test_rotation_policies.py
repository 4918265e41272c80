"""Each rotation policy of the Beast and FEDzk interfaces does what its name says."""

import socket
from dataclasses import replace
from datetime import timedelta

import pytest
from fedzk.config.secrets_manager import FEDzkSecretsManager

from holdfast.compat import beast
from holdfast.compat.beast import RotationPolicy, RotationStrategy
from servers import eventually

HOUR = timedelta(hours=1)


def schedule_of(client, path):
    schedules = client.request("GET", f"/environments/{client.environment}/schedules")["schedules"]
    return next(one for one in schedules if one["path"] == path)


def test_a_schedule_names_the_user_whose_keys_a_connection_issues(root):
    root.put("aws/rotator", {"access_key_id": "AKIDTEST", "secret_access_key": "not-a-secret"})
    iam = {"kind": "aws-iam", "address": "https://127.0.0.1:9", "admin": "aws/rotator", "unchecked": True}
    root.request("PUT", f"/environments/{root.environment}/connections/iam", json=iam)
    root.rotation.schedule("aws/app", every="never", connection="iam", user="app")
    assert schedule_of(root, "aws/app")["user"] == "app"


def test_on_access_rotates_after_every_read_and_only_then(root):
    secrets, values = FEDzkSecretsManager(root), set()
    secrets.store_secret("key", "first")
    secrets.set_rotation_policy("key", "ON_ACCESS")
    for version in 1, 2:
        assert root.info("key").newest_version == version
        values.add(secrets.retrieve_secret("key"))
        eventually(lambda version=version: root.info("key").newest_version > version)
    assert len(values) == 2


def test_a_default_grace_period_does_not_outlast_the_interval(root):
    for name in "fedzk", "beast":
        root.put(name, "first")
    FEDzkSecretsManager(root).set_rotation_policy("fedzk", "HOURLY")
    beast.RotationManager(root).schedule_rotation("beast", RotationPolicy(HOUR / 6))
    for name in "fedzk", "beast":
        status = root.rotation.rotate(name)
        assert status.grace_ends_at <= root.rotation.status(name)[0].due_at + timedelta(seconds=1)


def test_a_policy_takes_its_members_in_either_order():
    immediate = RotationStrategy.IMMEDIATE
    policy = RotationPolicy(HOUR, None, max_retries=3, notification_threshold=HOUR, rotation_strategy=immediate)
    assert RotationPolicy(HOUR, None, 3, HOUR, immediate) == policy == replace(policy)
    assert RotationPolicy(HOUR, None, immediate, max_retries=3, notification_threshold=HOUR) == policy
    for arguments in (immediate, 3), (3, HOUR, immediate, "db"):
        with pytest.raises(TypeError, match="too many"):
            RotationPolicy(HOUR, None, *arguments)
    with pytest.raises(TypeError, match="multiple values for max_retries"):
        RotationPolicy(HOUR, None, 3, max_retries=4)


def test_blue_green_uses_two_users_and_later_policies_keep_the_target(root):
    rotations, base = beast.RotationManager(root), f"/environments/{root.environment}"
    policy = RotationPolicy(24 * HOUR, HOUR, RotationStrategy.BLUE_GREEN)
    for path in "db/login", "db/other":
        root.put(path, {"username": path[3:], "password": "first"})
    with pytest.raises(beast.SecretsManagementError, match="needs a database or webhook"):
        rotations.schedule_rotation("db/login", policy)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"https://127.0.0.1:{unused.getsockname()[1]}"
        root.request("PUT", f"{base}/connections/hook", json={"kind": "webhook", "address": address, "unchecked": True})
        rotations.schedule_rotation("db/login", policy := replace(policy, connection="hook"))
        assert beast.SecretsManager(root).get_secret("db/login").rotation_policy == policy
        root.rotation.schedule("db/", every="monthly", connection="hook", strategy="two-users")
        for path, name in ("db/login", "ON_ACCESS"), ("db/login", "NEVER"), ("db/other", "WEEKLY"):
            FEDzkSecretsManager(root).set_rotation_policy(path, name)
            assert [schedule_of(root, path)[member] for member in ("connection", "strategy")] == ["hook", "two-users"]
        for path in "db/", "db/login", "db/other":
            root.rotation.unschedule(path)

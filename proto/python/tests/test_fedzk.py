import json
import logging
import os
import subprocess
import sys
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from fedzk.config.secrets_manager import SecretRotationPolicy, get_secrets_manager, store_secret

import holdfast
from servers import eventually


@pytest.fixture(autouse=True)
def new_manager(configured):
    yield
    if get_secrets_manager.cache_info().currsize:
        get_secrets_manager().client.close()
    get_secrets_manager.cache_clear()


def test_secrets_are_stored_listed_and_deleted():
    secrets = get_secrets_manager()
    assert store_secret("token", "abc", "A token") and secrets.store_secret("db", {"host": "h", "port": 5432}, "Database")
    assert (secrets.retrieve_secret("token"), secrets.retrieve_secret("db")["port"]) == ("abc", 5432)
    metadata = secrets.list_secrets()["db"]
    metadata.description = "Orders"
    secrets.update_secret_metadata("db", metadata)
    secrets.update_secret_metadata("token", {"tags": {"team": "pay"}})
    listed = {name: (one.description, one.tags) for name, one in secrets.list_secrets().items()}
    assert listed == {"db": ("Orders", {}), "token": ("A token", {"team": "pay"})}
    assert [secrets.delete_secret(name) for name in ("token", "token", "never")] == [True, False, False]
    assert secrets.get_status() == {"provider": "holdfast", "total_secrets": 1, "rotation_active": False}


def test_rotation_policies_are_enums_or_strings(root):
    secrets = get_secrets_manager()
    secrets.store_secret("key", "first", "")
    for policy, hours in ((SecretRotationPolicy.HOURLY, 1), ("DAILY", 24), ("weekly", 168), (SecretRotationPolicy.MONTHLY, 730)):
        secrets.set_rotation_policy("key", policy)
        due_in = root.rotation.status("key")[0].due_at - root.info("key").created_at
        assert due_in / timedelta(hours=1) == pytest.approx(hours, rel=0.15)
    assert secrets.get_status()["rotation_active"]
    secrets.set_rotation_policy("key", SecretRotationPolicy.NEVER)
    assert not secrets.get_status()["rotation_active"]
    secrets.set_rotation_policy("key", SecretRotationPolicy.ON_ACCESS)
    assert secrets.retrieve_secret("key") == "first"
    eventually(lambda: secrets.audit_log.get_audit_events(secret_name="key", operation="rotate"))
    assert secrets.retrieve_secret("key") != "first"
    with pytest.raises(ValueError, match="DAILY"):
        secrets.set_rotation_policy("key", "yearly")
    with pytest.raises(holdfast.SecretNotFoundError):
        secrets.set_rotation_policy("typo", "DAILY")


def test_accesses_are_counted_and_written_to_the_log_file():
    secrets = get_secrets_manager()
    with pytest.raises(holdfast.SecretNotFoundError):
        secrets.retrieve_secret("key")
    secrets.store_secret("key", "canary", "")
    secrets.retrieve_secret("key")
    secrets.retrieve_secret("key")
    assert secrets.get_audit_stats("key") == {"total_accesses": 4, "successful_accesses": 3, "failed_accesses": 1}
    events = secrets.audit_log.get_audit_events(
        secret_name="key", operation="read", start_time=datetime.now() - timedelta(days=7)
    )
    assert [(event.user, event.success) for event in events] == [("root", False), ("root", True), ("root", True)]
    text = Path("logs/secrets_audit.log").read_text()
    lines = [json.loads(line) for line in text.splitlines()]
    assert [line["operation"] for line in lines] == ["read", "write", "read", "read"]
    assert list(lines[0]) == ["secret_name", "operation", "timestamp", "user", "success", "error_message"]
    assert text.count('"success": false') == 1 and "canary" not in text


def test_backups_have_names():
    secrets = get_secrets_manager()
    for value in ("older", "saved"):
        secrets.store_secret("key", value, "")
        assert Path(secrets.create_backup("weekly")).is_file()
    secrets.delete_secret("key")
    unnamed = Path(secrets.create_backup())
    *_, older, weekly, last = secrets.list_backups()
    assert (weekly["name"], last["name"], last["size_mb"]) == ("weekly", unnamed.name, unnamed.stat().st_size / 2**20)
    assert weekly["secret_count"] > 0 and weekly["created_at"] <= last["created_at"]
    # The count covers the whole cluster, which other tests share. The name of the older backup is stored as one more secret.
    assert weekly["secret_count"] == older["secret_count"] + 1
    assert secrets.restore_backup("weekly", dry_run=True) == {"restored_secrets": 1, "errors": []}
    assert secrets.list_secrets() == {}
    assert secrets.restore_backup("weekly") == {"restored_secrets": 1, "errors": []}
    assert secrets.retrieve_secret("key") == "saved"
    assert secrets.restore_backup("typo")["errors"]
    assert secrets.backup_manager.cleanup_old_backups(keep_days=30) == 0
    count = len(secrets.list_backups())
    assert secrets.backup_manager.cleanup_old_backups(keep_days=0) == count - 1
    assert [backup["name"] for backup in secrets.list_backups()] == [unnamed.name]


@pytest.mark.parametrize("provider", ["hashicorp_vault", "aws_secrets_manager", "azure_key_vault", "typo", "local"])
def test_a_provider_that_would_not_be_used_is_refused(provider, monkeypatch):
    monkeypatch.setenv("FEDZK_SECRETS_PROVIDER", provider)
    with pytest.raises(holdfast.SecretsManagementError, match="FEDZK_SECRETS_PROVIDER"):
        get_secrets_manager()


def test_the_log_level_applies_and_a_master_key_is_reported_as_unused(monkeypatch, caplog):
    caplog.set_level(logging.ERROR, "holdfast")
    monkeypatch.setenv("FEDZK_LOG_LEVEL", "debug")
    monkeypatch.setenv("FEDZK_ENCRYPTION_MASTER_KEY", "key")
    with pytest.warns(UserWarning, match="has no effect"):
        get_secrets_manager()
    assert logging.getLogger("holdfast").level == logging.DEBUG


def test_the_debug_level_prints_requests_without_values():
    code = "from fedzk.config.secrets_manager import store_secret; store_secret('key', 'canary')"
    variables = {**os.environ, "FEDZK_LOG_LEVEL": "DEBUG", "PYTHONPATH": os.pathsep.join(sys.path)}
    printed = subprocess.run([sys.executable, "-c", code], env=variables, capture_output=True, text=True, check=True).stderr
    assert "DEBUG:holdfast:PUT" in printed and "canary" not in printed


def test_backup_names_are_those_of_the_server_and_give_no_variable(root, cli):
    secrets = get_secrets_manager()
    secrets.store_secret("key", "value")
    root.backups.set_name("year-end", theirs := root.backups.create())
    secrets.store_secret("key", "newer")
    file = Path(secrets.create_backup("before upgrade")).name
    assert root.backups.named()["before_upgrade"].file == file
    assert "BACKUP" not in cli("run", "--all", "--", "env").stdout
    assert secrets.restore_backup("year-end") == {"restored_secrets": 1, "errors": []}
    with pytest.raises(holdfast.SecretsManagementError, match="cannot be named year-end, so it will expire"):
        secrets.create_backup("year-end")
    secrets.backup_manager.cleanup_old_backups(keep_days=0)
    assert (root.backups.named()["year-end"].file, root.backups.named().get("before_upgrade")) == (theirs.file, None)
    root.backups.remove_name("year-end")

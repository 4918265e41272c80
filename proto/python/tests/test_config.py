import os

import pytest
from pydantic import AliasChoices, AliasPath, BaseModel, Field, Json, SecretStr
from pydantic_settings import BaseSettings, SettingsConfigDict

import holdfast
from holdfast import config
from holdfast.pydantic import HoldfastSettingsSource


@pytest.fixture(autouse=True)
def stored(configured, root, monkeypatch):
    monkeypatch.setattr(os, "environ", dict(os.environ))
    root.put("mahavishnu/api-key", "key")
    root.put("mahavishnu/db/password", "hunter2")
    root.put("mahavishnu/smtp", {"user": "mail", "port": 587})
    root.put("shared/login", {"user": "shared"})


def test_variables_come_from_the_folder_unless_the_environment_sets_them(root, reads):
    os.environ["MAHAVISHNU_SECRETS__API_KEY"] = "override"
    os.environ["MAHAVISHNU_SECRETS__SMTP__USER"] = f"holdfast://{root.environment}/shared/login#user"
    names = config.export("mahavishnu")
    assert {name.removeprefix("MAHAVISHNU_SECRETS__"): os.environ[name] for name in names} == {
        "API_KEY": "override",
        "DB__PASSWORD": "hunter2",
        "SMTP__PORT": "587",
        "SMTP__USER": "shared",
    }
    assert reads("mahavishnu/api-key") == 0
    assert "hunter2" not in repr(config.load("mahavishnu"))


def test_the_whole_environment_is_loaded_only_on_request():
    for folder in "", "/":
        with pytest.raises(holdfast.SecretsManagementError, match="all_secrets=True"):
            config.export("mahavishnu", folder=folder, optional=True)
    assert config.load("mahavishnu", all_secrets=True)["SHARED__LOGIN__USER"].reveal() == "shared"


def test_a_broken_reference_names_its_variable():
    os.environ["MAHAVISHNU_SECRETS__TOKEN"] = "holdfast:///typo"
    with pytest.raises(holdfast.SecretNotFoundError, match=r"MAHAVISHNU_SECRETS__TOKEN: \S") as refused:
        config.load("mahavishnu")
    assert (refused.value.code, refused.value.fields) == ("missing", {"kind": "secret", "name": "typo"})


def test_two_secrets_with_one_variable_name_are_refused(root):
    root.put("mahavishnu/api_key", "other")
    with pytest.raises(holdfast.SecretsManagementError, match="both give MAHAVISHNU_SECRETS__API_KEY"):
        config.load("mahavishnu")


class Base(BaseSettings):
    model_config = SettingsConfigDict(env_prefix="MAHAVISHNU_", env_nested_delimiter="__")

    @classmethod
    def settings_customise_sources(cls, settings_cls, init_settings, env_settings, dotenv_settings, file_secret_settings):
        return init_settings, HoldfastSettingsSource(settings_cls, "mahavishnu"), env_settings


def test_pydantic_settings_fill_a_nested_secrets_model():
    class Smtp(BaseModel):
        user: str
        port: int

    class Secrets(BaseModel):
        api_key: SecretStr
        db: dict[str, str]
        smtp: Smtp | None = None

    class Settings(Base):
        secrets: Secrets

    os.environ["MAHAVISHNU_SECRETS__API_KEY"] = "holdfast:///shared/login#user"
    secrets = Settings().secrets
    assert secrets.api_key.get_secret_value() == "shared"
    assert (secrets.db, secrets.smtp) == ({"password": "hunter2"}, Smtp(user="mail", port=587))


def test_pydantic_settings_read_only_the_secrets_that_have_a_field(reads):
    class Settings(Base):
        db_password: str
        smtp_port: int

    assert Settings().model_dump() == {"db_password": "hunter2", "smtp_port": 587}
    assert reads("mahavishnu/api-key") == 0


def test_pydantic_settings_honour_aliases_json_and_null(root):
    class Limits(BaseModel):
        most: int = Field(alias="max-size")

    class Settings(Base):
        dsn: str = Field("default", alias="DATABASE_URL")
        login: str = Field("default", validation_alias=AliasChoices("ABSENT", "TOKEN", "API_KEY"))
        first_host: str = Field(validation_alias=AliasPath("replicas", 0))
        hosts: list[str] | None
        limits: Limits
        ports: dict[str, list[int]]
        parsed: Json[list[int]]
        account: SecretStr
        mail_password: str | None = "default"

    stored = {"DATABASE_URL": "url", "token": "token", "replicas": '["r"]', "hosts": '["a", "b"]', "limits": {"max-size": 3}}
    for name, value in {**stored, "ports": {"web": [80]}, "parsed": "[1]", "account": "{}", "mail": {"password": None}}.items():
        root.put(f"mahavishnu/{name}", value)
    assert Settings().model_dump() == {
        "dsn": "url",
        "login": "token",
        "first_host": "r",
        "hosts": ["a", "b"],
        "limits": {"most": 3},
        "ports": {"web": [80]},
        "parsed": [1],
        "account": SecretStr("{}"),
        "mail_password": None,
    }


def test_a_default_is_not_used_silently_for_an_empty_folder_or_a_lost_field(root):
    class Settings(Base):
        smtp_user: str = "default"

    with pytest.raises(holdfast.SecretNotFoundError, match="no secrets below typo/"):
        HoldfastSettingsSource(Settings, "typo")()
    assert HoldfastSettingsSource(Settings, "typo", optional=True)() == {}
    assert Settings().smtp_user == "mail"
    root.patch("mahavishnu/smtp", remove=["user"])
    with pytest.raises(holdfast.SecretNotFoundError, match="SMTP__USER"):
        Settings()


def test_a_second_export_gives_the_new_values(root):
    os.environ["MAHAVISHNU_SECRETS__LOGIN"] = "holdfast:///shared/login#user"
    config.export("mahavishnu")
    root.put("mahavishnu/api-key", "rotated")
    root.put("shared/login", {"user": "renamed"})
    config.export("mahavishnu")
    assert (os.environ["MAHAVISHNU_SECRETS__API_KEY"], os.environ["MAHAVISHNU_SECRETS__LOGIN"]) == ("rotated", "renamed")


def test_a_first_start_warns_of_a_deleted_secret_whose_field_has_a_default(root, caplog):
    class Settings(Base):
        api_key: str = "default"

    root.delete("mahavishnu/api-key")
    root.delete("mahavishnu/smtp")
    assert Settings().api_key == "default"
    assert "mahavishnu/api-key is deleted" in caplog.text and "smtp" not in caplog.text

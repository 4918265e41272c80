"""Backends that keep secrets on the local server, or in Vault, AWS or Azure, which they reach through it."""

import importlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Literal

import holdfast

from ..._errors import misconfigured
from ..._files import read_text, variable
from .._versions import live_version
from ..shared_store import NAME, SharedStore, Target, aws_target, azure_target
from .backend import HoldfastBackend
from .client import environment_name
from .events import check_environment
from .health import HealthIndicator
from .models import AccessContext, AccessPolicy, ClientConfig, Environment, FilterCriteria, RotationPolicy, Secret, word
from .storage import in_environment, put, schedule

VaultRotationConfig = RotationPolicy
# Starts the tag by which an adapter without an environment remembers a secret's.
_ENVIRONMENT_TAG = f"{NAME}-in-"


@dataclass(frozen=True)
class VaultConfig:
    """A KV engine of version 2. `token`, `namespace` and `ca_file` default to VAULT_TOKEN, VAULT_NAMESPACE and VAULT_CACERT."""

    url: str
    auth_method: Literal["token", "approle"] = "token"
    mount_point: str = "secret"
    token: str | None = field(default=None, repr=False)
    role_id: str | None = None
    secret_id: str | None = field(default=None, repr=False)
    namespace: str | None = None
    ca_file: str | None = None


@dataclass(frozen=True)
class AWSConfig:
    """Credentials, and what is None, come from AWS's usual variables. Without keys, the machine's IAM role is used."""

    region: str | None = None
    kms_key_id: str | None = None
    endpoint_url: str | None = None


@dataclass(frozen=True)
class AzureConfig:
    """A key vault and a service principal. What is None comes from the variable of that name, such as AZURE_VAULT_URL."""

    vault_url: str | None = None
    tenant_id: str | None = None
    client_id: str | None = None
    client_secret: str | None = field(default=None, repr=False)
    authority_host: str | None = None


BackendConfig = ClientConfig | VaultConfig | AWSConfig | AzureConfig


@dataclass(frozen=True)
class EnvironmentConfig:
    """The application's description of an environment. No call takes it: operators set up keys, policies and retention."""

    name: Environment | str
    encryption_key_id: str | None = None
    backend_config: BackendConfig | None = None
    access_policies: Sequence[AccessPolicy] = ()
    audit_retention_days: int | None = None

    def get_secret_path(self, secret_name: str) -> str:
        return f"{word(self.name)}/{secret_name}"


class LocalAdapter(HoldfastBackend):
    """The local server, even if a cluster is configured. `environment` defaults to HOLDFAST_ENV, or else `development`."""

    def __init__(self, environment: Environment | str | None = None) -> None:
        # It needs POSIX, which the clients of a cluster do not.
        from ...local import LocalServer

        super().__init__(holdfast.Client(profile=LocalServer().start().profile, environment=_named(environment)))
        self._owns_client = True


class _StoreAdapter(HoldfastBackend):
    """The store has the values. Their metadata stays on the host that wrote it. `environment` defaults to HOLDFAST_ENV."""

    def __init__(self, target: Target, environment: Environment | str | None) -> None:
        self._store = SharedStore(target, _named(environment))
        super().__init__(self._store.client)
        self._owns_client = True

    def store_secret(self, secret: Secret) -> bool:
        self._check_environment(secret, secret.id)
        if self._exists(secret.id):
            return False
        self._write(secret)
        # A deleted secret of this name may have left its mark.
        wanted = environment_name(secret.chosen("environment"))
        if not self._store.environment and self._store.marked_environment(secret.id, force=False) != wanted:
            self._store.mark_environment(secret.id, wanted)
        return True

    def retrieve_secret(self, secret_id: str) -> Secret:
        self._store.refresh(secret_id)
        secret = super().retrieve_secret(secret_id)
        tags = [tag for tag in secret.tags or () if tag != NAME and not tag.startswith(_ENVIRONMENT_TAG)]
        return in_environment(replace(secret, tags=tags), self._store.environment)

    def update_secret(self, secret_id: str, secret: Secret) -> bool:
        self._check_environment(secret, secret_id)
        if not self._exists(secret_id):
            return False
        wanted = None if self._store.environment else environment_name(secret.chosen("environment"))
        marked = wanted and self._store.marked_environment(secret_id, force=True)
        if wanted:
            self._check_overwrite(secret_id, wanted, marked)
        self._write(secret if secret.id == secret_id else replace(secret, name=secret_id, id=""))
        if marked != wanted:
            self._store.mark_environment(secret_id, wanted)
        return True

    def delete_secret(self, secret_id: str) -> bool:
        return self._store.delete(secret_id)

    def list_secrets(self, filter_criteria: FilterCriteria | None = None) -> list[str]:
        criteria = filter_criteria or FilterCriteria()
        names = [name for name in self._store.names() if name.startswith(f"{criteria.prefix.strip('/')}/".lstrip("/"))]
        return sorted({*names} & {*super().list_secrets(criteria)}) if criteria.tags or criteria.secret_type else names

    def health_check(self) -> holdfast.Health:
        check = self.client.stores.check(NAME)
        if check.error:
            raise holdfast.BackendUnavailableError(f"the store does not answer: {check.error}", reason="unavailable")
        missing = ", ".join(permission for access in check.access for permission in access.missing)
        store = HealthIndicator("store", "pass" if check.ok else "warn", missing and f"missing permissions: {missing}")
        return replace(self.client.health(), status=store.status, indicators=[store])

    def _exists(self, path: str) -> bool:
        self._store.refresh(path)
        return live_version(self.client, path) is not None

    def _check_environment(self, secret: Secret, path: str) -> None:
        if self._store.environment:
            context = AccessContext(environment=secret.chosen("environment"))
            check_environment(self.client, context, path, "write", self._store.environment)

    def _check_overwrite(self, path: str, wanted: str, marked: str | None) -> None:
        """A plain name does not tell its environment. Without a mark in the store, only the host that wrote it may know."""
        tags = self.client.info(path).tags
        owner = marked or next((tag.removeprefix(_ENVIRONMENT_TAG) for tag in tags if tag.startswith(_ENVIRONMENT_TAG)), None)
        remedy = "To keep environments apart, pass environment= to the adapter, or set HOLDFAST_ENV"
        if owner != wanted:
            remedy += "" if owner else ". To overwrite the value anyway, pass a Secret without an environment"
            why = f"belongs to {owner}, not to {wanted}" if owner else f"may belong to another environment than {wanted}"
            message = f"{path} was not changed, because its value {why}. {remedy}"
            raise holdfast.EnvironmentViolationError(message, reason="violation")

    def _write(self, secret: Secret) -> None:
        old = self.client.info(secret.id).tags if live_version(self.client, secret.id) else []
        marks = [tag for tag in old if tag.startswith(_ENVIRONMENT_TAG)]
        if not self._store.environment and (environment := environment_name(secret.chosen("environment"))):
            marks = [_ENVIRONMENT_TAG + environment]
        # The tag NAME keeps the secret on its route.
        kept = [tag for tag in old if not tag.startswith(_ENVIRONMENT_TAG)]
        tags = sorted({*(kept if secret.tags is None else secret.tags), *marks, NAME})
        own = replace(secret, environment=None, tags=tags)
        self._store.write(secret.id, lambda: put(self.client, own))


class VaultAdapter(_StoreAdapter):
    def __init__(self, vault_config: VaultConfig, environment: Environment | str | None = None) -> None:
        self.auth_method, self.mount_point = vault_config.auth_method, vault_config.mount_point
        credential = {
            "token": {"token": vault_config.token or variable("VAULT_TOKEN")},
            "approle": {"role_id": vault_config.role_id, "secret_id": vault_config.secret_id},
        }.get(self.auth_method)
        if not credential or not all(credential.values()):
            raise misconfigured(
                "auth_method must be 'token', with token or VAULT_TOKEN, or 'approle', with role_id and secret_id"
            )
        ca_file = vault_config.ca_file or variable("VAULT_CACERT")
        settings = {
            "endpoint": vault_config.url.rstrip("/"),
            "mount": self.mount_point.strip("/"),
            "namespace": vault_config.namespace or variable("VAULT_NAMESPACE"),
            "ca_cert": ca_file and read_text(ca_file, "CA file"),
        }
        super().__init__(Target("vault", credential, settings), environment)

    def setup_rotation(self, secret_id: str, rotation_config: VaultRotationConfig) -> bool:
        """The KV engine cannot rotate, so this host's local server does. Returns False if the secret does not exist."""
        if not self._exists(secret_id):
            return False
        self._store.write(secret_id)
        schedule(self.client, secret_id, rotation_config)
        return True


class AWSAdapter(_StoreAdapter):
    def __init__(self, aws_config: AWSConfig, environment: Environment | str | None = None) -> None:
        self.kms_key_id = aws_config.kms_key_id
        self._target = aws_target(aws_config.region, aws_config.endpoint_url, aws_config.kms_key_id)
        super().__init__(self._target, environment)

    def setup_automatic_rotation(self, secret_id: str, lambda_arn: str, every: timedelta = timedelta(days=30)) -> bool:
        """Has AWS rotate the secret with this function, in whole days. It needs boto3. Returns False if it does not exist."""
        try:
            boto3, errors = importlib.import_module("boto3"), importlib.import_module("botocore.exceptions")
        except ImportError:
            raise misconfigured("setting up rotation in AWS needs boto3; install holdfast-sdk[aws]") from None
        if not self._exists(secret_id):
            return False
        if self._store.environment and not self._store.is_in_folder(secret_id):
            self._store.write(secret_id)
        self._store.warn_of_stale_names(secret_id)
        aws = boto3.client(
            "secretsmanager", region_name=self._target.settings["region"], endpoint_url=self._target.settings["endpoint"]
        )
        try:
            name, rules = self._store.remote_name(secret_id), {"AutomaticallyAfterDays": every.days}
            aws.rotate_secret(SecretId=name, RotationLambdaARN=lambda_arn, RotationRules=rules, RotateImmediately=False)
        except (errors.BotoCoreError, errors.ClientError) as error:
            raise holdfast.RotationFailedError(
                f"AWS did not set up the rotation of {secret_id}: {error}", reason="refused"
            ) from None
        finally:
            aws.close()
        self._store.stop_pushing(secret_id)
        return True


class AzureAdapter(_StoreAdapter):
    def __init__(self, azure_config: AzureConfig | None = None, environment: Environment | str | None = None) -> None:
        config = azure_config or AzureConfig()

        def required(name: str) -> str:
            if not (value := getattr(config, name) or variable(f"AZURE_{name.upper()}")):
                raise misconfigured(f"AzureAdapter needs {name} in its AzureConfig, or the variable AZURE_{name.upper()}")
            return value

        url = required("vault_url")
        credential = {name: required(name) for name in ("tenant_id", "client_id", "client_secret")}
        super().__init__(azure_target(url, credential, config.authority_host or variable("AZURE_AUTHORITY_HOST")), environment)


def _named(environment: Environment | str | None) -> str | None:
    if environment == "":
        raise misconfigured("environment is empty; pass a name, or None to use HOLDFAST_ENV")
    return environment_name(environment) or variable("HOLDFAST_ENV")

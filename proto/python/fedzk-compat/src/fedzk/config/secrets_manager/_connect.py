"""Applies the FEDZK_* environment variables."""

import logging
import os
import warnings

import holdfast

_OTHER_STORES = ("hashicorp_vault", "aws_secrets_manager", "azure_key_vault", "gcp_secret_manager")


def connect() -> tuple[holdfast.Client, str]:
    """A client, and the name of its provider."""
    if level := _variable("FEDZK_LOG_LEVEL").upper():
        if level not in ("DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"):
            raise _misconfigured(f"FEDZK_LOG_LEVEL must be DEBUG, INFO, WARNING, ERROR or CRITICAL, not {level!r}")
        logging.getLogger("holdfast").setLevel(level)
    if _variable("FEDZK_ENCRYPTION_MASTER_KEY"):
        message = "FEDZK_ENCRYPTION_MASTER_KEY has no effect: Holdfast encrypts secrets with the server's own seal key"
        warnings.warn(message, stacklevel=3)
    provider = _variable("FEDZK_SECRETS_PROVIDER").lower()
    if provider in _OTHER_STORES:
        raise _misconfigured(
            f"FEDZK_SECRETS_PROVIDER={provider} is not supported: this package stores secrets only in Holdfast. "
            "Unset it, or set it to local or holdfast"
        )
    if provider not in ("", "local", "holdfast"):
        raise _misconfigured(f"FEDZK_SECRETS_PROVIDER must be local or holdfast, not {provider!r}")
    client = holdfast.Client()
    found = "local" if client.is_local else "holdfast"
    if provider not in ("", found):
        client.close()
        state = "no cluster is configured; set HOLDFAST_ADDR" if client.is_local else f"a cluster is configured: {client!r}"
        raise _misconfigured(f"FEDZK_SECRETS_PROVIDER is {provider}, but {state}")
    return client, found


def _variable(name: str) -> str:
    return os.environ.get(name, "").strip()


def _misconfigured(message: str) -> holdfast.SecretsManagementError:
    return holdfast.SecretsManagementError(message, reason="configuration")

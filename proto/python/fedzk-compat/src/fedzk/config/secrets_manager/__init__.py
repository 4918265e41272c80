"""The FEDzk secrets interface, backed by Holdfast.

from fedzk.config.secrets_manager import get_secrets_manager

secrets = get_secrets_manager()
secrets.store_secret("smtp_password", "hunter2", "Outgoing mail")
password = secrets.retrieve_secret("smtp_password")
"""

import functools
from typing import Any

from ._audit import SecretAccessEvent
from ._connect import connect
from ._manager import FEDzkSecretsManager, SecretMetadata, SecretRotationPolicy

__all__ = [
    "FEDzkSecretsManager",
    "SecretAccessEvent",
    "SecretMetadata",
    "SecretRotationPolicy",
    "get_secrets_manager",
    "store_secret",
]


@functools.cache
def get_secrets_manager() -> FEDzkSecretsManager:
    """The manager of this process, configured by the FEDZK_* and HOLDFAST_* environment variables."""
    return FEDzkSecretsManager(*connect())


def store_secret(name: str, value: str | dict[str, Any], description: str | None = None) -> bool:
    """Short for `get_secrets_manager().store_secret(...)`."""
    return get_secrets_manager().store_secret(name, value, description)

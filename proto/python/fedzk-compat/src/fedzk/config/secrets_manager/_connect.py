"""Applies the FEDZK_* environment variables."""

import logging
import warnings

import holdfast
from holdfast.compat.shared_store import SharedStore

from ._stores import KINDS, ExternalStore, find_routes, misconfigured, target_of, variable


def connect() -> tuple[holdfast.Client, str, ExternalStore | SharedStore | None]:
    """A client, the name of its provider, and the external store that the provider names."""
    if level := variable("FEDZK_LOG_LEVEL").upper():
        if level not in ("DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL"):
            raise misconfigured(f"FEDZK_LOG_LEVEL must be DEBUG, INFO, WARNING, ERROR or CRITICAL, not {level!r}")
        logger = logging.getLogger("holdfast")
        logger.setLevel(level)
        # Without a handler, Python prints only warnings and errors.
        if not logger.hasHandlers():
            handler = logging.StreamHandler()
            handler.setFormatter(logging.Formatter(logging.BASIC_FORMAT))
            logger.addHandler(handler)
    provider = variable("FEDZK_SECRETS_PROVIDER").lower()
    if provider not in ("", "local", "holdfast", *KINDS):
        raise misconfigured(f"FEDZK_SECRETS_PROVIDER must be one of local, holdfast, {', '.join(KINDS)}, not {provider!r}")
    client = holdfast.Client()
    if provider in KINDS and client.is_local:
        with client:
            is_named = client.environment != "development" or variable("HOLDFAST_ENV")
            store = SharedStore(target_of(provider), client.environment if is_named else None)
        return store.client, provider, store
    try:
        # The local server reads it by itself.
        if variable("FEDZK_ENCRYPTION_MASTER_KEY") and not client.is_local:
            warnings.warn("FEDZK_ENCRYPTION_MASTER_KEY has no effect on a cluster, which has its own seal", stacklevel=3)
        if provider in KINDS:
            return client, provider, find_routes(client, provider)
        found = "local" if client.is_local else "holdfast"
        if provider not in ("", found):
            state = "no cluster is configured; set HOLDFAST_ADDR" if client.is_local else f"a cluster is configured: {client!r}"
            raise misconfigured(f"FEDZK_SECRETS_PROVIDER is {provider}, but {state}")
        return client, found, None
    except BaseException:
        client.close()
        raise

"""`BeastSecretsClient`, and what it shares with the manager classes."""

import json
from collections.abc import Generator, Iterable, Mapping
from contextlib import contextmanager
from typing import Any, Self

import holdfast

from .models import ClientConfig, Environment, Secret
from .storage import create


class Facade:
    """Takes a configuration, or a `holdfast.Client` that several facades share."""

    def __init__(self, config: ClientConfig | holdfast.Client | None = None) -> None:
        self._owns_client = not isinstance(config, holdfast.Client)
        if isinstance(config, holdfast.Client):
            self.client = config
        else:
            config = config or ClientConfig()
            environment = environment_name(config.environment)
            self.client = holdfast.Client(
                config.base_url, token=config.auth_token, environment=environment, ca_file=config.ca_file
            )

    def close(self) -> None:
        if self._owns_client:
            self.client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class BeastSecretsClient(Facade):
    """Reads and creates secrets as plain strings.

    client = BeastSecretsClient(ClientConfig("https://holdfast.example.com:7100", token, "production"))
    password = client.get_secret("db/password")
    """

    def get_secret(self, name: str) -> str:
        """The value, from a cache that refreshes itself. A structured secret is returned as JSON text."""
        return _text(self.client.get(name))

    def create_secret(self, name: str, value: str, metadata: Mapping[str, Any] | None = None) -> bool:
        """Creates a secret. Returns False, and changes nothing, if it exists."""
        return create(self.client, Secret(name, value, metadata=metadata))

    @contextmanager
    def secret_context(self, secret_names: Iterable[str]) -> Generator[dict[str, str]]:
        """Yields the values by name. On exit, the dictionary is emptied and the values are dropped from the cache."""
        values = {name: _text(secret) for name, secret in self.client.get_many(secret_names).items()}
        names = list(values)
        try:
            yield values
        finally:
            values.clear()
            for name in names:
                self.client.invalidate(name)


def environment_name(environment: Environment | str | None) -> str | None:
    return environment.value if isinstance(environment, Environment) else environment


def _text(secret: holdfast.Secret) -> str:
    return secret.reveal() if secret.fields is None else json.dumps(secret.reveal_fields())

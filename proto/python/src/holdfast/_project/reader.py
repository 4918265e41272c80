"""One round of reads for a project. Each secret is requested at most once, and the in-memory cache is not used."""

from collections.abc import Collection, Iterable, Sequence
from typing import TYPE_CHECKING

from .._errors import AccessDeniedError
from .._offline import SecretId
from .._reference import Reference
from .._secret import Secret
from .._wire import Json

if TYPE_CHECKING:
    from .._api.secrets import Secrets


class Reader:
    def __init__(self, api: "Secrets") -> None:
        self._api = api
        self._secrets: dict[SecretId, Secret] = {}
        # What `prefetch` received: the paths by folder, and the results by path.
        self._listed: dict[str, list[str]] = {}
        self._results: dict[str, Json] = {}
        self.environment = api.transport.environment

    async def prefetch(self, folders: Sequence[str], hidden: Collection[str] | None) -> None:
        """Calls `Folders.read`, unless the folders overlap or may be in other environments."""
        own = f"{self.environment}:"
        if any(":" in folder and not folder.startswith(own) for folder in folders):
            return
        prefixes = [_prefix(folder.removeprefix(own)) for folder in folders]
        if any(sum(other.startswith(prefix) for other in prefixes) > 1 for prefix in prefixes):
            return
        if listings := await self._api.read_folders(prefixes, hidden):
            for folder, listing in zip(folders, listings, strict=True):
                self._listed[folder] = listing.paths
                self._results.update(listing.results)

    async def list_folder(self, folder: str) -> dict[str, SecretId]:
        """The secrets of `app/` or `production:app/`, by their path below that folder."""
        environment, prefix = await self._locate(folder)
        prefix = _prefix(prefix)
        self._check_session(environment)
        transport = self._api.transport

        async def online() -> list[str]:
            query = {"prefix": prefix, "recursive": True, "names_only": True}
            return [
                entry["path"] for entry in await transport.pages(transport.route("secrets", None, environment), query, "entries")
            ]

        paths = self._listed[folder] if folder in self._listed else await self._api.offline.paths(prefix, online)
        return {path.removeprefix(prefix): SecretId(environment, path) for path in paths}

    async def may_list(self, folder: str) -> bool:
        """A listing leaves out what the token may not list, so it cannot tell. Offline, the session has checked it."""
        if self._api.offline.is_offline:
            return True
        body = {"environment": self.environment, "capability": "list", "paths": [folder]}
        return all((await self._api.transport.call("POST", "/permission-tests", body))["allowed"])

    def secret_id(self, reference: Reference) -> SecretId:
        return SecretId(reference.environment or self.environment, reference.path, reference.version or 0)

    async def load(self, ids: Iterable[SecretId]) -> None:
        """Reads the newest versions of this environment in batches, and any others one by one."""
        missing = sorted(set(ids) - self._secrets.keys())
        for one in missing:
            self._check_session(one.environment)
        if batch := [one for one in missing if one.environment == self.environment and not one.version]:
            secrets = await self._api.read_listed([one.path for one in batch], self._results)
            self._secrets.update(zip(batch, secrets.values(), strict=True))
        for one in missing:
            if one not in self._secrets:
                version = f"?version={one.version}" if one.version else ""
                self._secrets[one] = await self._api.resolve(f"holdfast://{one.environment}/{one.path}{version}")

    def __getitem__(self, secret_id: SecretId) -> Secret:
        return self._secrets[secret_id]

    async def _locate(self, folder: str) -> tuple[str, str]:
        """Paths may contain colons, so the text before one is an environment only if the cluster has it."""
        name, colon, rest = folder.partition(":")
        if not colon or "/" in name:
            return self.environment, folder
        if name == self.environment:
            return name, rest
        known = (await self._api.transport.call("GET", "/environments"))["environments"]
        return (name, rest) if any(environment["name"] == name for environment in known) else (self.environment, folder)

    def _check_session(self, environment: str) -> None:
        """The cluster would deny another environment too, and record a violation."""
        if self._api.transport.settings.session and environment != self.environment:
            message = (
                f"cannot read {environment}: the development session is only for {self.environment}; "
                "run `holdfast session end` to use your own token"
            )
            raise AccessDeniedError(message, reason="denied")


def _prefix(folder: str) -> str:
    """Empty, or ending in a slash."""
    return f"{folder.removeprefix('/').removesuffix('/')}/".removeprefix("/")

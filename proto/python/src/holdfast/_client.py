"""The two public clients. They share their constructor and every operation."""

import os
import weakref
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Self

from ._api.secrets import Secrets
from ._auth import Login
from ._errors import misconfigured
from ._forward import Wrapper, async_iterator, awaitable, blocking, blocking_iterator
from ._runtime import Runtime, run_blocking
from ._secret import Secret
from ._settings import File, Settings, discover, parse_addresses
from ._transport import Transport
from ._wire import Duration, seconds

if TYPE_CHECKING:
    from ._api.audit import AsyncAudit
    from ._api.audit_streams import AsyncAuditStreams
    from ._api.backups import AsyncBackups
    from ._api.break_glass import AsyncBreakGlass
    from ._api.changes import AsyncChanges
    from ._api.identity import AsyncEntities, AsyncGroups
    from ._api.objects import AsyncObjects
    from ._api.offboarding import AsyncOffboarding
    from ._api.pdca import AsyncPdca
    from ._api.pipelines import AsyncPipelines
    from ._api.posture import AsyncPosture
    from ._api.protection import AsyncProtection
    from ._api.rotation import AsyncRotation
    from ._api.routes import AsyncRoutes
    from ._api.stores import AsyncStores
    from ._areas import (
        Audit,
        AuditStreams,
        Backups,
        BreakGlass,
        Changes,
        Entities,
        Groups,
        Objects,
        Offboarding,
        Pdca,
        Pipelines,
        Posture,
        Protection,
        Rotation,
        Routes,
        Stores,
    )

_open_clients: "weakref.WeakSet[Secrets]" = weakref.WeakSet()
# The arguments of clients that name no cluster or environment. The pytest fixture redirects those clients.
discovered_clients: "weakref.WeakKeyDictionary[_BaseClient, tuple[Settings, tuple[float, float, float, bool]]]" = (
    weakref.WeakKeyDictionary()
)


class _BaseClient(Wrapper[Secrets], ABC):
    def __init__(
        self,
        address: str | Sequence[str] | None = None,
        *,
        environment: str | None = None,
        token: str | None = None,
        token_file: File | None = None,
        login: Login | None = None,
        profile: File | None = None,
        ca_file: File | None = None,
        cert_file: File | None = None,
        key_file: File | None = None,
        timeout: Duration = 10,
        cache_ttl: Duration = 60,
        max_stale: Duration = 300,
        push: bool = True,
        renew_token: bool = False,
    ) -> None:
        """What is left out comes from the `HOLDFAST_*` variables and the CLI's profile.

        With neither, the environment `development` uses the local server. Other environments need HOLDFAST_LOCAL=on for that.

        Args:
            address: The nodes, as a list or separated by commas.
            environment: The environment of all secrets of this client.
            token: A fixed token.
            token_file: A file with a token. The client follows changes of the file.
            login: A login method, such as `MachineLogin`.
            profile: A `client.toml`, as `holdfastd dev` and `holdfastd kit` write it.
            ca_file: The cluster's certificate authority (PEM). By default the system's trust store is used.
            cert_file: A client certificate (PEM).
            key_file: The private key of that certificate (PEM).
            timeout: How long a request may take, including retries. Durations are seconds or a timedelta.
            cache_ttl: How long `get` may answer from memory. 0 disables the cache.
            max_stale: How much longer it may do so while the cluster is unavailable.
            push: Whether a watch drops cached values when they change.
            renew_token: Also renew a token that is not from `login`. Its first lookup counts against a use limit.
        """
        addresses = parse_addresses(address)
        if address is not None and not addresses:
            raise misconfigured("address is empty; pass https://HOST:PORT, or None to use HOLDFAST_ADDR")
        if environment is not None and not environment:
            raise misconfigured("environment is empty; pass a name, or None to use HOLDFAST_ENV")
        if not seconds(timeout):
            raise ValueError("timeout must be positive")
        given = Settings(addresses, environment, token, token_file, login, ca_file, cert_file, key_file)
        settings = replace(discover(given, profile), renew_token=renew_token)
        options = (seconds(timeout), seconds(cache_ttl), seconds(max_stale), push)
        self._open(settings, *options)
        if not (addresses or profile or environment):
            discovered_clients[self] = (given, options)

    def _open(self, settings: Settings, timeout: float, cache_ttl: float, max_stale: float, push: bool) -> None:
        self._settings = settings
        runtime = self._runtime(settings)
        super().__init__(Secrets(Transport(settings, runtime, timeout), cache_ttl, max_stale, push))
        _open_clients.add(self._api)
        # Background tasks do not refer to this object, so a client that nobody closes still ends them.
        weakref.finalize(self, runtime.cancel)

    def _for_run(self, token: Secret, environment: str) -> tuple[Self, Transport]:
        """A client of the same cluster. It has no cache, so that each read is recorded and none outlives the run."""
        settings = replace(
            self._settings,
            environment=environment,
            token=token.reveal(),
            token_file=None,
            login=None,
            session=None,
            renew_token=False,
        )
        # The constructor would look for settings again, and might find those of another cluster.
        client = object.__new__(type(self))
        client._open(settings, self._api.transport.timeout, cache_ttl=0, max_stale=0, push=False)
        return client, client._api.transport

    @staticmethod
    @abstractmethod
    def _runtime(settings: Settings) -> Runtime: ...

    @property
    def environment(self) -> str:
        """The environment of this client's secrets."""
        return self._api.transport.environment

    @property
    def is_local(self) -> bool:
        """Whether nothing was configured, so that the client uses the local server."""
        return self._settings.is_local

    def invalidate(self, path: str | None = None) -> None:
        """Drops one secret from the cache, or all."""
        self._api.cache.invalidate(path)

    async def _close(self) -> None:
        self._api.transport.is_closed = True
        self.invalidate()
        await self._api.transport.close()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {','.join(self._settings.addresses)} environment={self._settings.environment}>"


class Client(_BaseClient):
    """A client for one environment of a cluster. Share one among threads; it also keeps working after `fork`.

    with Client("holdfast.example.com:7100", environment="production", login=KubernetesLogin("prod")) as client:
        password = client.get("db/login").reveal("password")
    """

    get = blocking(Secrets.get)
    get_many = blocking(Secrets.get_many)
    resolve = blocking(Secrets.resolve)
    variable = blocking(Secrets.variable)
    load_env = blocking(Secrets.load_env)
    put = blocking(Secrets.put)
    patch = blocking(Secrets.patch)
    rollback = blocking(Secrets.rollback)
    delete = blocking(Secrets.delete)
    undelete = blocking(Secrets.undelete)
    destroy = blocking(Secrets.destroy)
    set_metadata = blocking(Secrets.set_metadata)
    info = blocking(Secrets.info)
    history = blocking(Secrets.history)
    list = blocking(Secrets.list)
    paths = blocking(Secrets.paths)
    health = blocking(Secrets.health)
    members = blocking(Secrets.members)
    request = blocking(Secrets.request)
    watch = blocking_iterator(Secrets.watch)

    @property
    def rotation(self) -> "Rotation":
        from ._api.rotation import AsyncRotation
        from ._areas import Rotation

        return Rotation(AsyncRotation(self._api))

    @property
    def audit(self) -> "Audit":
        from ._api.audit import AsyncAudit
        from ._areas import Audit

        return Audit(AsyncAudit(self._api.transport))

    @property
    def backups(self) -> "Backups":
        from ._api.backups import AsyncBackups
        from ._areas import Backups

        return Backups(AsyncBackups(self._api))

    @property
    def break_glass(self) -> "BreakGlass":
        from ._api.break_glass import AsyncBreakGlass
        from ._areas import BreakGlass

        return BreakGlass(AsyncBreakGlass(self._api.transport))

    @property
    def changes(self) -> "Changes":
        from ._api.changes import AsyncChanges
        from ._areas import Changes

        return Changes(AsyncChanges(self._api.transport, self._api.cache))

    @property
    def pipelines(self) -> "Pipelines":
        from ._api.pipelines import AsyncPipelines
        from ._areas import Pipelines

        return Pipelines(AsyncPipelines(self._api.transport, self._for_run))

    @property
    def audit_streams(self) -> "AuditStreams":
        from ._api.audit_streams import AsyncAuditStreams
        from ._areas import AuditStreams

        return AuditStreams(AsyncAuditStreams(self._api.transport))

    @property
    def entities(self) -> "Entities":
        from ._api.identity import AsyncEntities
        from ._areas import Entities

        return Entities(AsyncEntities(self._api.transport))

    @property
    def groups(self) -> "Groups":
        from ._api.identity import AsyncGroups
        from ._areas import Groups

        return Groups(AsyncGroups(self._api.transport))

    @property
    def offboarding(self) -> "Offboarding":
        from ._api.offboarding import AsyncOffboarding
        from ._areas import Offboarding

        return Offboarding(AsyncOffboarding(self._api.transport))

    @property
    def objects(self) -> "Objects":
        from ._api.objects import AsyncObjects
        from ._areas import Objects

        return Objects(AsyncObjects(self._api.transport))

    @property
    def stores(self) -> "Stores":
        from ._api.stores import AsyncStores
        from ._areas import Stores

        return Stores(AsyncStores(self._api.transport))

    @property
    def routes(self) -> "Routes":
        from ._api.routes import AsyncRoutes
        from ._areas import Routes

        return Routes(AsyncRoutes(self._api))

    @property
    def protection(self) -> "Protection":
        from ._api.protection import AsyncProtection
        from ._areas import Protection

        return Protection(AsyncProtection(self._api.transport))

    @property
    def posture(self) -> "Posture":
        from ._api.posture import AsyncPosture
        from ._areas import Posture

        return Posture(AsyncPosture(self._api.transport))

    @property
    def pdca(self) -> "Pdca":
        from ._api.pdca import AsyncPdca
        from ._areas import Pdca

        return Pdca(AsyncPdca(self._api.transport))

    def close(self) -> None:
        """Empties the cache, and ends watches, background work and connections."""
        run_blocking(self._close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @staticmethod
    def _runtime(settings: Settings) -> Runtime:
        from ._runtime.threads import ThreadRuntime

        return ThreadRuntime(settings)


class AsyncClient(_BaseClient):
    """`Client` for asyncio, with the same arguments and methods. Event loops and threads can share one.

    async with AsyncClient() as client:
        password = (await client.get("db/password")).reveal()
    """

    get = awaitable(Secrets.get)
    get_many = awaitable(Secrets.get_many)
    resolve = awaitable(Secrets.resolve)
    variable = awaitable(Secrets.variable)
    load_env = awaitable(Secrets.load_env)
    put = awaitable(Secrets.put)
    patch = awaitable(Secrets.patch)
    rollback = awaitable(Secrets.rollback)
    delete = awaitable(Secrets.delete)
    undelete = awaitable(Secrets.undelete)
    destroy = awaitable(Secrets.destroy)
    set_metadata = awaitable(Secrets.set_metadata)
    info = awaitable(Secrets.info)
    history = awaitable(Secrets.history)
    list = awaitable(Secrets.list)
    paths = awaitable(Secrets.paths)
    health = awaitable(Secrets.health)
    members = awaitable(Secrets.members)
    request = awaitable(Secrets.request)
    watch = async_iterator(Secrets.watch)

    @property
    def rotation(self) -> "AsyncRotation":
        from ._api.rotation import AsyncRotation

        return AsyncRotation(self._api)

    @property
    def audit(self) -> "AsyncAudit":
        from ._api.audit import AsyncAudit

        return AsyncAudit(self._api.transport)

    @property
    def backups(self) -> "AsyncBackups":
        from ._api.backups import AsyncBackups

        return AsyncBackups(self._api)

    @property
    def break_glass(self) -> "AsyncBreakGlass":
        from ._api.break_glass import AsyncBreakGlass

        return AsyncBreakGlass(self._api.transport)

    @property
    def changes(self) -> "AsyncChanges":
        from ._api.changes import AsyncChanges

        return AsyncChanges(self._api.transport, self._api.cache)

    @property
    def pipelines(self) -> "AsyncPipelines[AsyncClient]":
        from ._api.pipelines import AsyncPipelines

        return AsyncPipelines(self._api.transport, self._for_run)

    @property
    def audit_streams(self) -> "AsyncAuditStreams":
        from ._api.audit_streams import AsyncAuditStreams

        return AsyncAuditStreams(self._api.transport)

    @property
    def entities(self) -> "AsyncEntities":
        from ._api.identity import AsyncEntities

        return AsyncEntities(self._api.transport)

    @property
    def groups(self) -> "AsyncGroups":
        from ._api.identity import AsyncGroups

        return AsyncGroups(self._api.transport)

    @property
    def offboarding(self) -> "AsyncOffboarding":
        from ._api.offboarding import AsyncOffboarding

        return AsyncOffboarding(self._api.transport)

    @property
    def objects(self) -> "AsyncObjects":
        from ._api.objects import AsyncObjects

        return AsyncObjects(self._api.transport)

    @property
    def stores(self) -> "AsyncStores":
        from ._api.stores import AsyncStores

        return AsyncStores(self._api.transport)

    @property
    def routes(self) -> "AsyncRoutes":
        from ._api.routes import AsyncRoutes

        return AsyncRoutes(self._api)

    @property
    def protection(self) -> "AsyncProtection":
        from ._api.protection import AsyncProtection

        return AsyncProtection(self._api.transport)

    @property
    def posture(self) -> "AsyncPosture":
        from ._api.posture import AsyncPosture

        return AsyncPosture(self._api.transport)

    @property
    def pdca(self) -> "AsyncPdca":
        from ._api.pdca import AsyncPdca

        return AsyncPdca(self._api.transport)

    async def close(self) -> None:
        """Empties the cache, and ends watches, background work and connections."""
        await self._close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @staticmethod
    def _runtime(settings: Settings) -> Runtime:
        from ._runtime.asyncio import AsyncioRuntime

        return AsyncioRuntime(settings)


def _after_fork() -> None:
    for api in _open_clients:
        if api.transport.is_closed:
            continue
        api.transport.runtime.after_fork()
        api.transport.nodes.in_flight.clear()
        api.cache.after_fork()
        api.transport.tokens.after_fork()
        api.transport.breaker.after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

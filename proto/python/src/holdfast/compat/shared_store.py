"""An external store that several hosts share, each through its own local server. The Beast and FEDzk interfaces use it.

The store has the truth, and the local server's routes make all calls to it. A secret that this host has written carries a tag,
which a push route selects; another host's change shows up there as drift. A pull route mirrors the store into a second
environment, from which the other secrets are copied when they are read. So a host that only reads never writes to the store.

Each named environment writes to its own folder of the store. A secret that the folder lacks is read from its plain name, where
other tools, earlier releases and programs without an environment write. The folder and the whole store each have a mirror.
The environment that HOLDFAST_PLAIN_NAMES names has no folder.
"""

import contextlib
import hashlib
import json
import logging
import re
import time
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

import holdfast

from .._errors import misconfigured
from .._files import locked, variable
from .._secret import encode
from ._store_names import ROOT, StoreNames, environment_mark, tombstone
from ._store_names import Kind as Kind
from ._versions import live_version

# The name of the store and of both routes, and the tag that selects what is pushed. Released, so it stays for both interfaces.
NAME = "fedzk"
CREDENTIAL = f"stores/{NAME}"

_log = logging.getLogger("holdfast")
# A scan costs one call for each secret. One with more than the free calls is reused for long enough to keep to the rate.
_FREE_CALLS = 20
_CALLS_PER_SECOND = 20
# After each of these waits for a scan, the circuit breaker tells a slow store from one that is down.
_SCAN_SECONDS = (2, 10, 120)
_OUTAGE_PAUSE_SECONDS = 30
_DEFAULT_ENVIRONMENT = "development"
# Replaces a mark that no longer applies, because only the host that created it can delete it.
_UNMARKED = "-"
# Its value is an environment, so that a copy of production's settings does not let staging overwrite production's values.
_PLAIN_NAMES = "HOLDFAST_PLAIN_NAMES"


@dataclass(frozen=True)
class Target:
    kind: Kind
    # None logs in with the machine's role.
    credential: dict[str, Any] | None = field(repr=False)
    # Arguments of `stores.put`. Empty ones are left out.
    settings: dict[str, Any]
    # What tells two accounts at one address apart.
    account: str = ""


def aws_target(region: str | None = None, endpoint: str | None = None, kms_key: str | None = None) -> Target:
    """Completes the arguments from AWS's usual variables."""
    settings = {
        "region": region or variable("AWS_REGION") or variable("AWS_DEFAULT_REGION") or "us-east-1",
        "endpoint": endpoint or variable("AWS_ENDPOINT_URL_SECRETS_MANAGER") or variable("AWS_ENDPOINT_URL"),
        "kms_key": kms_key,
    }
    names = ("access_key_id", "secret_access_key", "session_token")
    keys = {name: value for name in names if (value := variable(f"AWS_{name.upper()}"))}
    if keys and (missing := [name for name in names[:2] if name not in keys]):
        raise misconfigured(f"a login to AWS with keys needs the variable AWS_{missing[0].upper()}")
    # A key does not name its account, and keys change.
    role = None if keys else variable("AWS_ROLE_ARN") or variable("AWS_PROFILE")
    return Target("aws", keys or None, settings, variable("AWS_ACCOUNT_ID") or role or "")


def azure_target(url: str, credential: dict[str, Any], authority: str | None) -> Target:
    return Target("azure", credential, {"endpoint": url.rstrip("/"), "auth_endpoint": authority})


class SharedStore:
    """`client` has the secrets. All programs of a user share the local server, so each store gets an environment of its own.

    With the environment None, secrets are written to their plain names.
    """

    def __init__(self, target: Target, environment: str | None) -> None:
        # It needs POSIX, which the clients of a cluster do not.
        from ..local import LocalServer

        self._target, self._server = target, LocalServer().start()
        if target.credential is None and not self._server.shares_aws_role:
            raise misconfigured(
                "the local server was started with other AWS_* variables, so it might use another role; "
                "stop it with `python -m holdfast.local stop`"
            )
        self._settings = {name: value for name, value in target.settings.items() if value}
        place = {name: value for name, value in self._settings.items() if name not in ("ca_cert", "kms_key")}
        in_folder, plain = StoreNames(target.kind, environment), StoreNames(target.kind, None)
        self.environment = environment
        self._names, self._unused_names = (plain, in_folder) if variable(_PLAIN_NAMES) == environment else (in_folder, plain)
        folder, local = in_folder.folder, environment or _DEFAULT_ENVIRONMENT
        digest, own_digest = _digest(target.account, place), _digest(target.account, place, folder)
        # By the folder that they mirror. With plain names, there is only one.
        self._mirror_environments = {self._names.folder: f"{local}-in-{own_digest}", "": f"{local}-in-{digest}"}
        self._mirrors_with_store: set[str] = set()
        self._reported_plain: set[str] = set()
        self._checked_for_stale: set[str] = set()
        self._scan_due: dict[str, float] = {}
        # By path: a name in the store, its version in the mirror, and the version here that has its value.
        self._copied: dict[str, tuple[str, int, int]] = {}
        self._last_scans: dict[str, holdfast.StoreProgress] = {}
        self._retry_at = 0.0
        usual = f"{local}-{target.kind}-{digest}"
        with contextlib.ExitStack() as on_error:
            name = usual if self._claim(usual, folder) else f"{local}-{target.kind}-{own_digest}"
            self.client = on_error.enter_context(self._connect(name))
            self._address = self._create_store(self.client).address
            if not self._pushes_to_unused_names():
                self._put_push_route()
            on_error.pop_all()

    def refresh(self, path: str) -> None:
        """Gives `client` what the store has. During an outage, a value that this host knows stays, with a warning."""
        with self._exclusive():
            known = self._info(path)
            try:
                if not known or time.monotonic() >= self._retry_at:
                    self._refresh(path, known, force=not known)
            except holdfast.BackendUnavailableError as error:
                if not known:
                    raise
                self._retry_at = time.monotonic() + _OUTAGE_PAUSE_SECONDS
                _log.warning("using this host's copies of secrets, which may be outdated: %s", error)

    def write(self, path: str, put: Callable[[], object] = lambda: None) -> None:
        """Calls `put`, and waits until the store has the newest version. Later versions, such as rotated ones, follow.

        A value that neither came from Holdfast nor was read by this host is not overwritten.
        """
        self._check_name(path)
        with self._exclusive():
            self._move_route()
            self._write(path, put)

    def delete(self, path: str) -> bool:
        """Deletes a secret here and in the store. Returns False if it does not exist."""
        with self._exclusive():
            self._refresh(path, self._info(path), force=True)
            if not (known := self._info(path)):
                return False
            if NAME in known.tags:
                self._hide_plain(path)
                self._remove_mirror_routes()
                self.client.delete(path, versions="all")
                self._scan(self.client, force=True)
                self._refresh(path, None, force=True)
            if self._info(path):
                message = (
                    f"{path} is still in the store: only the host that created it can delete it, and only while nothing else "
                    "manages it. Use the store's own tools"
                )
                raise holdfast.SecretsManagementError(message, reason="conflict")
            if self._info(mark := environment_mark(path)):
                self._remove_mirror_routes()
                self.client.delete(mark, versions="all")
                self._scan(self.client, force=True)
            return True

    def marked_environment(self, path: str, *, force: bool) -> str | None:
        """The environment of a plain name's value. None if the store has no mark that this host can read."""
        unavailable = contextlib.suppress(holdfast.BackendUnavailableError)
        with self._exclusive(), unavailable, self._mirror("", force=force) as (mirror, copies):
            return self._mark(path, mirror, copies)
        return None

    def _mark(self, path: str, mirror: holdfast.Client, copies: Mapping[str, holdfast.StoreCopy]) -> str | None:
        copy = copies.get(self._names.plain(environment_mark(path)))
        if copy and copy.state == "synced" and (environment := mirror.get(copy.path).reveal()) != _UNMARKED:
            return environment
        return None

    def mark_environment(self, path: str, environment: str | None) -> None:
        """A failure is only a warning: credentials of earlier releases may be limited to the plain names."""
        mark = environment_mark(path)
        with self._exclusive():
            with contextlib.suppress(holdfast.SecretsManagementError):
                version = self.client.put(mark, environment or _UNMARKED, tags=[NAME]).version
                # Unlike `routes.wait`, a scan does not wait for the retries of a denied write.
                self._scan(self.client, force=True)
                if self._drift(mark):
                    self.client.routes.resolve(mark, keep="ours", timeout=_SCAN_SECONDS[1])
                copies = self.client.routes.copies(mark, state="synced")
                if any(copy.path == mark and copy.version >= version for copy in copies):
                    return
            with contextlib.suppress(holdfast.SecretsManagementError):
                self.stop_pushing(mark)
        _log.warning(
            "%s is stored, but other hosts cannot tell its environment. Allow the credential to write %s",
            path,
            self._names.plain(mark),
        )

    def push_restored(self, paths: list[str]) -> None:
        """Writes restored secrets to the store. A restored credential may have expired, so the current one replaces it."""
        if CREDENTIAL in paths and self._target.credential:
            self.client.put(CREDENTIAL, self._target.credential)
        for path in paths:
            if not self.is_reserved(path):
                self.write(path)

    def warn_of_stale_names(self, *paths: str) -> None:
        """Warns once of each of these pushed secrets that the store also has under the name that this host does not write."""
        if not self.environment or not (unchecked := {*paths} - self._checked_for_stale):
            return
        # A dry run only lists names. A mirror would fetch the values of other environments.
        plan = self.client.routes.plan(NAME, "/", to=NAME, tags=[NAME], remote_prefix=self._unused_names.folder or "/")
        if not plan.unlisted_stores:
            self._checked_for_stale |= unchecked
        setting = f"{_PLAIN_NAMES}={self.environment}"
        remedy = (
            f"Point them at the new name. Or, if the store serves only {self.environment}, set {setting} on all hosts "
            "and write the secret again"
            if self._names.folder
            else f"Set {setting} on all hosts, and delete the unused name with the store's tools"
        )
        for item in plan.items:
            if item.path in unchecked and item.action not in ("create", "fail"):
                message = "writes and rotations go to %s in the store, so programs that read %s keep the old value. %s"
                _log.warning(message, self.remote_name(item.path), item.remote_name, remedy)

    def stop_pushing(self, path: str) -> None:
        """For a secret that the store rotates."""
        self.client.set_metadata(path, tags=[tag for tag in self.client.info(path).tags if tag != NAME])

    def names(self) -> list[str]:
        """The secrets in the store. Those that this host has not used are spelled as the store spells them."""
        known = {self._names.plain(info.path): info.path for info in self.client.list()}
        found: dict[str, str] = {}
        with self._exclusive():
            self._move_route()
            for folder in self._mirror_environments:
                with self._mirror(folder, force=True) as (_, copies):
                    self._check_listed(folder, self._names.plain(folder))
                # A tombstone that is found in the folder hides the plain name, which comes later.
                paths = (copy.path for copy in copies.values() if self._names.plain(tombstone(copy.path)) not in found or folder)
                found |= {self._names.plain(path): path for path in paths if folder or not self._names.is_reserved(path)}
        return sorted(known.get(name, path) for name, path in found.items() if not self._names.is_reserved(name))

    def remote_name(self, path: str) -> str:
        return self._names.own(path)

    def is_in_folder(self, path: str) -> bool:
        """Whether the environment has its own value, and does not read that of the plain name."""
        with self._exclusive(), self._mirror(self._names.folder, force=True) as (_, copies):
            return self._names.own(path) in copies

    def is_reserved(self, path: str) -> bool:
        return path == CREDENTIAL or self._names.is_reserved(path)

    def _check_name(self, path: str) -> None:
        if self.is_reserved(path):
            purpose = "the store's credential" if path == CREDENTIAL else "the folders of environments"
            raise misconfigured(f"the name {path} is reserved for {purpose}")

    def _claim(self, local_environment: str, folder: str) -> bool:
        """Programs with and without HOLDFAST_ENV=development need two routes. The first keeps the history of both."""
        file = self._server.directory / f"{local_environment}.folder"
        with locked(self._server.directory / "folders.lock"):
            if not file.exists():
                file.with_suffix(".new").write_text(folder)
                file.with_suffix(".new").replace(file)
            return file.read_text() == folder

    def _put_push_route(self) -> None:
        self.client.routes.put(NAME, "/", to=NAME, tags=[NAME], on_delete="remove", remote_prefix=self._names.folder or "/")

    def _pushes_to_unused_names(self) -> bool:
        """Whether a named environment has the route of release 0.3 or earlier, or from before HOLDFAST_PLAIN_NAMES changed."""
        routes = self.client.routes.list() if self.environment else []
        return any(route.name == NAME and route.remote_prefix.lstrip("/") != self._names.folder for route in routes)

    def _move_route(self) -> None:
        """Copies what this host has written to the names that it now uses. The former ones stay, because others may read them."""
        if not self._pushes_to_unused_names():
            return
        self._scan(self.client, force=True)
        for copy in self.client.routes.copies(state="drift"):
            # This host's value is outdated. A schedule has to go on with the newer one; otherwise the plain name has it.
            if copy.drift != "disabled" and any(one.path == copy.path for one in self.client.rotation.status(copy.path)):
                self.client.routes.resolve(copy.path, keep="theirs")
            else:
                self.stop_pushing(copy.path)
        for info in self.client.list(ROOT):
            self.stop_pushing(info.path)
        self._put_push_route()
        self._scan(self.client, force=True)
        if not self._names.folder:
            self._adopt_plain_values()
        # Schedules rotate these in the background, where nobody would see a warning.
        self.warn_of_stale_names(*(info.path for info in self.client.list() if NAME in info.tags))

    def _adopt_plain_values(self) -> None:
        """Either value may be the newer one, so that of the store's other consumers is not overwritten unasked."""
        for copy in self.client.routes.copies(state="drift"):
            if copy.drift != "disabled":
                self.client.routes.resolve(copy.path, keep="theirs")
                message = "now using the store's %s, which differs from %s. If the latter is current, write the secret again"
                _log.warning(message, copy.remote_name, self._unused_names.own(copy.path))

    def _write(self, path: str, put: Callable[[], object]) -> None:
        was_read = (known := self._info(path)) is not None and NAME not in known.tags
        put()
        if NAME not in (info := self.client.info(path)).tags:
            self.client.set_metadata(path, tags=[*info.tags, NAME])
        self.warn_of_stale_names(path)
        try:
            self.client.routes.wait(path, info.newest_version, store=NAME)
        except holdfast.SecretsManagementError as error:
            if error.reason != "drift" or ((drift := self._drift(path)) == "exists" and not was_read) or drift == "disabled":
                raise
            self.client.routes.resolve(path, keep="ours")
        # The owner's mark, by which other hosts know that they may overwrite the value, can lag behind it.
        if not known:
            self._scan(self.client, force=True)

    def _hide_plain(self, path: str) -> None:
        """Without a tombstone, deleting the environment's value would bring back an older one."""
        if not self._names.folder:
            return
        with self._mirror("", force=True) as (_, copies):
            if self._names.plain(path) not in copies:
                return
        self._write(tombstone(path), lambda: self.client.put(tombstone(path), "deleted"))
        _log.warning(
            "only %s is deleted, so programs that read %s keep the old value. "
            "If no other environment needs that name, delete it with the store's tools",
            self.remote_name(path),
            self._names.plain(path),
        )

    def _refresh(self, path: str, known: holdfast.SecretInfo | None, *, force: bool) -> None:
        self._check_name(path)
        if self._pushes_to_unused_names():
            self._move_route()
            known = self._info(path)
        if known and NAME in known.tags:
            self._scan(self.client, force=force)
            if (drift := self._drift(path)) == "disabled":
                raise holdfast.SecretNotFoundError(f"{path} is disabled in the store", reason="not-readable")
            if drift:
                self.client.routes.resolve(path, keep="theirs")
            return
        for folder in self._mirror_environments:
            with self._mirror(folder, force=force) as (mirror, copies):
                if copy := copies.get(name := self._names.plain(folder + path)):
                    if folder != self._names.folder and self._mark(path, mirror, copies) not in (None, self.environment):
                        break
                    self._copy(path, known, mirror, copy)
                    if folder != self._names.folder and path not in self._reported_plain:
                        self._reported_plain.add(path)
                        _log.warning("%s has no value in %s; using the one that all environments share", path, self.environment)
                    return
                self._check_listed(folder, name)
                if self._names.own(tombstone(path)) in copies:
                    break
        if known:
            self.client.delete(path, versions="all")

    def _copy(self, path: str, known: holdfast.SecretInfo | None, mirror: holdfast.Client, copy: holdfast.StoreCopy) -> None:
        if copy.state != "synced":
            raise _unavailable(f"cannot read {path} from the store: {copy.detail or copy.error}")
        if known and self._copied.get(path) == (copy.remote_name, copy.version, known.newest_version):
            return
        theirs = mirror.get(copy.path)
        if known and encode(self.client.get(path)) == encode(theirs):
            version = known.newest_version
        else:
            version = self.client.put(path, theirs, tags=None if known else [], allow_empty=True).version
        self._copied[path] = (copy.remote_name, theirs.version, version)

    def _drift(self, path: str) -> str:
        return next((copy.drift for copy in self.client.routes.copies(path) if copy.path == path), "")

    def _info(self, path: str) -> holdfast.SecretInfo | None:
        """None if the secret does not exist here, or is deleted."""
        return self.client.info(path) if live_version(self.client, path) else None

    @contextlib.contextmanager
    def _mirror(self, folder: str, *, force: bool) -> Generator[tuple[holdfast.Client, dict[str, holdfast.StoreCopy]]]:
        """A client of a folder's mirror, and the folder's secrets by their names in the store."""
        with self._connect(self._mirror_environments[folder]) as mirror:
            if folder not in self._mirrors_with_store:
                self._create_store(mirror)
                self._mirrors_with_store.add(folder)
            if is_new := not mirror.routes.list():
                # Reads ask for their own scans.
                mirror.routes.put(
                    NAME, "/", from_=NAME, remote_prefix=folder or "/", every=timedelta(days=1), on_drift="overwrite"
                )
            self._scan(mirror, force=force or is_new)
            copies = (copy for copy in mirror.routes.copies() if copy.drift not in ("deleted", "disabled"))
            yield mirror, {self._names.plain(copy.remote_name): copy for copy in copies}

    def _remove_mirror_routes(self) -> None:
        """The server deletes no copy that a pull route covers. The next read creates the route again."""
        for environment in self.client.request("GET", "/environments")["environments"]:
            if re.search("-in-[0-9a-f]{8}$", environment["name"]):
                with self._connect(environment["name"]) as mirror:
                    if any(store.address == self._address and NAME in store.routes for store in mirror.stores.list()):
                        mirror.routes.delete(NAME)

    def _check_listed(self, folder: str, name: str) -> None:
        """A secret that the last scan could not have found is not known to be absent."""
        if not (scan := self._last_scans.get(self._mirror_environments[folder])):
            return
        # The server names only the first few folders.
        if scan.unlisted_folder_count > len(scan.unlisted_folders) or name.startswith(tuple(scan.unlisted_folders)):
            raise _unavailable(f"cannot scan the store: {scan.last_error}")

    def _scan(self, client: holdfast.Client, *, force: bool) -> None:
        started = time.monotonic()
        if not force and started < self._scan_due.get(client.environment, 0):
            return
        for seconds in _SCAN_SECONDS:
            try:
                (store,) = client.routes.check(NAME, timeout=seconds).stores
            except holdfast.BackendUnavailableError:
                if seconds == _SCAN_SECONDS[-1] or client.routes.status(NAME)[0].state == "down":
                    raise
                continue
            # A store that could not be listed must not look empty.
            if store.last_error and not (store.skipped_name_count or store.unlisted_folder_count):
                raise _unavailable(f"cannot scan the store: {store.last_error}")
            # A credential that is limited to one environment cannot list the others.
            is_expected = store.unlisted_folder_count == 1 and store.unlisted_folders == [ROOT]
            previous = self._last_scans.get(client.environment)
            if store.last_error not in ("", previous and previous.last_error) and not is_expected:
                _log.warning("some secrets of the store cannot be found: %s", store.last_error)
            self._last_scans[client.environment] = store
            self._scan_due[client.environment] = started + (store.synced + store.failed - _FREE_CALLS) / _CALLS_PER_SECOND
            return

    def _connect(self, environment: str) -> holdfast.Client:
        return holdfast.Client(profile=self._server.profile, environment=environment, cache_ttl=0)

    def _create_store(self, client: holdfast.Client) -> holdfast.Store:
        kind, credential = self._target.kind, self._target.credential
        try:
            client.request("POST", "/environments", json={"name": client.environment, "description": f"Shared through {kind}"})
        except holdfast.SecretsManagementError as error:
            if error.reason not in ("conflict", "exists"):
                raise
        if credential:
            client.put(CREDENTIAL, credential)
        return client.stores.put(
            NAME, kind=kind, credential=CREDENTIAL if credential else None, node_identity=not credential, **self._settings
        )

    def _exclusive(self) -> contextlib.AbstractContextManager[None]:
        """A reader on this host must not settle the drift that a writer is about to settle the other way."""
        return locked(self._server.directory / f"store-{hashlib.sha256(self._address.encode()).hexdigest()[:16]}.lock")


def _digest(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:8]


def _unavailable(message: str) -> holdfast.BackendUnavailableError:
    return holdfast.BackendUnavailableError(message, reason="unavailable")

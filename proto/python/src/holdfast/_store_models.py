"""What calls about external stores and their routes return. None of these contains a secret value."""

from dataclasses import dataclass, field
from datetime import datetime


@dataclass(frozen=True)
class Store:
    """An external store. `kind` is `vault`, `aws`, `azure` or `gcp`. `breaker` is `open` while it is down, or else `closed`."""

    name: str
    kind: str
    address: str
    credential: str
    node_identity: bool
    options: dict[str, str]
    breaker: str
    last_error: str
    paused: bool
    routes: list[str]
    owner: str | None = None
    owner_state: str | None = None


@dataclass(frozen=True)
class StoreAccess:
    """The permissions that a route lacks in a store, those that cannot be tested, and the least-privilege policy."""

    route: str
    remote_prefix: str
    missing: list[str]
    unverified: list[str]
    policy: str
    reasons: list[str] | None = None


@dataclass(frozen=True)
class StoreCheck:
    """`ok` means that the login worked and no permission is missing. `error` says why the store could not be asked."""

    ok: bool
    error: str
    resumed: bool
    access: list[StoreAccess]


@dataclass(frozen=True)
class Route:
    """Which secrets are pushed to a store or pulled from it. `state` is `active`, `paused` or `removing`."""

    name: str
    direction: str
    store: str
    backup: str
    prefix: str
    type: str
    tags: list[str]
    remote_prefix: str
    field: str
    every_ms: int
    stale_max_ms: int
    on_drift: str
    on_delete: str
    state: str
    owner: str | None = None
    owner_state: str | None = None


@dataclass(frozen=True)
class PlannedCopy:
    """`action` is `create`, `update`, `unchanged`, `compare` (the secret exists on both sides) or `fail`."""

    path: str
    store: str
    remote_name: str
    action: str
    note: str


@dataclass(frozen=True)
class RoutePlan:
    """What a route would do. `items` has up to 1,000 secrets; `counts` covers all, by action.

    The plan assumes that the `unlisted_stores` are empty, because they could not be listed.
    """

    items: list[PlannedCopy]
    counts: dict[str, int]
    warnings: list[str]
    unlisted_stores: list[str] = field(default_factory=list[str])


@dataclass(frozen=True)
class StoreCopy:
    """A secret that is in Holdfast and in a store. `state` is `synced`, `pending`, `drift`, `failed` or `kept`.

    `version` is the version in Holdfast that the store last confirmed. `detail` says what has drifted or failed.
    """

    path: str
    store: str
    route: str
    direction: str
    remote_name: str
    state: str
    version: int
    synced_at: datetime | None
    drift: str
    detail: str
    resolving: str
    error: str
    rotating: bool
    rotation_error: str


@dataclass(frozen=True)
class StoreProgress:
    """How many secrets of a route are in each state at one store, and how far that store lags.

    If `last_error` reports a scan that covered only part of the store, `skipped_name_count` or `unlisted_folder_count` is not 0.
    `unlisted_folders` has the prefixes of up to 3 of those folders.
    """

    store: str
    breaker: str
    last_error: str
    synced: int
    pending: int
    drifted: int
    failed: int
    kept: int
    lag_ms: int
    scanned_at: datetime | None
    scanned_index: int
    state: str | None = None
    skipped_name_count: int = 0
    unlisted_folder_count: int = 0
    # Not hashed, so that the model stays hashable.
    unlisted_folders: list[str] = field(default_factory=list[str], hash=False)


@dataclass(frozen=True)
class RouteStatus:
    """`state` is `in-sync`, `empty`, `syncing`, `degraded`, `failed-over`, `failed`, `drift`, `down`, `paused` or `removing`.

    `problems` has up to 100 secrets that have drifted or failed. `warnings` explains `empty` and `degraded`.
    """

    route: Route
    state: str
    active_store: str
    stores: list[StoreProgress]
    problems: list[StoreCopy]
    warnings: list[str] | None = None

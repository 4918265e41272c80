"""Turns the rotation policies of both interfaces into schedules."""

import logging
from datetime import timedelta

import holdfast

from .._errors import invalid
from .._wire import Json, milliseconds
from ._permissions import is_allowed

_log = logging.getLogger("holdfast")
_INTERVALS = {"hourly": timedelta(hours=1), "daily": timedelta(1), "weekly": timedelta(7), "monthly": timedelta(30)}
# The server's longest grace period, unless the schedule sets one.
_DEFAULT_GRACE_MAX = timedelta(days=1)
# What an operator has set up for a rotation target, and no policy can express.
_TARGET_SETTINGS = ("connection", "user", "second_user", "generator", "window", "time_zone", "strategy")
ON_ACCESS = "on_access"


def set_schedule(
    client: holdfast.Client,
    path: str,
    every: str | timedelta,
    *,
    strategy: str | None = None,
    grace: timedelta | None = None,
    connection: str | None = None,
) -> None:
    """A secret keeps its rotation target: without it, readers would get a random value that the target has never seen."""
    if grace is not None and not milliseconds(grace):
        raise ValueError("grace_period must be positive; for no grace period, use RotationStrategy.IMMEDIATE")
    body: Json = {"folder" if path.endswith("/") else "path": path, **_target(client, path, connection)}
    # In both interfaces, a policy for one secret asks for random values, whoever wrote the current one.
    if not body.get("connection") and "path" in body and every != "never":
        body["generator"] = {"kind": "auto"}
    body["strategy"] = strategy = strategy or body.get("strategy")
    if strategy != "two-users":
        body.pop("second_user", None)
    elif not body.get("connection"):
        raise invalid(f"a blue-green rotation of {path} needs a database or webhook: pass connection= to its RotationPolicy")
    body |= {"every": every} if isinstance(every, str) else {"every_ms": milliseconds(every)}
    interval = interval_of(body)
    # No rotation starts during a grace period, so that must not outlast the interval.
    if every == ON_ACCESS:
        # Two users must go on taking turns, because the value may name either.
        body |= {
            "every": None,
            "after_read_ms": 1,
            **({"grace_ms_max": 1} if strategy == "two-users" else {"strategy": "immediate"}),
        }
    elif grace:
        body |= {"grace_ms_min": milliseconds(grace), "grace_ms_max": milliseconds(grace)}
        if grace > interval:
            _log.warning("%s: the grace period is longer than the interval, and delays each rotation", path)
    elif strategy != "immediate" and timedelta() < interval < _DEFAULT_GRACE_MAX:
        body["grace_ms_max"] = milliseconds(interval)
    client.request("PUT", f"/environments/{client.environment}/schedules", json=body)


def schedules(client: holdfast.Client) -> list[Json]:
    """Those that the token governs. It is denied if the token has `governance` nowhere."""
    return client.request("GET", f"/environments/{client.environment}/schedules")["schedules"]


def interval_of(schedule: Json) -> timedelta:
    """Zero if the schedule has none."""
    return _INTERVALS.get(schedule.get("every", ""), timedelta(milliseconds=schedule.get("every_ms", 0)))


def is_rotating(client: holdfast.Client) -> bool:
    """Whether any schedule that the token can see is other than `never`. It needs `list`."""
    undecided: dict[str, str] = {}
    for rotation in (one for one in client.rotation.status() if one.schedule):
        if rotation.due_at:
            return True
        undecided[rotation.schedule] = rotation.path
    # Only its schedule tells `never` from an unread secret that is rotated on access.
    may_ask = any(is_allowed(client, path, "governance") for path in ("", *undecided.values()))
    return may_ask and any(schedule.get("every") != "never" for schedule in schedules(client))


def _target(client: holdfast.Client, path: str, connection: str | None) -> Json:
    """The settings of the schedule that rotates the secret through a connection now, unless the caller names another one."""
    visible = {one["path"] or one["folder"] or f"type {one['type']}": one for one in schedules(client)}
    current: Json = visible.get(path, {})
    if not current and not path.endswith("/") and is_allowed(client, path, "list"):
        rotation = next((one for one in client.rotation.status(path) if one.path == path), None)
        current = visible.get(rotation.schedule, {"connection": rotation.connection}) if rotation else {}
    if not current.get("connection") or connection not in (None, current["connection"]):
        return {"connection": connection}
    return {name: current[name] for name in _TARGET_SETTINGS if current.get(name)}

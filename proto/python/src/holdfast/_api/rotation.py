"""Rotation schedules, and rotation on demand."""

from dataclasses import replace
from typing import Literal

from .. import _wire
from .._errors import RotationFailedError, SecretNotFoundError
from .._models import RotationStatus, parse
from .._wire import Duration, Json
from .polling import Poll
from .secrets import Secrets


class AsyncRotation:
    """`AsyncClient.rotation`."""

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._transport = secrets.transport

    async def schedule(
        self,
        path: str,
        *,
        every: Literal["never", "hourly", "daily", "weekly", "monthly"] | Duration | None = None,
        cron: str | None = None,
        after_read: Duration | None = None,
        before_expiry_days: int | None = None,
        strategy: Literal["immediate", "graceful", "two-users"] | None = None,
        grace: Duration | None = None,
        connection: str | None = None,
        user: str | None = None,
        generate: Literal["password", "token", "ssh-key"] | bool | None = None,
    ) -> None:
        """Creates or replaces the schedule of a secret, or of a folder if `path` ends in `/`.

        Pass one of `every`, `cron`, `after_read` and `before_expiry_days`. The old value stays valid for exactly `grace`.
        `connection` names the database or webhook that must accept the new value, or that issues it; `user` is whose password
        or keys change there. A database also needs a `strategy`.

        A value that Holdfast did not generate is replaced only with a connection, or with `generate`: the kind of random value,
        or for one secret `True`, which chooses by its type. Without either, a folder's schedule skips such a value, and a
        schedule for its own path is refused.
        """
        if sum(when is not None for when in (every, cron, after_read, before_expiry_days)) != 1:
            raise ValueError("pass exactly one of every, cron, after_read and before_expiry_days")
        if grace is not None and not _wire.seconds(grace):
            raise ValueError("grace must be positive; for no grace period, pass strategy='immediate'")
        body = {
            **_subject(path),
            **({"every": every} if isinstance(every, str) else {"every_ms": _wire.milliseconds(every)}),
            "cron": cron,
            "after_read_ms": _wire.milliseconds(after_read),
            "before_expiry_days": before_expiry_days,
            "strategy": strategy,
            "grace_ms_min": _wire.milliseconds(grace),
            "grace_ms_max": _wire.milliseconds(grace),
            "connection": connection,
            "user": user,
            "generator": {"kind": "auto" if generate is True else generate} if generate else None,
        }
        await self._transport.call("PUT", self._transport.route("schedules"), body)

    async def unschedule(self, path: str) -> None:
        """Removes the schedule of a secret or folder."""
        await self._transport.call("DELETE", self._transport.route("schedules") + _wire.query(_subject(path)))

    async def status(self, prefix: str = "") -> list[RotationStatus]:
        """The state of one secret, or of all below a folder, that have a schedule or are being rotated."""
        rotations = await self._transport.pages(self._transport.route("rotations"), {"folder": prefix}, "rotations")
        return [parse(RotationStatus, rotation, warnings=()) for rotation in rotations]

    async def rotate(self, path: str, *, emergency: bool = False, reason: str = "", timeout: Duration = 60) -> RotationStatus:
        """Rotates a secret that has a schedule, and waits until readers get the new value.

        An emergency rotation needs a reason, and invalidates the old value without a grace period.
        """
        poll = Poll(self._transport, timeout)
        before = await self._status_of(path)
        body = {"paths": [path], "emergency": emergency, "reason": reason}
        try:
            answer = await self._transport.call("POST", self._transport.route("rotations"), body)
        except SecretNotFoundError as error:
            # Either the secret is missing, and this raises, or its schedule is.
            await self._secrets.info(path)
            message = f"{path} has no rotation schedule; if a random value will do, add one with every='never', generate=True"
            raise RotationFailedError(message, reason="no-schedule", status=error.status, request_id=error.request_id) from None
        if pending := answer.get("emergency"):
            message = f"{path} is not rotated yet: emergency {pending['id']} needs {pending['approvals']} approval(s)"
            raise RotationFailedError(message, reason="approval-required")
        if answer["refused"]:
            raise RotationFailedError(f"cannot rotate {path}: {answer['refused'][0]['why']}", reason="refused")
        version, failures = (before.version, before.failures) if before else (0, 0)
        while True:
            status = await self._status_of(path)
            if status is None:
                raise RotationFailedError(f"cannot confirm the rotation of {path}: it has no visible status", reason="refused")
            if status.version > version and status.state in ("waiting", "grace", "ending"):
                self._secrets.cache.invalidate(path)
                return replace(status, warnings=tuple(answer.get("warnings", ())))
            if status.failures > failures:
                message = f"the rotation of {path} failed and will be retried: {status.last_failure}"
                raise RotationFailedError(message, reason="failed")
            if not await poll.again():
                message = f"the rotation of {path} has not finished in time; its state is {status.state}"
                raise RotationFailedError(message, reason="late", outcome_unknown=True)

    async def _status_of(self, path: str) -> RotationStatus | None:
        return next((status for status in await self.status(path) if status.path == path), None)


def _subject(path: str) -> Json:
    return {"folder" if path.endswith("/") else "path": path}

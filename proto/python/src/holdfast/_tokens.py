"""Provides the token of each request: a fixed one, one from a file, or one from a login that is kept renewed."""

import logging
import math
import os
import re
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from ._auth import Login
from ._errors import BackendUnavailableError, SecretsManagementError, misconfigured
from ._files import read_text
from ._runtime import Runtime
from ._settings import Settings
from ._single_flight import SingleFlight
from ._wire import Json, parse_time

_log = logging.getLogger("holdfast")
_FILE_CHECK_SECONDS = 1.0
_EXPIRY_MARGIN_SECONDS = 5.0


@dataclass
class _Token:
    text: str = field(repr=False)
    # On the monotonic clock.
    valid_until: float = math.inf


class Tokens:
    def __init__(self, settings: Settings, runtime: Runtime, post: Callable[[str, Json, str | None], Awaitable[Json]]) -> None:
        self._settings = settings
        self._runtime = runtime
        self._post = post
        self._file = os.path.abspath(settings.token_file) if settings.token_file is not None else None
        self._logins = SingleFlight[_Token](runtime)
        self._token = None if settings.token is None else _Token(_checked(settings.token, "the token"))

    async def current(self) -> str | None:
        token = self._token
        if token is None or time.monotonic() >= token.valid_until:
            if login := self._settings.login:
                token = await self._logins.run("", lambda: self._log_in(login))
            elif self._file:
                text = _checked(read_text(self._file, "token file"), f"the token file {self._file}")
                token = self._token = _Token(text, time.monotonic() + _FILE_CHECK_SECONDS)
        return token.text if token else None

    async def discard(self, rejected: str | None) -> bool:
        """Drops a token that the cluster has rejected. Returns whether there will be another one."""
        if self._settings.token is None and (token := self._token) and token.text == rejected:
            token.valid_until = 0
        return self._settings.login is not None or await self.current() != rejected

    def advice(self) -> str:
        if self._file:
            return f"the token came from {self._file}"
        if self._settings.has_credentials:
            return ""
        return "no token is configured: pass token= or login=, set HOLDFAST_TOKEN, or run `holdfast login`"

    def after_fork(self) -> None:
        self._logins.forget()

    async def _log_in(self, login: Login) -> _Token:
        # Another caller may have finished a login just now.
        if (token := self._token) and time.monotonic() < token.valid_until:
            return token
        method, body = await self._runtime.offload(login.request)
        started = time.monotonic()
        answer = await self._post(f"/login/{method}", body, None)
        details = answer["details"]
        # Expiry times are converted with this offset, so the client's wall clock may be wrong.
        offset = started - parse_time(details["created_at"]).timestamp()
        token = self._token = _Token(answer["token"], _valid_until(details, offset))
        if details["renewal_ms"] and token.valid_until < math.inf:
            self._runtime.spawn(lambda: self._keep_renewed(token, offset))
        return token

    async def _keep_renewed(self, token: _Token, offset: float) -> None:
        """Renews at half of the remaining lifetime. A secret ID or TOTP code may be good for one login only."""
        while (remaining := token.valid_until - time.monotonic()) > 0.1:
            await self._runtime.sleep(remaining / 2)
            if self._token is not token:
                return
            try:
                details = await self._post("/tokens/self/renew", {}, token.text)
            except BackendUnavailableError:
                continue
            except SecretsManagementError as error:
                _log.info("cannot renew the token, so the client will log in again: %s", error)
                return
            token.valid_until = _valid_until(details, offset)
            if details["expires_at"] == details.get("expires_latest_at"):
                return


def _valid_until(details: Json, offset: float) -> float:
    if "expires_at" not in details:
        return math.inf
    expiry = parse_time(details["expires_at"]).timestamp() + offset
    return expiry - min(_EXPIRY_MARGIN_SECONDS, (expiry - time.monotonic()) / 10)


def _checked(text: str, source: str) -> str:
    # An HTTP library would quote an invalid header value in its error.
    if not re.fullmatch(r"[!-~]+", text.strip()):
        raise misconfigured(f"{source} is empty or contains characters that no token has, such as spaces or line breaks")
    return text.strip()

"""The one source of each request's token: a fixed one, one from a file, or one from a login. It also renews them."""

import contextlib
import copy
import logging
import math
import os
import re
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace

from ._auth import CloudLogin, Login
from ._backoff import Backoff
from ._errors import AccessDeniedError, SecretsManagementError, is_refusal, misconfigured
from ._files import read_token_file
from ._runtime import Runtime
from ._settings import WITHHELD_TOKEN_FILE, Settings
from ._single_flight import SingleFlight
from ._wire import Json, parse_time

_log = logging.getLogger("holdfast")
_FILE_CHECK_SECONDS = 1.0
_EXPIRY_MARGIN_SECONDS = 5.0
_RETRY_SECONDS = (0.5, 30.0)
_CREDENTIAL_RETRY_SECONDS = (0.2, 2.0)
_REFUSED_LOGIN_SECONDS = (1.0, 30.0)


@dataclass
class _Token:
    text: str = field(repr=False)
    # On the monotonic clock. Infinite if it never expires, or the cluster has not been asked yet.
    valid_until: float = math.inf
    is_renewable: bool = False
    is_rejected: bool = False
    # Converts the cluster's times to the monotonic clock, so the client's wall clock may be wrong.
    clock_offset: float | None = None

    def learn(self, details: Json) -> None:
        if "expires_at" in details and self.clock_offset is not None:
            expiry = parse_time(details["expires_at"]).timestamp() + self.clock_offset
            self.valid_until = expiry - min(_EXPIRY_MARGIN_SECONDS, (expiry - time.monotonic()) / 10)
        self.is_renewable = _can_be_extended(details)


@dataclass
class _RefusedLogin:
    """Failed logins are recorded and rate-limited, so the same credential is not sent again for every call."""

    credential_hash: int
    error: SecretsManagementError
    backoff: Backoff
    retry_at: float = 0.0


class Tokens:
    def __init__(
        self,
        settings: Settings,
        runtime: Runtime,
        call: Callable[[str, str, Json | None, str | None], Awaitable[Json]],
        timeout: Callable[[], float],
    ) -> None:
        self._settings = settings
        self._runtime = runtime
        self._call = call
        self._timeout = timeout
        self._refused: _RefusedLogin | None = None
        self._file = os.path.abspath(settings.token_file) if settings.token_file is not None else None
        self._read_file_at = 0.0
        self._is_file_unreadable = False
        self._logins = SingleFlight[_Token](runtime)
        self._token: _Token | None = None
        self._fixed = None if settings.token is None else _checked(settings.token, "the token")

    @property
    def is_rejected(self) -> bool:
        """Whether the cluster has rejected the token, and there is no other one yet."""
        return self._token is not None and self._token.is_rejected

    async def current(self) -> str | None:
        token, now = self._token, time.monotonic()
        if login := self._settings.login:
            if token is None or token.is_rejected or now >= token.valid_until:
                token = await self._logins.run("", lambda: self._log_in(login))
        elif self._file and (token is None or token.is_rejected or now >= self._read_file_at):
            token = self._read_file(self._file)
        elif self._fixed and token is None:
            token = self._adopt(_Token(self._fixed, is_renewable=self._settings.renew_token))
        return token.text if token else None

    async def discard(self, rejected: str | None) -> bool:
        """Drops a token that the cluster has rejected. Returns whether there will be another one."""
        if (token := self._token) and token.text == rejected:
            token.is_rejected = True
        return self._settings.login is not None or await self.current() != rejected

    def advice(self) -> str:
        if self._file:
            return f"the token came from {self._file}"
        if self._settings.has_credentials:
            return ""
        return "no token is configured: pass token= or login=, set HOLDFAST_TOKEN, or run `holdfast login`"

    def after_fork(self) -> None:
        """The child renews the inherited token itself: the parent may exit, and its credential may allow no second login."""
        self._logins.forget()
        if self._token:
            self._adopt(self._token)

    def _adopt(self, token: _Token) -> _Token:
        self._token = token
        if token.is_renewable:
            self._runtime.spawn(lambda: self._keep_renewed(token))
        return token

    def _read_file(self, file: str) -> _Token:
        if file == WITHHELD_TOKEN_FILE:
            message = "`holdfast run` did not pass its token on to this program; give it --pass-token"
            raise AccessDeniedError(message, reason="unauthenticated")
        token, self._read_file_at = self._token, time.monotonic() + _FILE_CHECK_SECONDS
        try:
            text = _checked(read_token_file(file), f"the token file {file}")
        except SecretsManagementError as error:
            # A file is empty or missing for a moment while a shell replaces it.
            if token is None or token.is_rejected:
                raise
            if not self._is_file_unreadable:
                _log.warning("keeping the previous token: %s", error)
            self._is_file_unreadable = True
            return token
        self._is_file_unreadable = False
        return token if token and token.text == text else self._adopt(_Token(text, is_renewable=self._settings.renew_token))

    async def _log_in(self, login: Login) -> _Token:
        # Another caller may have finished a login just now.
        if (token := self._token) and not token.is_rejected and time.monotonic() < token.valid_until:
            return token
        if token and token.is_renewable and not token.is_rejected:
            # This process missed a renewal, but one that shares the token may have kept it alive.
            await self._renew(token)
            if not token.is_rejected and time.monotonic() < token.valid_until:
                return self._adopt(replace(token))
        method, body = await self._credential(login)
        # A cloud issues a new JWT for the same identity each time.
        credential_hash = 0 if isinstance(login, CloudLogin) else hash(repr(body))
        refused = self._refused if self._refused and self._refused.credential_hash == credential_hash else None
        started = time.monotonic()
        if refused and started < refused.retry_at:
            raise copy.copy(refused.error)
        try:
            answer = await self._call("POST", f"/login/{method}", body, None)
        except SecretsManagementError as error:
            if is_refusal(error) or (refused and error.reason == "throttled"):
                refused = self._refused = refused or _RefusedLogin(
                    credential_hash, copy.copy(error), Backoff(*_REFUSED_LOGIN_SECONDS)
                )
                refused.retry_at = time.monotonic() + refused.backoff.next()
            raise
        self._refused = None
        token = _Token(answer["token"], clock_offset=started - parse_time(answer["details"]["created_at"]).timestamp())
        token.learn(answer["details"])
        return self._adopt(token)

    async def _credential(self, login: Login) -> tuple[str, dict[str, str]]:
        """A cloud's token service throttles workloads that start together, so it is retried like a node."""
        deadline, backoff = time.monotonic() + self._timeout(), Backoff(*_CREDENTIAL_RETRY_SECONDS)
        while True:
            try:
                return await self._runtime.offload(login.request)
            except SecretsManagementError as error:
                pause = backoff.next()
                if error.reason != "unavailable" or time.monotonic() + pause >= deadline:
                    raise
            await self._runtime.sleep(pause)

    async def _keep_renewed(self, token: _Token) -> None:
        """Renews at half of the remaining lifetime. A secret ID or TOTP code may be good for one login only."""
        backoff = Backoff(*_RETRY_SECONDS)
        while token.is_renewable:
            remaining = token.valid_until - time.monotonic()
            await self._runtime.sleep(remaining / 2 if 0.1 < remaining < math.inf else backoff.next())
            if self._token is not token or token.is_rejected:
                return
            with contextlib.suppress(SecretsManagementError):
                await self._renew(token)
                backoff.reset()

    async def _renew(self, token: _Token) -> None:
        """Raises only if another attempt may succeed."""
        started = time.monotonic()
        try:
            if token.valid_until == math.inf:
                details = await self._call("GET", "/tokens/self", None, token.text)
                # A renewal costs a use. For a pipeline run, it says that the job is alive, which only the job knows.
                if not _can_be_extended(details) or "uses_left" in details or details["principal"].startswith("pipeline/"):
                    token.is_renewable = False
                    return
            details = await self._call("POST", "/tokens/self/renew", {}, token.text)
        except SecretsManagementError as error:
            if not is_refusal(error):
                raise
            _log.info("cannot renew the token: %s", error)
            token.is_renewable = False
            token.is_rejected |= error.reason == "unauthenticated"
            return
        if token.clock_offset is None:
            token.clock_offset = started + details["renewal_ms"] / 1000 - parse_time(details["expires_at"]).timestamp()
        token.learn(details)


def _can_be_extended(details: Json) -> bool:
    return bool(details["renewal_ms"]) and details.get("expires_at") not in (None, details.get("expires_latest_at"))


def _checked(text: str, source: str) -> str:
    # An HTTP library would quote an invalid header value in its error.
    if not re.fullmatch(r"[!-~]+", text.strip()):
        raise misconfigured(f"{source} is empty or contains characters that no token has, such as spaces or line breaks")
    return text.strip()

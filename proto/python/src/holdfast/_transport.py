"""Sends requests to the cluster: retries with one request ID, fails over between nodes, and raises typed errors."""

import functools
import json
import logging
import os
import re
import sys
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from typing import Any, cast

from . import _timelines, _wire
from ._backoff import Backoff
from ._circuit_breaker import CircuitBreaker
from ._errors import BackendUnavailableError, SecretsManagementError, from_problem, misconfigured
from ._node_choice import NodeChoice
from ._risks import risk_headers
from ._runtime import NetworkError, Request, Response, Runtime, T
from ._settings import Settings
from ._tokens import Tokens
from ._wire import Json

_log = logging.getLogger("holdfast")
_BACKOFF_SECONDS_MIN = 0.02
_BACKOFF_SECONDS_MAX = 0.5
_RETRIED_STATUSES = (429, 502, 503, 504)
# It is a POST, but changes nothing.
_READ_FOLDERS = re.compile(r"/environments/[^/]+/read-folders")
# These logins wait in a node's queue for an identity provider or a password check.
_QUEUED_LOGINS = ("/login/jwt", "/login/password")
# Under load, a node closes a connection after 16 unauthenticated requests in a row.
_BUSY_LOGIN_SECONDS = (0.25, 2.0)


def user_agent(script: str) -> str:
    """Audit records name the first product of this header, so the script comes first. Its arguments are never sent."""
    name = os.path.basename(script.removesuffix(f"{os.sep}__main__.py"))
    # An interactive interpreter has no name, and `python -c` has that of its option.
    product = "" if name.startswith("-") else re.sub(r"[^A-Za-z0-9._-]", "_", name)[:48]
    return f"{product} holdfast-python".lstrip()


_USER_AGENT = user_agent(next(iter(getattr(sys, "argv", ())), ""))


class _Problem(Exception):
    """One attempt was answered with an error."""

    def __init__(self, status: int, content: bytes) -> None:
        self.document: Json = _document(content)
        if not re.fullmatch(r"[a-z-]+", str(self.document.get("reason"))):
            # A proxy, or another kind of server. Its text is not repeated, as it might echo the request.
            self.document = {"detail": f"HTTP status {status} from something that is not the Holdfast API", "reason": "fault"}
            if status >= 500:
                # The node behind it may have failed after it received the request.
                self.document["outcome"] = "unknown"
            elif status in (404, 410):
                # Traefik, for one, has no route while no node is ready. That says nothing about a secret.
                status = 503
        self.document["status"] = status


class Transport:
    def __init__(self, settings: Settings, runtime: Runtime, timeout: float) -> None:
        self.runtime = runtime
        self.timeout = timeout
        self.is_closed = False
        self.tokens = Tokens(settings, runtime, self._call_as, lambda: self.timeout)
        self.breaker = CircuitBreaker(runtime)
        self.settings = settings
        self.nodes = NodeChoice(settings.addresses)
        self.timelines = _timelines.Timelines()

    @property
    def environment(self) -> str:
        if not self.settings.environment:
            raise misconfigured("no environment is selected; pass environment= or set HOLDFAST_ENV")
        return self.settings.environment

    def route(self, resource: str, path: str | None = None, environment: str | None = None) -> str:
        route = f"/environments/{_wire.url_path(environment or self.environment)}/{resource}"
        return route if path is None else f"{route}/{_wire.url_path(path)}"

    async def call(
        self,
        method: str,
        target: str,
        body: Mapping[str, Any] | None = None,
        timeout: float | None = None,
        *,
        decoder: json.JSONDecoder | None = None,
    ) -> Json:
        exchange = functools.partial(self._exchange, decoder=decoder)
        self.nodes.in_flight.add(call := object())
        try:
            answer = await self._authenticated(exchange, method, target, body, timeout or self.timeout, None)
        finally:
            self.nodes.in_flight.discard(call)
        if method != "GET":
            for warning in answer.get("warnings", ()):
                _log.warning("%s", warning)
        return answer

    async def get_from(self, member: int, target: str) -> Json:
        """The answer of one member. Whichever node receives the request forwards it."""

        async def exchange(request: Request, node: int) -> Json:
            request.headers["holdfast-node"] = str(member)
            return await self._exchange(request, node)

        answer = await self._authenticated(exchange, "GET", target, None, self.timeout, None)
        if answer["node_id"] != member:
            text = (
                f"node {answer['node_id']} answered instead of node {member}; check that proxies pass on the header holdfast-node"
            )
            raise BackendUnavailableError(text, reason="unavailable")
        return answer

    async def post_as(self, target: str, body: Json, token: str | None) -> Json:
        """Sends the given token, or none, instead of the client's own."""
        return await self._call_as("POST", target, body, token)

    async def _call_as(self, method: str, target: str, body: Json | None, token: str | None) -> Json:
        return await self._retry(self._exchange, _request(method, target, body, token, 0), self.timeout, "")

    async def pages(self, target: str, parameters: Json, member: str) -> list[Json]:
        items: list[Json] = []
        cursor = parameters.get("cursor")
        while True:
            page = await self.call("GET", target + _wire.query({**parameters, "cursor": cursor}))
            items += page[member]
            if not (cursor := page["next_cursor"]):
                return items

    async def stream(
        self,
        method: str,
        target: str,
        body: Json | None,
        idle_timeout: float,
        is_wanted: Callable[[], bool] = lambda: True,
        on_response: Callable[[Response | None], None] = lambda _: None,
    ) -> AsyncGenerator[Json, None]:
        """Yields the messages of a streamed response while it `is_wanted`. Only opening the stream is retried."""
        response, request_id, node = await self._authenticated(self._open, method, target, body, self.timeout, idle_timeout)
        pending = b""
        try:
            on_response(response)
            while is_wanted() and (chunk := await response.read()):
                *lines, pending = (pending + chunk).split(b"\n")
                for line in lines:
                    if not is_wanted():
                        return
                    if not line.startswith(b"{"):
                        raise NetworkError("it is not from the Holdfast API")
                    message = json.loads(line)
                    if "problem" in message:
                        self.nodes.failed(node)
                        raise from_problem(message["problem"], request_id)
                    yield message
        except NetworkError as error:
            if not is_wanted():
                return
            self.nodes.failed(node)
            text = f"the response was interrupted: {error}"
            unknown = method != "GET"
            raise BackendUnavailableError(text, reason="unavailable", request_id=request_id, outcome_unknown=unknown) from None
        finally:
            on_response(None)
            await response.close()

    async def close(self) -> None:
        self.is_closed = True
        await self.runtime.close()

    async def _exchange(self, request: Request, node: int, decoder: json.JSONDecoder | None = None) -> Json:
        status, content, headers = await self.runtime.send(request)
        self.timelines.observe(status, headers.get(_timelines.HEADER))
        if status >= 300 or not content.startswith(b"{"):
            raise _Problem(status, content)
        self.nodes.answered(node, headers.get("holdfast-leader"))
        return decoder.decode(content.decode()) if decoder else json.loads(content)

    async def _open(self, request: Request, node: int) -> tuple[Response, str, int]:
        response = await self.runtime.open(request)
        self.timelines.observe(response.status, response.headers.get(_timelines.HEADER))
        if response.status < 300:
            return response, request.headers["idempotency-key"], node
        try:
            content = b""
            while chunk := await response.read():
                content += chunk
        finally:
            await response.close()
        raise _Problem(response.status, content)

    async def _authenticated(
        self,
        attempt: Callable[[Request, int], Awaitable[T]],
        method: str,
        target: str,
        body: Mapping[str, Any] | None,
        timeout: float,
        idle_timeout: float | None,
    ) -> T:
        token = await self.tokens.current()
        request = _request(method, target, body, token, idle_timeout or 0)
        try:
            return await self._retry(attempt, request, timeout, self.tokens.advice())
        except SecretsManagementError as error:
            if error.reason != "unauthenticated":
                raise
            rejection = error
        try:
            if not await self.tokens.discard(token):
                raise rejection
            request.headers["authorization"] = f"Bearer {await self.tokens.current()}"
            return await self._retry(attempt, request, timeout, self.tokens.advice())
        except SecretsManagementError as error:
            error.outcome_unknown |= rejection.outcome_unknown
            if error.reason == "request-reused":
                # The cluster repeats an answer only for the same token, and a new request ID could apply the change twice.
                error.args = (
                    "the change may have been made, but the token was replaced before its answer arrived; read to check",
                )
                error.outcome_unknown = True
            raise

    async def _retry(
        self, attempt: Callable[[Request, int], Awaitable[T]], request: Request, timeout: float, token_advice: str
    ) -> T:
        addresses, headers = self.settings.addresses, request.headers
        is_change = request.method != "GET" and not _READ_FOLDERS.fullmatch(request.url)
        deadline = time.monotonic() + timeout
        busy_backoff = Backoff(*_BUSY_LOGIN_SECONDS)
        failures: dict[str, NetworkError | _Problem] = {}
        maybe_done, backoff, attempts = False, Backoff(_BACKOFF_SECONDS_MIN, _BACKOFF_SECONDS_MAX), 0
        while True:
            if self.is_closed:
                raise SecretsManagementError("the client is closed", reason="closed", outcome_unknown=maybe_done and is_change)
            node, pause = self.nodes.preferred if attempts else self.nodes.first(), 0.0
            url = f"{addresses[node]}/api/v1{request.url}"
            limit = request.timeout or _attempt_timeout(request.url, len(addresses), timeout, deadline - time.monotonic())
            _log.debug("%s %s (request %s)", request.method, url, headers["idempotency-key"])
            try:
                return await attempt(Request(request.method, url, self.timelines.add_to(headers), request.body, limit), node)
            except NetworkError as error:
                failures[addresses[node]] = error
                maybe_done |= error.maybe_sent
            except _Problem as problem:
                document = problem.document
                if not _is_transient(document):
                    advice = token_advice if document["reason"] == "unauthenticated" else ""
                    refusal = from_problem(document, headers["idempotency-key"], advice)
                    # Unless the refusal is final, an earlier attempt may still arrive and be applied.
                    maybe_done &= document.get("final_for") != headers["idempotency-key"]
                    refusal.outcome_unknown = is_change and (maybe_done or refusal.outcome_unknown)
                    raise refusal from None
                failures[addresses[node]] = problem
                maybe_done |= document.get("outcome") == "unknown" or document["status"] in (502, 504)
                pause = document.get("retry_after_ms", 0) / 1000
                if document.get("code") == "login-overload":
                    # Keep the node and the connection: pods behind one address share a limit on TLS handshakes.
                    pause, headers = max(pause, busy_backoff.next()), request.headers
                elif len(addresses) == 1 and not pause:
                    # Behind a load balancer, only a new connection reaches another node.
                    headers = {**headers, "connection": "close"}
            if not pause:
                self.nodes.failed(node)
            attempts += 1
            if attempts % len(addresses) == 0:
                pause = max(pause, backoff.next())
            untrusted = sum(isinstance(failure, NetworkError) and failure.is_untrusted for failure in failures.values())
            if untrusted == len(addresses) or time.monotonic() + pause >= deadline:
                raise _exhausted(failures, headers["idempotency-key"], maybe_done and is_change)
            await self.runtime.sleep(pause)
            if request.url.startswith("/login/"):
                # The cluster does not repeat the answer to a login, so each attempt is a request of its own.
                headers = {**headers, "idempotency-key": _request_id()}


def _attempt_timeout(target: str, nodes: int, timeout: float, remaining: float) -> float:
    """A node that hangs must leave time for two others. A login gets most of it, as a new attempt loses its place in line."""
    share = timeout / min(nodes, 3)
    if nodes > 1 and target in _QUEUED_LOGINS:
        share = max(remaining * 2 / 3, share / 2)
    return max(min(share, remaining), _BACKOFF_SECONDS_MIN)


def _request(method: str, target: str, body: Mapping[str, Any] | None, token: str | None, timeout: float) -> Request:
    headers = {"user-agent": _USER_AGENT, "idempotency-key": _request_id(), **risk_headers()}
    if token:
        headers["authorization"] = f"Bearer {token}"
    if body is not None:
        headers["content-type"] = "application/json"
    return Request(method, target, headers, None if body is None else _wire.body(body), timeout)


def _request_id() -> str:
    """A random UUID (RFC 9562, version 4). Importing `uuid` for it would add about a tenth to the time of `import holdfast`."""
    digits = os.urandom(16).hex()
    variant = "89ab"[int(digits[16], 16) % 4]
    return f"{digits[:8]}-{digits[8:12]}-4{digits[13:16]}-{variant}{digits[17:20]}-{digits[20:]}"


def _document(content: bytes) -> Json:
    try:
        document = json.loads(content)
    except ValueError:
        return {}
    return cast("Json", document) if isinstance(document, dict) else {}


def _is_transient(problem: Json) -> bool:
    # `sealed` is an environment that an operator has sealed: all nodes say the same. A sealed node is `unavailable`.
    return problem["reason"] == "rules-moved" or (problem["status"] in _RETRIED_STATUSES and problem["reason"] != "sealed")


def _exhausted(failures: dict[str, NetworkError | _Problem], request_id: str, maybe_done: bool) -> SecretsManagementError:
    problems = [failure.document for failure in failures.values() if isinstance(failure, _Problem)]
    if refusal := next((problem for problem in problems if problem["status"] < 500), None):
        return from_problem({**refusal, "outcome": "unknown" if maybe_done else None}, request_id)
    causes = "; ".join(
        f"{address}: {failure.document.get('detail') if isinstance(failure, _Problem) else failure}"
        for address, failure in failures.items()
    )
    if all(isinstance(failure, NetworkError) and failure.is_untrusted for failure in failures.values()):
        return misconfigured(f"the server's certificate is not trusted ({causes}); check ca_file or HOLDFAST_CA_FILE")
    # The code has to match the error's reason.
    unavailable = [problem for problem in problems if problem["reason"] == "unavailable"]
    cause: Json = unavailable[-1] if unavailable else {}
    return BackendUnavailableError(
        f"the cluster is unavailable ({causes})" + ("; the change may have been made" if maybe_done else ""),
        reason="unavailable",
        code=cause.get("code", ""),
        fields=cause.get("fields"),
        status=problems[-1]["status"] if problems else None,
        request_id=request_id,
        outcome_unknown=maybe_done,
    )

"""CI pipelines: a job exchanges its identity token for secrets that it can use for one run."""

import builtins
import json
import logging
import os
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Generic, Literal, TypeAlias

from .. import _wire
from .._auth import Credential, read_credential
from .._errors import AccessDeniedError, SecretsManagementError
from .._models import parse
from .._pipeline_models import ClientT, Deployment, OpenedRun, Pipeline, PipelineJob, PipelineRun
from .._secret import Secret
from .._transport import Transport
from .._wire import Duration, Json

Outcome: TypeAlias = Literal["succeeded", "failed", "cancelled"]

_log = logging.getLogger("holdfast")
_RUNS = "/pipeline-runs"
_PAGE_RUNS = 1000
# Several renewals in a row may fail, as during a leader election, before the run is abandoned.
_RENEWALS_PER_HEARTBEAT = 6


class AsyncPipelines(Generic[ClientT]):
    """`AsyncClient.pipelines`."""

    def __init__(self, transport: Transport, connect: Callable[[Secret, str], tuple[ClientT, Transport]]) -> None:
        self._transport = transport
        self._connect = connect

    async def put(
        self,
        name: str,
        *,
        issuer: Literal["github", "gitlab", "buildkite", "circleci", "other"],
        repository_id: int | str | None = None,
        bound_claims: Mapping[str, str | Sequence[str]] | None = None,
        read_folders: Sequence[str] = (),
        write_folders: Sequence[str] = (),
        policies: Sequence[str] = (),
        ttl: Duration | None = None,
        hold: Duration = 0,
        url: str | None = None,
        jwks_url: str | None = None,
        jwks: str | None = None,
        audiences: Sequence[str] = (),
        allow_pull_requests: bool = False,
        bound_cidrs: Sequence[str] = (),
        proxies: Sequence[str] = (),
    ) -> Pipeline:
        """Creates or replaces a pipeline in the client's environment.

        Args:
            issuer: The CI system. It gives the defaults of `url` (the `iss` claim), `jwks_url` and `audiences`.
            repository_id: The id of the repository or project. It, or the id of its owner, must be bound.
            bound_claims: Patterns in which `*` stands for any text. A list matches any one of its items. A ref or an
                environment must be among the claims; `{"ref": "*"}` admits every branch.
            read_folders: Folders whose secrets a run gets. `/` is the whole environment.
            write_folders: Folders in which a run may read, create, update and delete secrets.
            policies: Further policies of a run, such as one for dynamic credentials.
            ttl: The longest run, by default one hour.
            hold: How long a failed run keeps read access.
            jwks: A JSON Web Key Set, instead of `jwks_url`.
            allow_pull_requests: Also accept jobs that a pull request started. Their code or input may come from a fork.
            proxies: Credential proxies that a run may use. Only `holdfast pipeline run` passes a program's calls to them.
        """
        if any(isinstance(items, str) for items in (read_folders, write_folders, policies, audiences, bound_cidrs, proxies)):
            raise TypeError("read_folders, write_folders, policies, audiences, bound_cidrs and proxies are lists, not strings")
        # Empty text usually comes from an unset variable, and must not widen the pipeline.
        if "" in (*read_folders, *write_folders):
            raise ValueError("a folder is empty; name one, or pass '/' for the whole environment")
        if repository_id == "":
            raise ValueError("repository_id is empty")
        claims = (bound_claims or {}).items()
        body = {
            "environment": self._transport.environment,
            "issuer": issuer,
            "repository_id": None if repository_id is None else str(repository_id),
            "bound_claims": {claim: wanted if isinstance(wanted, str) else json.dumps([*wanted]) for claim, wanted in claims},
            "read_folders": [folder.removeprefix("/") for folder in read_folders],
            "write_folders": [folder.removeprefix("/") for folder in write_folders],
            "policies": [*policies],
            "ttl_ms": _wire.positive_ms(ttl, "ttl"),
            "hold_ms": _wire.milliseconds(hold),
            "url": url,
            "jwks_url": jwks_url,
            "jwks": jwks,
            "audiences": [*audiences],
            "allow_pull_requests": allow_pull_requests,
            "bound_cidrs": [*bound_cidrs],
            "proxies": [*proxies],
        }
        return parse(Pipeline, await self._transport.call("PUT", _route(name), body))

    async def list(self) -> builtins.list[Pipeline]:
        """The pipelines of all environments."""
        return [parse(Pipeline, pipeline) for pipeline in (await self._transport.call("GET", "/pipelines"))["pipelines"]]

    async def delete(self, name: str) -> None:
        """Deletes a pipeline, and ends its runs."""
        await self._transport.call("DELETE", _route(name))

    @asynccontextmanager
    async def run(
        self, name: str, jwt: Credential, *, heartbeat: Duration | None = 120
    ) -> AsyncGenerator[PipelineJob[ClientT], None]:
        """Opens a run for a `with` block (`async with` for `AsyncClient`), and ends it with the block's outcome.

            with client.pipelines.run("shop", os.environ["HOLDFAST_ID_TOKEN"]) as job:
                password = job.client.get("app/db-password").reveal()

        The token is renewed in the background, so the run is abandoned at most `heartbeat` after the process dies. With None,
        it lasts for the pipeline's TTL. A failure to end the run is logged, and does not replace the result of the block.
        """
        opened = await self.begin(name, jwt, heartbeat=heartbeat)
        outcome: Outcome = "succeeded"
        try:
            client, transport = self._connect(opened.token, opened.run.environment)
            try:
                if heartbeat is not None:
                    transport.runtime.spawn(lambda: _keep_alive(transport, opened.run.id, _wire.seconds(heartbeat)))
                yield PipelineJob(opened.token, opened.run, opened.read_folders, opened.write_folders, client)
            finally:
                # The heartbeat stops first: renewing the token of a held run is denied, and denials raise alerts.
                await transport.close()
        except BaseException as error:
            outcome = _outcome(error)
            raise
        finally:
            await self._finish(opened, outcome)

    async def begin(self, name: str, jwt: Credential, *, heartbeat: Duration | None = None) -> OpenedRun:
        """Opens a run. The client needs no token, and each identity token (text, a `Path` or a function) opens one run.

        With `heartbeat`, the run is abandoned unless the caller keeps renewing its token within that time.
        """
        route, heartbeat_ms = f"{_route(name)}/runs", _wire.positive_ms(heartbeat, "heartbeat")
        body = {
            "jwt": await self._transport.runtime.offload(lambda: read_credential(jwt).strip()),
            # With it, a retry after a lost response gets the same run, and is not refused as a second use of the token.
            "retry_key": os.urandom(32).hex(),
            "heartbeat_ms": heartbeat_ms,
        }
        answer = await self._transport.post_as(route, body, None)
        run = _run(answer["run"])
        if proxies := answer.get("proxies"):
            message = "pipeline %s has the proxies %s; to use them, start the program with `holdfast pipeline run`"
            _log.warning(message, name, ", ".join(proxies))
        return OpenedRun(Secret(f"pipeline-runs/{run.id}", answer["token"]), run, answer["read_folders"], answer["write_folders"])

    async def end(self, run_id: int, outcome: Outcome, *, hold: bool = True) -> PipelineRun:
        """Ends a run, and revokes its token and leases. A failed run is first held for reading, unless `hold` is false."""
        return await self._act(run_id, "end", {"outcome": outcome, "no_hold": not hold})

    async def release(self, run_id: int) -> PipelineRun:
        """Ends the hold of a failed run early."""
        return await self._act(run_id, "release", {})

    async def record_deployment(
        self, run_id: int, record: int, result: Literal["verifying", "verified", "rolled-back", "not-rolled-back"]
    ) -> PipelineRun:
        """Records what became of the write whose `index` is `record`. Only a client with the run's token can."""
        return await self._act(run_id, "deployments", {"record": record, "result": result})

    async def runs(
        self, pipeline: str | None = None, *, open_only: bool = False, before: int | None = None, limit: int | None = 100
    ) -> builtins.list[PipelineRun]:
        """The runs with an id below `before`, the newest first; all that the cluster remembers if `limit` is None."""
        runs: builtins.list[PipelineRun] = []
        while (count := _PAGE_RUNS if limit is None else min(_PAGE_RUNS, limit - len(runs))) > 0:
            query = {"pipeline": pipeline, "open_only": open_only, "before": runs[-1].id if runs else before, "limit": count}
            page = await self._transport.call("GET", _RUNS + _wire.query(query))
            runs += map(_run, page["runs"])
            if not page["more"]:
                break
        return runs

    async def get_run(self, run_id: int) -> PipelineRun:
        """One run. `audit.query(accessor=run.accessor)` lists its reads and writes."""
        return _run(await self._transport.call("GET", f"{_RUNS}/{run_id:d}"))

    async def _act(self, run_id: int, action: str, body: Json) -> PipelineRun:
        return _run(await self._transport.call("POST", f"{_RUNS}/{run_id:d}/{action}", body))

    async def _finish(self, opened: OpenedRun, outcome: Outcome) -> None:
        try:
            await self._transport.post_as(f"{_RUNS}/{opened.run.id}/end", {"outcome": outcome}, opened.token.reveal())
        except SecretsManagementError as error:
            # A rejected token means that the run has already ended.
            if error.reason != "unauthenticated":
                _log.warning("cannot end pipeline run %d, so it keeps its access until it expires: %s", opened.run.id, error)


async def _keep_alive(transport: Transport, run_id: int, heartbeat: float) -> None:
    while True:
        await transport.runtime.sleep(heartbeat / _RENEWALS_PER_HEARTBEAT)
        try:
            await transport.call("POST", "/tokens/self/renew", {})
        except AccessDeniedError as error:
            _log.warning("pipeline run %d has expired or was ended: %s", run_id, error)
            return
        except SecretsManagementError as error:
            _log.info("cannot renew the token of pipeline run %d, and will try again: %s", run_id, error)


def _outcome(error: BaseException) -> Outcome:
    if isinstance(error, SystemExit):
        return "succeeded" if error.code in (None, 0) else "failed"
    # KeyboardInterrupt and asyncio's CancelledError are not subclasses of Exception.
    return "failed" if isinstance(error, Exception) else "cancelled"


def _route(name: str) -> str:
    return f"/pipelines/{_wire.url_path(name)}"


def _run(document: Json) -> PipelineRun:
    return parse(PipelineRun, document, deployments=[parse(Deployment, deployment) for deployment in document["deployments"]])

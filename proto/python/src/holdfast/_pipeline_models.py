"""What pipeline calls return. A time is None until its step has happened."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Generic, TypeVar

from ._secret import Secret

ClientT = TypeVar("ClientT")


@dataclass(frozen=True)
class Pipeline:
    """Which CI jobs may open a run, and what a run may read and write. An empty folder name means the whole environment."""

    name: str
    environment: str
    issuer: str
    url: str
    jwks_url: str
    jwks: str
    audiences: list[str]
    bound_claims: dict[str, str]
    allow_pull_requests: bool
    read_folders: list[str]
    write_folders: list[str]
    policies: list[str]
    bound_cidrs: list[str]
    ttl_ms: int
    hold_ms: int
    updated_at: datetime
    owner: str | None = None
    owner_state: str | None = None
    paused: bool | None = None
    proxies: list[str] = field(default_factory=list[str])


@dataclass(frozen=True)
class Deployment:
    """A write of a run, by its audit record. `result` is `verifying`, `verified`, `rolled-back` or `not-rolled-back`."""

    record: int
    result: str


@dataclass(frozen=True)
class PipelineRun:
    """One run of a CI job. A field that the CI system's identity token does not fill is empty.

    `state` is `running`, `held` or `ended`. `outcome` is `succeeded`, `failed`, `cancelled`, `abandoned`, or empty while it runs.
    """

    id: int
    pipeline: str
    environment: str
    state: str
    outcome: str
    accessor: str
    repository: str
    git_ref: str
    commit: str
    actor: str
    ci_run: str
    attempt: str
    ci_job: str
    started_at: datetime
    expires_at: datetime
    ended_at: datetime | None
    hold_ends_at: datetime | None
    revoked_at: datetime | None
    deployments: list[Deployment]


@dataclass(frozen=True)
class OpenedRun:
    """A run as it was when it began, with its token and its pipeline's folders."""

    token: Secret
    run: PipelineRun
    read_folders: list[str]
    write_folders: list[str]


@dataclass(frozen=True)
class PipelineJob(OpenedRun, Generic[ClientT]):
    """What `pipelines.run` gives its block. `client` has the run's token and environment, and no cache."""

    client: ClientT

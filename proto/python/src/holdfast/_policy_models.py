"""What calls about policies return."""

from dataclasses import dataclass


@dataclass(frozen=True)
class PolicyDifference:
    """A permission that the holders of these policies gain or lose. If `native` is set, it concerns only gRPC and REST."""

    policies: list[str]
    gained: bool
    native: bool
    path: str
    capabilities: list[str]


@dataclass(frozen=True)
class PolicyUpgrade:
    """The policies that wait for a confirmation. `problems` names those that must be written again instead."""

    policies: list[str]
    differences: list[PolicyDifference]
    notes: list[str]
    problems: list[str]
    truncated: bool

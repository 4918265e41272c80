"""How a program accepts the risks for which the cluster would refuse a change."""

from collections.abc import Generator
from contextlib import contextmanager
from contextvars import ContextVar

_accepted: ContextVar[tuple[str, ...]] = ContextVar("holdfast_accepted_risks", default=())


@contextmanager
def accept_risks(kind: str, *kinds: str) -> Generator[None, None, None]:
    """Accepts these kinds of risks, or `"all"`, for the calls that this thread or task makes inside the block.

    A change with any other risk raises `SecretsManagementError` with the code `unaccepted-risk`. Its `fields["kinds"]` has the
    missing kinds, separated by commas.

    Example:
        with holdfast.accept_risks("safeguard"):
            client.audit_streams.delete("siem")
    """
    token = _accepted.set((*_accepted.get(), kind, *kinds))
    try:
        yield
    finally:
        _accepted.reset(token)


def risk_headers() -> dict[str, str]:
    kinds = _accepted.get()
    return {"holdfast-accept-risks": ",".join(kinds)} if kinds else {}

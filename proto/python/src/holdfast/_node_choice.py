"""Which node a request goes to.

A client stays with a node while it answers. The header `holdfast-leader` allows two refinements: with few
requests in flight the client moves to the leader, which saves a hop, and it spreads further requests over all nodes.
"""

import random
import time
from collections.abc import Sequence

# Requests in flight beyond this many are spread.
_FEW_REQUESTS = 8
# Hints needed before the client acts on them. For fewer requests, another TLS handshake costs more than it saves.
_HINTS_MIN = 16
# For this long a node that failed is used only for failover.
_FAILED_SECONDS = 300.0
# For this long a busy leader is not preferred.
_BUSY_SECONDS = 30.0


class NodeChoice:
    """Nodes are positions in the client's addresses. It takes no lock: a race between threads costs at most one extra hop."""

    def __init__(self, addresses: Sequence[str]) -> None:
        # Clients start at different nodes.
        self.preferred = random.randrange(len(addresses))
        self.in_flight: set[object] = set()
        self._positions = {address.rstrip("/").rpartition("/")[2]: node for node, address in enumerate(addresses)}
        self._failed_until = [0.0] * len(addresses)
        self._busy_until = 0.0
        self._hints = 0
        self._turn = 0

    def first(self) -> int:
        """The node for the first attempt of a request that is already counted in `in_flight`."""
        if len(self.in_flight) <= _FEW_REQUESTS or self._hints < _HINTS_MIN:
            return self.preferred
        self._turn = node = self._next_working(self._turn)
        return node

    def failed(self, node: int) -> None:
        self._failed_until[node] = time.monotonic() + _FAILED_SECONDS
        if self.preferred == node:
            self.preferred = (node + 1) % len(self._failed_until)

    def answered(self, node: int, hint: str | None) -> None:
        self._failed_until[node] = 0.0
        if hint is None:
            return
        self._hints += 1
        now = time.monotonic()
        if now < self._busy_until:
            return
        if hint == "busy":
            self._busy_until = now + _BUSY_SECONDS
            # At random, or all clients of a busy leader would move to the same node.
            self.preferred = self._next_working(random.randrange(len(self._failed_until)))
            return
        leader = node if hint == "self" else self._positions.get(hint)
        if leader is not None and self._hints >= _HINTS_MIN and now >= self._failed_until[leader]:
            self.preferred = leader

    def _next_working(self, after: int) -> int:
        count, now = len(self._failed_until), time.monotonic()
        nodes = ((after + step) % count for step in range(1, count + 1))
        return next((node for node in nodes if now >= self._failed_until[node]), self.preferred)

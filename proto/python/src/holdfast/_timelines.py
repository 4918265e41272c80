"""The timelines that a client has seen.

Requests name them in the header `holdfast-timeline`, and nodes of a replaced timeline refuse those requests.
"""

import re
from collections.abc import Callable

HEADER = "holdfast-timeline"
# CLUSTER.EPOCH.SUPERSEDED.FORK. A later release may add fields.
_FORMAT = r"([0-9a-f]{32})\.([0-9]{1,10})\.[0-9]{1,10}\.([0-9]{1,20})"
_TIMELINES_MAX = 16


class Timelines:
    """It takes no lock, so that it survives a fork: threads only add timelines, and a node checks all that a request names."""

    def __init__(self) -> None:
        self._epochs: dict[str, int] = {}
        self._has_answers = False
        # The epoch that this client last moved to, and the last record that it shares with its parent.
        self.last_switch = (0, 0)
        self.on_switch: Callable[[], None] = lambda: None

    def add_to(self, headers: dict[str, str]) -> dict[str, str]:
        return {**headers, HEADER: ",".join(self._epochs.copy())} if self._epochs else headers

    def observe(self, status: int, header: str | None) -> None:
        if header and header not in self._epochs and (found := re.match(_FORMAT, header)):
            known, epoch = self._epochs.copy(), int(found[2])
            if all(other < epoch for name, other in known.items() if name.startswith(found[1])):
                self._epochs[found[0]] = epoch
                if len(known) >= _TIMELINES_MAX:
                    self._epochs.pop(next(iter(known)), None)
                if self._has_answers:
                    self.last_switch = (epoch, int(found[3]))
                    self.on_switch()
        self._has_answers |= status < 300

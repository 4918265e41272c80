"""A cluster with its voters in one region and standby members in another."""

import json
from collections.abc import Iterable
from typing import Any

from .cluster import Cluster, node_flags
from .link import Link


class Regions:
    """Puts a `link` between `cluster`, which has never run, and a second region. Clients reach both regions without delay.

    A `with` block starts the voters and adds the standbys. Commands go to the primary until `use` names other nodes.
    """

    def __init__(self, cluster: Cluster, standbys: int = 3, round_trip: float = 0.08) -> None:
        self.cluster, self.primary = cluster, cluster.ids
        self.standbys = range(self.primary.stop, self.primary.stop + standbys)
        self.link = Link(cluster.home / "link", round_trip)
        self._place(self.primary)
        self.use(self.primary)

    def __enter__(self) -> "Regions":
        try:
            self.cluster.start()
            self.add_standbys(self.standbys)
            self.cluster.settled()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.stop()
        self.link.close()

    def addresses(self, nodes: Iterable[int]) -> str:
        """The value of `--addr` for these nodes."""
        return ",".join(f"https://{self.cluster.address(node)}" for node in nodes)

    def use(self, nodes: Iterable[int]) -> None:
        self.cluster.variables["HOLDFAST_ADDR"] = self.addresses(nodes)

    def add_standbys(self, nodes: range) -> None:
        """Creates and starts these nodes, and waits until they have caught up. Ids beyond `standbys` are in the first region."""
        cluster = self.cluster
        cluster.run("kit", "--out", cluster.kit, "--add", *node_flags(nodes), program="holdfastd")
        self._place(nodes)
        cluster.launch(*nodes)
        cluster.ids = range(cluster.ids.start, nodes.stop)
        for node in nodes:
            addresses = [f"--peer-address={cluster.address(node, 'peer')}", f"--client-address={cluster.address(node)}"]
            cluster.run("cluster", "standby", "add", str(node), f"--zone=z{node}", *addresses)
        cluster.wait(*nodes)

    def promote(self, *flags: str) -> Any:
        """Runs the promotion against the standbys. Without `--i-accept-loss` it is a preview."""
        key = self.cluster.config(self.standbys[0]).with_name("seal.key").read_text()
        command = ["--addr", self.addresses(self.standbys), "cluster", "standby", "promote", "-o", "json", *flags]
        return json.loads(self.cluster.run(*command, stdin=key))

    def _place(self, nodes: range) -> None:
        for node in nodes:
            region = int(node in self.standbys)
            self.cluster.node_variables.setdefault(node, {}).update(self.link.variables(region))
            for kind in ("client", "peer"):
                self.link.place(int(self.cluster.address(node, kind).rpartition(":")[2]), region)

"""Measures three voters with three standbys 80 ms away. Run it with standby.sh.

A control cluster without standbys gets the same load at the same time. So the machine's noise, and the CPU and disk time of
standbys that would have machines of their own, affect both alike. The voters' CPU time is reported separately.
"""

import http.client
import json
import multiprocessing
import os
import random
import ssl
import statistics
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster-tests"))
import testkit

LAG_SECONDS_MAX = 1
COST_PERCENT_MAX = 10
PROMOTION_SECONDS_MAX = 10
ROUND_TRIP, SLOW_ROUND_TRIP = 0.08, 0.8
CALLERS = 8
TRANSACTION_ITEMS = 100
VALUE = {"value": os.urandom(512).hex()}


class Node(NamedTuple):
    address: str
    ca_file: Path
    token: str

    @staticmethod
    def of(cluster: testkit.Cluster, node: int) -> "Node":
        return Node(cluster.address(node), cluster.ca_file, cluster.root_token)


class Client:
    def __init__(self, node: Node) -> None:
        self._headers = {"authorization": f"Bearer {node.token}", "content-type": "application/json"}
        self._connection = http.client.HTTPSConnection(node.address, context=ssl.create_default_context(cafile=node.ca_file))

    def open(self, method: str, path: str, body: object = None) -> http.client.HTTPResponse:
        content = json.dumps(body) if body else None
        self._connection.request(method, f"/api/v1/environments/development/{path}", content, self._headers)
        response = self._connection.getresponse()
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.read().decode()}")
        return response

    def call(self, method: str, path: str, body: object = None) -> Any:
        return json.load(self.open(method, path, body))


class Sample(NamedTuple):
    is_write: bool
    record: int
    answered: float
    seconds: float


def load(nodes: list[Node], seconds: int, rate: int) -> list[list[Sample]]:
    """Reads and writes in equal parts, arriving at random. Latency counts from the time at which a request was due."""
    start = time.monotonic() + 1

    def caller(node: Node, number: int) -> list[Sample]:
        client, path, due, samples = Client(node), f"secrets/load/{number}", start, list[Sample]()
        client.call("PUT", path, VALUE)
        while (due := due + random.expovariate(rate / CALLERS)) < start + seconds:
            time.sleep(max(0, due - time.monotonic()))
            is_write = len(samples) % 2 == 0
            answer = client.call("PUT", path, VALUE) if is_write else client.call("GET", path)
            samples.append(Sample(is_write, answer["index"], now := time.monotonic(), now - due))
        return samples

    with ThreadPoolExecutor(CALLERS * len(nodes)) as pool:
        running = [[pool.submit(caller, node, number) for number in range(CALLERS)] for node in nodes]
        return [[sample for one in callers for sample in one.result()] for callers in running]


def p99(values: list[float]) -> float:
    return statistics.quantiles(values, n=100, method="inclusive")[-1]


def voters_cpu_seconds(cluster: testkit.Cluster) -> float:
    stats = [Path(f"/proc/{cluster.nodes[node].pid}/stat").read_text().rsplit(")", 1)[1].split() for node in (1, 2, 3)]
    return sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def compare(name: str, clusters: list[testkit.Cluster], seconds: int, rate: int) -> tuple[float, list[Sample]]:
    """Prints a row. Returns the percentage that standbys add to the p99, and the samples of their cluster."""
    leaders = [Node.of(cluster, cluster.leader()) for cluster in clusters]
    before = [voters_cpu_seconds(cluster) for cluster in clusters]
    # In another process, because the proxy runs in this one.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        samples = pool.submit(load, leaders, seconds, rate).result()
    cpu, control_cpu = (voters_cpu_seconds(cluster) - used for cluster, used in zip(clusters, before, strict=True))
    own, control = (1000 * p99([sample.seconds for sample in side]) for side in samples)
    cost, cpu_cost = 100 * (own / control - 1), 100 * (cpu / control_cpu - 1)
    print(f"{name}: p99 {own:.2f} ms, control {control:.2f} ms, {cost:+.1f} %; voters' CPU {cpu_cost:+.0f} %", flush=True)
    return cost, samples[0]


def measure_lag(regions: testkit.Regions, control: testkit.Cluster, seconds: int, rate: int) -> float:
    """From a write's response until watches on all standbys have shown it."""
    seen: dict[int, dict[int, float]] = {node: {} for node in regions.standbys}

    def watch(node: int, events: http.client.HTTPResponse) -> None:
        with events:
            for event in map(json.loads, events):
                if event["path"] == "load/end":
                    return
                seen[node].setdefault(event["index"], time.monotonic())

    streams = {node: Client(Node.of(regions.cluster, node)).open("GET", "watch?prefix=load/") for node in seen}
    watchers = [threading.Thread(target=watch, args=stream, daemon=True) for stream in streams.items()]
    for watcher in watchers:
        watcher.start()
    _, samples = compare("standbys 80 ms away", [regions.cluster, control], seconds, rate)
    Client(Node.of(regions.cluster, 1)).call("PUT", "secrets/load/end", VALUE)
    for watcher in watchers:
        watcher.join()
    lags = [max(times[one.record] for times in seen.values()) - one.answered for one in samples if one.is_write]
    print(f"lag of {len(lags)} writes: median {statistics.median(lags):.3f} s, p99 {p99(lags):.3f} s, max {max(lags):.3f} s")
    return p99(lags)


def measure_promotion(regions: testkit.Regions, secrets: int) -> float:
    """From the start of the command until the last secret is read and another is written. The primary is silent."""
    cluster = regions.cluster
    client = Client(Node.of(cluster, cluster.leader()))
    for first in range(0, secrets, TRANSACTION_ITEMS):
        numbers = range(first, min(first + TRANSACTION_ITEMS, secrets))
        client.call("POST", "transactions", {"items": [{"path": f"fill/{number}", "put": VALUE} for number in numbers]})
    cluster.wait(*regions.standbys)
    regions.link.cut()
    cluster.kill(*regions.primary)
    start = time.monotonic()
    client = Client(Node.of(cluster, regions.promote("--i-accept-loss")["node"]))
    client.call("GET", f"secrets/fill/{secrets - 1}")
    client.call("PUT", "secrets/promoted", VALUE)
    seconds = time.monotonic() - start
    print(f"promotion with {secrets:,} secrets of 1 KiB: {seconds:.1f} s")
    return seconds


def main(seconds: int = 30, secrets: int = 100_000, rate: int = 200) -> int:
    with testkit.Regions(testkit.Cluster(3, shipped_defaults=True), round_trip=ROUND_TRIP) as regions:
        if seconds == 0:
            return int(measure_promotion(regions, secrets) >= PROMOTION_SECONDS_MAX)
        with testkit.Cluster(3, shipped_defaults=True) as control:
            lag = measure_lag(regions, control, seconds, rate)
            regions.link.round_trip = SLOW_ROUND_TRIP
            slow, _ = compare("slow standbys, 800 ms away", [regions.cluster, control], seconds, rate)
            regions.link.cut()
            dead, _ = compare("dead standbys", [regions.cluster, control], seconds, rate)
        regions.link.round_trip = ROUND_TRIP
        regions.link.reconnect()
        regions.cluster.wait(*regions.standbys)
        promotion = measure_promotion(regions, secrets)
    return int(lag >= LAG_SECONDS_MAX or max(slow, dead) >= COST_PERCENT_MAX or promotion >= PROMOTION_SECONDS_MAX)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))

"""Measures how long a change takes to reach many watchers of a three-node cluster whose leader is killed halfway.

Each watcher has its own connections. Only some are SDK clients (--sdk), because a thousand of them in one process would measure
that process instead of the cluster. Times run from just before the write is sent, so they include the election.
Exits 1 if a change is missed, repeated or out of order, or if the 99th percentile is a second or more.
"""

import argparse
import asyncio
import gc
import resource
import ssl
import sys
import time
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field

from socket_watcher import SocketWatcher
from testkit import Cluster

import holdfast


class SdkWatcher:
    def __init__(self, cluster: Cluster) -> None:
        self._client = holdfast.AsyncClient(profile=cluster.profile, environment="development", cache_ttl=0, timeout=30)

    async def versions(self, prefix: str, after: int) -> AsyncGenerator[int, None]:
        async with aclosing(self._client.watch(prefix, after=after)) as changes:
            async for change in changes:
                yield change.versions[0]

    async def read(self, path: str) -> tuple[int, str]:
        secret = await self._client.get(path)
        return secret.version, secret.reveal()

    async def close(self) -> None:
        await self._client.close()


@dataclass
class Watcher:
    client: SdkWatcher | SocketWatcher
    versions: list[int] = field(default_factory=list[int])
    arrivals: list[float] = field(default_factory=list[float])

    async def run(self, after: int, reads: bool) -> None:
        async with aclosing(self.client.versions("app", after)) as versions:
            async for version in versions:
                if reads:
                    newest, value = await self.client.read("app/key")
                    assert newest >= version and value == f"value {newest}"
                self.versions.append(version)
                self.arrivals.append(time.monotonic())


async def catch_up(watchers: list[Watcher], count: int) -> None:
    deadline = time.monotonic() + 60
    for watcher in watchers:
        while len(watcher.versions) < count and time.monotonic() < deadline:  # noqa: ASYNC110 (no event for each watcher)
            await asyncio.sleep(0.05)


async def measure(cluster: Cluster, count: int, sdk: int, changes: int, interval: float, reads: bool) -> bool:
    context = ssl.create_default_context(cafile=cluster.ca_file)

    def connect(number: int) -> SdkWatcher | SocketWatcher:
        return SdkWatcher(cluster) if number < sdk else SocketWatcher(cluster.addresses, context, cluster.root_token)

    writer = holdfast.Client(profile=cluster.profile, environment="development", timeout=30)
    sent: list[float] = []

    def write(version: int) -> None:
        sent.append(time.monotonic())
        writer.put("app/key", f"value {version}")

    # The first version is not measured: it shows that all watchers are connected.
    start = writer.put("start", "x").index
    write(1)
    watchers = [Watcher(connect(number)) for number in range(count)]
    tasks: list[asyncio.Task[None]] = []
    for first in range(0, count, 50):
        tasks += [asyncio.create_task(watcher.run(start, reads)) for watcher in watchers[first : first + 50]]
        await catch_up(watchers[first : first + 50], 1)
    # Collecting the garbage of a thousand clients in one process would stall them all.
    gc.disable()
    killed_at = changes // 2
    for number in range(changes):
        await asyncio.sleep(interval)
        if number == killed_at:
            await asyncio.to_thread(lambda: cluster.kill(cluster.leader()))
        await asyncio.to_thread(write, number + 2)
    await catch_up(watchers, changes + 1)
    for task in tasks:
        task.cancel()
    errors = [result for result in await asyncio.gather(*tasks, return_exceptions=True) if isinstance(result, Exception)]
    for watcher in watchers:
        await watcher.client.close()
    writer.close()

    complete = [watcher for watcher in watchers if watcher.versions == list(range(1, changes + 2))]
    print(f"{len(complete)} of {count} watchers ({min(sdk, count)} SDK clients) got all {changes} changes once and in order")
    if errors:
        print(f"{len(errors)} watchers failed; the first with {errors[0]!r}")
    if not complete:
        return False
    delays = [[watcher.arrivals[n] - sent[n] for watcher in complete] for n in range(1, changes + 1)]
    print("time until a watcher has " + ("read the new value" if reads else "the event"))
    report("the change right after the kill", delays[killed_at])
    report("the other changes", [delay for one in delays[:killed_at] + delays[killed_at + 1 :] for delay in one])
    return report("all changes", [delay for one in delays for delay in one]) < 1 and len(complete) == count and not errors


def report(label: str, delays: list[float]) -> float:
    delays = sorted(delays)
    p50, p99 = delays[len(delays) // 2], delays[len(delays) * 99 // 100]
    print(f"  {label:32} p50 {p50 * 1000:5.0f} ms   p99 {p99 * 1000:5.0f} ms   max {delays[-1] * 1000:5.0f} ms")
    return p99


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--watchers", type=int, default=1000)
    parser.add_argument("--sdk", type=int, default=30, help="how many of them are SDK clients")
    parser.add_argument("--changes", type=int, default=20)
    parser.add_argument("--interval", type=float, default=1.5, help="seconds between changes")
    parser.add_argument("--events-only", action="store_true", help="do not read the value after each event")
    options = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    settings = [f"limits.streams_per_principal={options.watchers}"]
    with Cluster(3, *settings, shipped_defaults=True) as cluster:
        reads = not options.events_only
        is_met = asyncio.run(measure(cluster, options.watchers, options.sdk, options.changes, options.interval, reads))
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())

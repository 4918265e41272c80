"""Measures import time, and cached and uncached reads beside a bare HTTP call and hvac. Exits 1 if a target is missed."""

import argparse
import ssl
import statistics
import subprocess
import sys
import time
import timeit
from collections.abc import Callable
from importlib import import_module

import httpx2
from testkit import Cluster

import holdfast


def startup_ms(statement: str) -> float:
    """The fastest of several runs, each in a new interpreter."""
    program = f"import time; start = time.perf_counter(); {statement}; print(time.perf_counter() - start)"
    return min(float(subprocess.check_output([sys.executable, "-c", program])) for _ in range(7)) * 1000


def medians_us(calls: dict[str, Callable[[], object]], rounds: int) -> dict[str, float]:
    """The calls take turns, so that changes in the machine's load affect all alike."""
    times: dict[str, list[float]] = {name: [] for name in calls}
    for _ in range(rounds):
        for name, call in calls.items():
            start = time.perf_counter()
            assert call() == "hunter2"
            times[name].append(time.perf_counter() - start)
    return {name: statistics.median(seconds) * 1e6 for name, seconds in times.items()}


def measure(cluster: Cluster, rounds: int) -> bool:
    address = cluster.addresses[0]
    url = f"{address}/api/v1/environments/development/secrets/db"
    headers = {"authorization": f"Bearer {cluster.root_token}"}
    vault = import_module("hvac").Client(address, cluster.root_token, verify=str(cluster.ca_file))
    vault.sys.enable_secrets_engine("kv", path="bench", options={"version": "2"})
    kv = vault.secrets.kv.v2
    kv.create_or_update_secret("db", {"password": "hunter2"}, mount_point="bench")
    bare = httpx2.Client(verify=ssl.create_default_context(cafile=cluster.ca_file), headers=headers, trust_env=False)
    with (
        holdfast.Client(profile=cluster.profile, environment="development") as cached,
        holdfast.Client(profile=cluster.profile, environment="development", cache_ttl=0) as uncached,
        bare,
    ):
        uncached.put("db", {"password": "hunter2"})
        calls: dict[str, Callable[[], object]] = {
            "sdk": lambda: uncached.get("db").reveal("password"),
            "bare": lambda: bare.get(url).json()["value"]["password"],
            "hvac": lambda: kv.read_secret_version("db", None, "bench", True)["data"]["data"]["password"],
        }
        medians = medians_us(calls, rounds)
        cached.get("db")
        cached_us = min(timeit.repeat(lambda: cached.get("db").reveal("password"), number=2000, repeat=50)) / 2000 * 1e6
    import_ms = startup_ms("import holdfast")
    ready_ms = startup_ms(f"import holdfast; holdfast.Client(profile={str(cluster.profile)!r})")
    ratio = medians["sdk"] / medians["bare"]
    print(f"cached read               {cached_us:8.2f} µs   target: under 5")
    print(f"uncached read             {medians['sdk']:8.0f} µs   {ratio:.2f} times the bare call; target: at most 1.2")
    print(f"bare call with httpx2     {medians['bare']:8.0f} µs")
    print(f"hvac, same server         {medians['hvac']:8.0f} µs")
    print(f"import holdfast           {import_ms:8.0f} ms   target: under 100")
    print(f"import and first Client   {ready_ms:8.0f} ms")
    print(f"import hvac               {startup_ms('import hvac'):8.0f} ms")
    return cached_us < 5 and ratio <= 1.2 and import_ms < 100


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=1000)
    rounds = parser.parse_args().rounds
    with Cluster(1, shipped_defaults=True) as cluster:
        return 0 if measure(cluster, rounds) else 1


if __name__ == "__main__":
    sys.exit(main())

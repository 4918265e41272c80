"""What an outage of a store does to reads, and how long a failover takes. It needs a quiet machine to meet its targets.

HOLDFAST_STORES_ROUNDS: pairs of runs, one with the store up and one with it down (default: 6).
HOLDFAST_STORES_SECONDS: the length of each run (default: 15).
"""

import math
import multiprocessing
import os
import time
from concurrent.futures import ProcessPoolExecutor

from fixture import Api, StoreCase
from harness import Cluster, until

ROUNDS = int(os.environ.get("HOLDFAST_STORES_ROUNDS", "6"))
SECONDS = float(os.environ.get("HOLDFAST_STORES_SECONDS", "15"))
OUTAGES = {"timeout": "never answers", "reset": "closes every connection", "error": "answers 503"}
PUSHED, PULLED = ([f"{folder}/s{number}" for number in range(50)] for folder in ("app", "in"))
READERS = 4
WRITES_PER_SECOND = 5
MAX_CHANGE = 0.10
MAX_FAILOVER_SECONDS = 30


def read_for_a_while(home, environment):
    """Runs in a process of its own, so that the proxies in this one do not delay it. Returns the latencies in milliseconds."""
    api, latencies, end = Api(home, environment), [], time.perf_counter() + SECONDS
    paths = PUSHED + PULLED
    api.call("GET", f"secrets/{paths[0]}")
    while (began := time.perf_counter()) < end:
        api.call("GET", f"secrets/{paths[len(latencies) % len(paths)]}")
        latencies.append((time.perf_counter() - began) * 1000)
    api.close()
    return latencies


def p99(runs):
    latencies = sorted(latency for run in runs for latency in run)
    return latencies[math.ceil(len(latencies) * 0.99) - 1]


class Outage(StoreCase):
    def start_cluster(self):
        cluster = Cluster(3, shipped_defaults=True)
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def setUp(self):
        super().setUp()
        self.main, self.spare = self.store("vault", "main"), self.store("vault", "spare")
        self.api.put_many(dict.fromkeys(PUSHED, "first"))
        for path in PULLED:
            self.main.put(path, "first")
            self.spare.put(path, "first")
        self.route("push", "--prefix app/ --to main --backup spare")
        self.route("pull", "--prefix in/ --from main --backup spare")

    def recover(self):
        self.main.clear()
        for route in ("push", "pull"):
            until(f"{route} is in sync", lambda route=route: self.attempt(f"holdfast route check {route}").returncode == 0, 120)
            until(f"{route} has returned", lambda route=route: self.api.status(route)["active_store"] == "main")

    def measure(self, pool):
        """Writes continue meanwhile, so that there is always something to push."""
        readers = [pool.submit(read_for_a_while, self.cluster.home, self.app) for _ in range(READERS)]
        written = 0
        while not all(reader.done() for reader in readers):
            self.api.put(PUSHED[written % len(PUSHED)], str(time.time_ns()))
            written += 1
            time.sleep(1 / WRITES_PER_SECOND)
        return [latency for reader in readers for latency in reader.result()]

    def test_the_p99_of_reads_changes_by_less_than_a_tenth(self):
        up, down = [], []
        with ProcessPoolExecutor(READERS, multiprocessing.get_context("spawn")) as pool:
            self.measure(pool)
            for number in range(ROUNDS):
                # The order alternates, so that a trend in the machine's speed favors neither.
                for is_down in (False, True) if number % 2 else (True, False):
                    if is_down:
                        outage = self.main.inject(list(OUTAGES)[number % len(OUTAGES)])
                    (down if is_down else up).append(self.measure(pool))
                    self.assertGreater(outage.hits, 0)
                    self.recover()
        change = p99(down) / p99(up) - 1
        print(f"\nreads by {READERS} clients from three nodes, in {ROUNDS} runs of {SECONDS:.0f} s each way")
        for title, runs in (("store up  ", up), ("store down", down)):
            each = " ".join(f"{p99([run]):.1f}" for run in runs)
            print(f"  {title}  p99 {p99(runs):6.2f} ms of {sum(map(len, runs))} reads   (each run: {each})")
        print(f"  change      {change:+.1%}   (target: less than {MAX_CHANGE:.0%})")
        self.assertLess(abs(change), MAX_CHANGE)

    def test_failover_happens_within_30_seconds(self):
        times = []
        print("\nfrom the start of an outage until a value that only the backup has can be read, with default settings")
        for kind, words in OUTAGES.items():
            self.spare.put(PULLED[0], kind)
            began = time.monotonic()
            self.main.inject(kind)
            until("the backup's value is read", lambda kind=kind: self.api.get(PULLED[0]) == kind, 120)
            times.append(time.monotonic() - began)
            self.assertEqual(self.api.status("pull")["active_store"], "spare")
            print(f"  {times[-1]:5.1f} s   the store {words}   (target: {MAX_FAILOVER_SECONDS} s)")
            self.main.put(PULLED[0], kind)
            self.recover()
        self.assertLess(max(times), MAX_FAILOVER_SECONDS)

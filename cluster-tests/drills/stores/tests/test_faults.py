"""Seeded runs that mix local writes, foreign edits, faults of the store and killed leaders. oracle.py judges each.

HOLDFAST_STORES_SEEDS: the seeds, separated by spaces (default: 1). A seed fixes the steps, but not their timing.
HOLDFAST_STORES_STEPS: the steps of each run (default: 120).
"""

import functools
import os
import time
from collections import Counter
from random import Random

from fixture import ApiError, StoreCase
from harness import Cluster, until
from oracle import Oracle

SEEDS = [int(seed) for seed in os.environ.get("HOLDFAST_STORES_SEEDS", "1").split()]
STEPS = int(os.environ.get("HOLDFAST_STORES_STEPS", "120"))
STEPS_PER_KILL = 40
VALUE_WRITES = ["WriteData", "PutSecretValue", "UpdateSecretVersionStage", "SetSecret", "AddSecretVersion"]
ROUTES = {"stop": "--to out", "overwrite": "--to out --on-drift overwrite", "quiet": "--to out", "pull": "--from out"}
SECRETS_PER_ROUTE = 3


@functools.cache
def three_nodes():
    return Cluster(3, shipped_defaults=True)


class Run:
    def __init__(self, case, kind, seed):
        self.case, self.api, self.random = case, case.api, Random(seed)
        self.remote = case.store(kind, "out")
        paths = {route: [f"{route}/s{number}" for number in range(SECRETS_PER_ROUTE)] for route in ROUTES}
        self.quiet, self.contested, self.pulled = paths["quiet"], paths["stop"] + paths["overwrite"], paths["pull"]
        self.oracle = Oracle(self.api, self.remote, self.quiet + self.contested, self.pulled)
        self.values = (f"value-{number}" for number in range(10**9))
        self.steps, self.faults = Counter(), []
        for path in self.oracle.pushed:
            self.oracle.write(path, next(self.values))
        for path in self.pulled:
            self.remote.put(path, next(self.values))
        for route, flags in ROUTES.items():
            case.route(route, f"--prefix {route}/ --every 1s {flags}")

    def play(self):
        weights = {
            self.write: 8,
            self.edit: 4,
            self.delete: 1,
            self.race: 2,
            self.lose_answer: 3,
            self.disturb: 4,
            self.resolve: 4,
        }
        for number in range(1, STEPS + 1):
            step = self.random.choices(list(weights), list(weights.values()))[0] if number % STEPS_PER_KILL else self.kill_leader
            self.steps[step.__name__] += 1
            step()
            # Steps are spread over time, so that they meet pushes and scans in every phase.
            time.sleep(self.random.random() * 0.3)

    def inject(self, kind, **fields):
        self.faults.append(self.remote.inject(kind, **fields))
        return self.faults[-1]

    def write(self, path=None):
        self.oracle.write(path or self.random.choice(self.oracle.pushed), next(self.values))

    def edit(self):
        self.remote.put(self.random.choice(self.contested + self.pulled), next(self.values))

    def delete(self):
        path = self.random.choice(self.contested + self.pulled)
        if self.remote.get(path) is not None:
            self.remote.remove(path)

    def race(self):
        path = self.random.choice(self.contested)
        self.inject("race", operations=VALUE_WRITES, name=self.remote.remote_name(path), count=1, value=next(self.values))
        self.write(path)

    def lose_answer(self):
        kind = self.random.choice(["timeout_after_success", "error_after_success"])
        seconds, skip = self.random.choice([0, 0, 600]), self.random.randrange(2)
        self.inject(kind, operations=VALUE_WRITES, skip=skip, count=1, seconds=seconds)
        self.write()

    def disturb(self):
        kind = self.random.choice(["throttle", "throttle", "empty_pages", "empty_pages", "small_pages", "lag", "error", "reset"])
        operations = ["list"] if "pages" in kind or kind == "lag" else self.random.choice([[], ["write"], ["read"]])
        self.inject(kind, operations=operations, count=self.random.randint(1, 4))

    def resolve(self):
        choice, keep = self.random.random(), self.random.choice(["ours", "theirs"])
        drifted = sorted(path for path, copy in self.api.copies().items() if copy["state"] == "drift" and path in self.contested)
        if drifted:
            try:
                self.api.call("POST", "store-copies/resolve", {"path": drifted[int(choice * len(drifted))], "keep": keep})
            except ApiError as error:
                # The drift may have changed or ended in the meantime.
                if error.status not in (404, 409):
                    raise

    def kill_leader(self):
        """Kills it after the store has accepted a write, and before the answer arrives."""
        path = self.random.choice(self.quiet)
        held = self.inject("timeout_after_success", operations=VALUE_WRITES, name=self.remote.remote_name(path), count=1)
        self.write(path)
        until("the store has the write", lambda: held.hits, 120)
        until("there is a leader", lambda: self.api.call("GET", "/cluster")["leader_id"])
        self.case.cluster.kill(self.api.call("GET", "/cluster")["leader_id"])
        self.write(path)
        self.case.cluster.start()

    def settle(self):
        """Ends all faults, and waits for a scan of every route that leaves no work."""
        self.remote.clear()

        def is_at_rest():
            codes = [self.case.attempt(f"holdfast route check {route} --wait 60s").returncode for route in ROUTES]
            copies = self.api.copies().values()
            return set(codes) <= {0, 6} and not any(copy["resolving"] or copy["state"] == "pending" for copy in copies)

        try:
            until("all routes are at rest", is_at_rest, 120)
        except AssertionError as error:
            self.case.fail(f"{error}\n{self.api.call('GET', 'route-status')}")

    def resolve_all(self):
        drifted = [path for path, copy in self.api.copies().items() if copy["state"] == "drift"]
        for path in drifted:
            if path in self.pulled:
                self.remote.put(path, next(self.values))
            else:
                self.case.sh(f"holdfast route resolve {path} --keep ours --wait 90s")
        return len(drifted)


class Faults(StoreCase):
    def start_cluster(self):
        three_nodes().start()
        return three_nodes()

    def play(self, kind, seed):
        run = Run(self, kind, seed)
        run.play()
        run.settle()
        self.assertEqual(run.oracle.violations(), [], self.api.copies())
        drifted = run.resolve_all()
        run.settle()
        self.assertEqual(run.oracle.violations(), [], self.api.copies())
        self.assertEqual({copy["state"] for copy in self.api.copies().values()}, {"synced"}, self.api.copies())
        hits = Counter()
        for fault in run.faults:
            hits[fault.kind] += fault.hits
        replaced = sum(map(len, run.oracle.replaced.values()))
        print(f"\n{kind}, seed {seed}: no value lost; {replaced} foreign values replaced and kept, {drifted} drifted at the end")
        print(f"  steps: {dict(run.steps)}\n  requests with faults: {dict(+hits)}")


for kind in ("vault", "aws", "azure", "gcp"):
    for seed in SEEDS:
        setattr(Faults, f"test_{kind}_loses_no_value_with_seed_{seed}", lambda case, kind=kind, seed=seed: case.play(kind, seed))


class OracleCanFail(StoreCase):
    """A store that changes a value without a new version deceives Holdfast. The oracle must notice."""

    def test_each_kind_of_loss_is_found(self):
        remote = self.store("aws", "out")
        oracle = Oracle(self.api, remote, ["app/a", "app/b", "app/c"], [])
        for path in oracle.pushed:
            oracle.write(path, f"{path}-1")
        self.route("apps", "--prefix app/ --to out")
        self.assertEqual(oracle.violations(), [])

        def edit_in_place(name, value):
            secret = remote.service.secrets[name]
            secret.versions[secret.labels["AWSCURRENT"]].value = value

        oracle.put = edit_in_place
        remote.put("app/a", "hidden")
        remote.put("app/b", "unnoticed")
        for path in ("app/a", "app/c"):
            oracle.write(path, f"{path}-2")
        self.check("apps")
        self.api.call("POST", "destroy/app/c", {"versions": [1]})
        expected = [
            "app/a: the foreign value hidden is lost",
            "app/b: Holdfast has app/b-1 and the store has unnoticed, but no drift is reported",
            "app/c: the acknowledged value app/c-1 is lost",
        ]
        self.assertEqual(oracle.violations(), expected)

"""Compares questions about the last week after 2 and after 20 equal weeks. Run it with history.sh."""

import json
import statistics
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2] / "cluster-tests"
sys.path += [str(TESTS), str(TESTS / "drills/proofs")]
import testkit  # noqa: E402
from load import Connection  # noqa: E402

RATIO_MAX = 1.3
WEEKS = 2
MACHINES = 4
REPEATS = 21


class Node:
    def __init__(self, cluster: testkit.Cluster) -> None:
        self.cluster, api = cluster, Connection(cluster.kit)
        self.logins: list[dict[str, str]] = []
        api.send("PUT", "/environments/development/secrets/app/db", {"value": {"text": "x"}})
        self.give_access(0)
        for number in range(MACHINES):
            machine = {"name": f"m{number}", "grants": {"policies": [f"p{number}"], "ttl_ms": 3_600_000}}
            role_id = api.call("POST", "/machines", machine)["role_id"]
            self.logins.append(
                {"role_id": role_id, "secret_id": api.call("POST", f"/machines/m{number}/secret-ids", {})["secret_id"]}
            )

    def give_access(self, week: int) -> None:
        """One machine has it in each week."""
        api = Connection(self.cluster.kit)
        for number in range(MACHINES):
            rule = {
                "environment": "development",
                "path": "app/*" if number == week % MACHINES else "other/*",
                "capabilities": ["read"],
            }
            api.send("PUT", f"/policies/p{number}", {"rules": [rule]})

    def work(self, week: int, logins: int) -> None:
        api = Connection(self.cluster.kit)

        def has_arrived() -> bool:
            summary = json.loads(api.send("GET", "/audit/access?kinds=route").splitlines()[-1])["summary"]
            return datetime.fromisoformat(summary["coverage"]["to"]).timestamp() > testkit.FakeClock.now() - 3_600

        testkit.until("the log follows the clock", has_arrived)
        self.give_access(week)
        for number in range(logins):
            api.send("POST", "/login/machine", self.logins[number % MACHINES])
            api.send("POST", "/environments/development/read", {"items": [{"path": "app/db"}] * 10})

    def wait_for_baseline(self, question: str, logins: int) -> None:
        api = Connection(self.cluster.kit)
        records = int(api.call("GET", "/audit/head")["seq"])

        def is_current() -> bool:
            *lines, last = map(json.loads, api.send("GET", question).splitlines())
            names = {line["entry"]["name"] for line in lines if "entry" in line}
            expected = {"root", *(f"machine/m{(10 * WEEKS - ago) % MACHINES}" for ago in (0, 1))}
            assert names == expected and last["summary"]["coverage"]["complete"], (names, last)
            return records - int(last["summary"]["baseline_seq"]) < 20 * logins

        testkit.until("the previous week has its baseline", is_current)
        print(f"{records:,} records")

    def measure(self, question: str) -> tuple[float, float]:
        """Elapsed time and the node's CPU time, in milliseconds."""
        api = Connection(self.cluster.kit)
        api.http.connect()
        # What clock_getcpuclockid returns on Linux.
        cpu_clock = (~self.cluster.nodes[1].pid << 3) | 2
        began, cpu = time.monotonic(), time.clock_gettime(cpu_clock)
        api.send("GET", question)
        return 1000 * (time.monotonic() - began), 1000 * (time.clock_gettime(cpu_clock) - cpu)


def compare(name: str, question: str, nodes: list[Node]) -> float:
    """The nodes take turns, so that other load on the machine affects both. Returns the worse ratio."""
    rounds = [[node.measure(question) for node in nodes] for _ in range(REPEATS)]
    ratios: list[float] = []
    for column, unit in enumerate(["elapsed", "CPU"]):
        short, long = (statistics.median(one[node][column] for one in rounds) for node in (0, 1))
        ratios.append(long / short)
        print(f"{name:28}{unit:8}{short:8.1f} ms{long:8.1f} ms  ratio {long / short:.2f}")
    return max(ratios)


def main(logins: int) -> bool:
    with (
        testkit.FakeClock() as clock,
        testkit.Cluster(1, shipped_defaults=True) as short,
        testkit.Cluster(1, shipped_defaults=True) as long,
    ):
        nodes = [Node(short), Node(long)]
        for week in range(1, 10 * WEEKS + 1):
            clock.set(7 * week)
            for node in nodes if week > 9 * WEEKS else nodes[1:]:
                node.work(week, logins)
        # Just after the work of the previous week.
        since = f"from={datetime.fromtimestamp(clock.now() - 166 * 3_600, UTC):%Y-%m-%dT%H:%M:%SZ}"
        access = f"/audit/access?environment=development&path=app/db&{since}"
        for node in nodes:
            node.wait_for_baseline(access, logins)
        questions = {
            "who had access": access,
            "inventory": f"/audit/access?{since}",
            "search for logins": f"/audit/records?operation=login.machine&{since}",
            "counts of a report": f"/audit/summary?{since}",
        }
        worst = max(compare(name, question, nodes) for name, question in questions.items())
        compare("control: without a baseline", f"{access}&full_replay=true", nodes)
    print(f"the worst ratio is {worst:.2f} (limit {RATIO_MAX})")
    return worst <= RATIO_MAX


if __name__ == "__main__":
    if testkit.FakeClock.missing():
        sys.exit("this benchmark needs libfaketime")
    sys.exit(not main(int(sys.argv[1]) if sys.argv[1:] else 60))

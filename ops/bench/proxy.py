"""Measures a credential proxy beside a direct call and varlock, and judges four claims. Run it with proxy.sh."""

import argparse
import json
import re
import selectors
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import proxy_servers
from proxy_client import TIMEOUT_SECONDS, Caller, Route
from testkit import Cluster

CALLERS = 64
EXTRA_MS_MAX = 2.0
GROWTH_MIB_MAX = 32
ROUNDS = 3
WARM_UP_CALLS = 100
# Unless direct calls are this much faster than varlock, the client or nginx may have limited its rate.
HEADROOM_MIN = 2.0
CALL = "/v1/models"
READ = "/api/v1/environments/development/secrets/bench/key"


def judge(holds: bool, claim: str) -> bool:
    print(f"{'met' if holds else 'MISSED'}: {claim}\n")
    return holds


def median_ms(route: Route, path: str, seconds: float) -> float:
    times: list[float] = []
    with closing(Caller(route)) as caller:
        end = time.monotonic() + seconds
        while (began := time.monotonic()) < end:
            caller.get(path)
            times.append(time.monotonic() - began)
    return statistics.median(times) * 1000


def leader_route(cluster: Cluster) -> Route:
    return Route("the leader", cluster.address(cluster.leader()), str(cluster.ca_file), cluster.root_token)


def is_quick(routes: dict[str, Route], leader: Route, seconds: float) -> bool:
    """The rounds alternate, so that a disturbance of the machine affects all alike."""
    cases = {name: (route, CALL) for name, route in routes.items()} | {"audited read": (leader, READ)}
    rounds = [{name: median_ms(route, path, seconds / ROUNDS) for name, (route, path) in cases.items()} for _ in range(ROUNDS)]
    ms = {name: statistics.median(one[name] for one in rounds) for name in cases}
    print("one caller: " + ", ".join(f"{name} {ms[name]:.2f} ms" for name in cases))
    extra = ms["Holdfast"] - ms["direct"]
    allowed = ms["audited read"] + EXTRA_MS_MAX
    ratio = ms["Holdfast"] / ms["varlock"]
    print(f"Holdfast adds {extra:.2f} ms, which is {extra / allowed:.2f} of the limit. It takes {ratio:.2f} of varlock's time")
    return judge(extra <= allowed, f"a call takes at most one audited read plus {EXTRA_MS_MAX:.0f} ms longer than a direct call")


def calls_per_second(route: Route, seconds: float) -> float:
    """One thread serves all connections, because 64 threads would spend their time on the interpreter's lock."""
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        callers = [stack.enter_context(closing(Caller(route))) for _ in range(CALLERS)]
        # All warm up at once, because varlock closes a connection that is idle for five seconds after a response.
        for caller in callers:
            caller.send_get(CALL)
        for caller in callers:
            caller.read_response()
            selector.register(caller, selectors.EVENT_READ, caller)
        began = time.monotonic()
        for caller in callers:
            caller.send_get(CALL)
        calls = 0
        while selector.get_map():
            for key, _ in selector.select(TIMEOUT_SECONDS) or sys.exit("no call was answered"):
                key.data.read_response()
                calls += 1
                if time.monotonic() < began + seconds:
                    key.data.send_get(CALL)
                else:
                    selector.unregister(key.fileobj)
        return calls / (time.monotonic() - began)


def keeps_up(routes: dict[str, Route], seconds: float) -> bool:
    rounds = [{name: calls_per_second(route, seconds / ROUNDS) for name, route in routes.items()} for _ in range(ROUNDS)]
    rates = {name: statistics.median(one[name] for one in rounds) for name in routes}
    print(f"{CALLERS} callers: " + ", ".join(f"{name} {rate:,.0f} calls/s" for name, rate in rates.items()))
    ratio = rates["Holdfast"] / rates["varlock"]
    headroom = rates["direct"] / rates["varlock"]
    print(f"Holdfast has {ratio:.2f} times varlock's rate")
    print(f"direct calls have {headroom:.1f} times that rate; a valid comparison needs {HEADROOM_MIN:.0f}")
    return judge(ratio >= 1 and headroom >= HEADROOM_MIN, f"{CALLERS} callers get at least varlock's rate")


def memory_mib(process: int, field: str) -> float:
    return int(re.findall(rf"{field}:\s*(\d+) kB", Path(f"/proc/{process}/status").read_text())[0]) / 1024


def reset_peaks(processes: dict[str, int]) -> dict[str, float]:
    """Returns each process's resident memory, from which the kernel now records a new peak."""
    for process in processes.values():
        Path(f"/proc/{process}/clear_refs").write_text("5")
    return {name: memory_mib(process, "VmRSS") for name, process in processes.items()}


def report_growth(what: str, processes: dict[str, int], before: dict[str, float]) -> float:
    growth = {name: memory_mib(process, "VmHWM") - before[name] for name, process in processes.items()}
    print(f"{what}; peak memory: " + ", ".join(f"{name} {mib:+.1f} MiB" for name, mib in growth.items()))
    return max(growth.values())


def transfer(route: Route, mib: int, is_upload: bool) -> None:
    with closing(Caller(route)) as caller:
        (caller.upload if is_upload else caller.download)(mib)


def streams(route: Route, processes: dict[str, int], mib: int) -> bool:
    """Both directions are compared with the memory before the first, which could otherwise leave free memory for the second."""
    before = reset_peaks(processes)
    growth = 0.0
    for direction in ["download", "upload"]:
        began = time.monotonic()
        transfer(route, mib, direction == "upload")
        growth = report_growth(f"{direction} of {mib:,} MiB in {time.monotonic() - began:.1f} s", processes, before)
    print(f"the largest growth is {growth / GROWTH_MIB_MAX:.2f} of the limit")
    return judge(growth < GROWTH_MIB_MAX, f"{mib:,} MiB pass in each direction with under {GROWTH_MIB_MAX} MiB more memory")


def term(cluster: Cluster) -> int:
    statuses = [cluster.run("--addr", address, "cluster", "status", "-o", "json") for address in cluster.addresses]
    return max(json.loads(status)["term"] for status in statuses)


def keeps_leader(route: Route, processes: dict[str, int], mib: int, cluster: Cluster) -> bool:
    first_term = term(cluster)
    before = reset_peaks(processes)
    began = time.monotonic()
    with ThreadPoolExecutor(CALLERS) as pool:
        transfers = [pool.submit(transfer, route, mib, number % 2 == 1) for number in range(CALLERS)]
    seconds = time.monotonic() - began
    report_growth(
        f"{CALLERS} transfers, half of them uploads: {CALLERS * mib / seconds:,.0f} MiB/s for {seconds:.0f} s", processes, before
    )
    errors = [error for one in transfers if (error := one.exception())]
    elections = term(cluster) - first_term
    print(f"{elections} elections, {len(errors)} failed transfers" + (f", such as: {errors[0]}" if errors else ""))
    return judge(elections == 0 and not errors, f"{CALLERS} transfers of {mib:,} MiB at once complete, and cause no election")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("home", type=Path, help="an empty folder")
    parser.add_argument("varlock", type=Path, help="the folder of the tool")
    parser.add_argument("--mib", type=int, default=1024, help="the size of a transfer")
    parser.add_argument("--seconds", type=float, default=10, help="the time for each latency and rate")
    options = parser.parse_args()
    if options.mib <= GROWTH_MIB_MAX or options.seconds <= 0:
        parser.error(f"--seconds must be positive, and --mib above {GROWTH_MIB_MAX}, or a buffered transfer would pass")
    with (
        proxy_servers.upstream(options.home / "upstream") as direct,
        Cluster(3, home=options.home, shipped_defaults=True) as cluster,
        proxy_servers.holdfast(options.home / "holdfast", direct, cluster) as (holdfast, run),
        proxy_servers.varlock(options.home / "varlock", direct, options.varlock) as varlock,
    ):
        routes = {route.name: route for route in [direct, holdfast, varlock]}
        for route in routes.values():
            with closing(Caller(route)) as caller:
                for _ in range(WARM_UP_CALLS):
                    caller.get(CALL)
        processes = {f"node {node}": process.pid for node, process in cluster.nodes.items()} | {"run": run}
        claims = [
            # First, because other load leaves free memory behind, which would hide growth.
            streams(holdfast, processes, options.mib),
            keeps_up(routes, options.seconds),
            is_quick(routes, leader_route(cluster), options.seconds),
            keeps_leader(holdfast, processes, options.mib, cluster),
        ]
    return int(not all(claims))


if __name__ == "__main__":
    sys.exit(main())

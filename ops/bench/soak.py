#!/usr/bin/env python3
"""A day of moderate load in short: three nodes, and what each of them takes of memory, disk, files and log, hour by hour.

    ops/bench/soak.py BIN                              24 hours of 3 minutes each; BIN is the folder with holdfastd and holdfast
    ops/bench/soak.py BIN --hour 3600                  a real day
    ops/bench/soak.py --judge figures.jsonl            the verdict on figures that were written before

Callers read, write, list, log in, log out and search the journal at a steady pace. What a cluster does daily comes every few hours: snapshots,
keys, certificates, old records that leave the nodes. Nodes 2 and 3 are restarted and killed in turns; node 1 runs through.
Needs Python 3.10 and nothing else. Exits 1 when something grows on, a request was lost, a node ended by itself, or the cluster is not whole at
the end; 2 when the run was too short to tell.
"""
import argparse
import heapq
import http.client
import json
import os
import random
import signal
import ssl
import sys
import time
import urllib.request
import uuid
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "cluster-tests"))
import testkit

MIB = 1 << 20
DISK = 50 * 10**9
NODES = (1, 2, 3)
SECRETS = 200
PASSWORD = "correct horse battery staple"
# Maximum growth from the third quarter of the day to the last.
GROWTH_MAX = 0.1
# Growth below these amounts does not count: files of the journal come and go as a whole, and databases keep room that they will use again.
ENOUGH = {"open files": 64, "tokens": 500, "journal": 6 * MIB, "rest of the disk": 32 * MIB, "snapshots": 32 * MIB}
# Log lines of one node in a day.
LOG_BYTES_MAX = 10 * MIB


class Cluster(testkit.Cluster):
    """Three nodes as processes on this machine."""

    def __init__(self, folder, home, hour):
        super().__init__(len(NODES), home=home, programs=folder, shipped_defaults=True)
        self.backups = os.path.join(self.home, "backups")
        self.settings = [f"{name}={value}" for name, value in self.short_days(hour).items()]
        self.health_ports = dict(zip(NODES, testkit.free_ports(len(NODES))))
        self.variables["HOLDFAST_YES"] = "1"
        os.makedirs(self.backups, exist_ok=True)

    def short_days(self, hour):
        """Settings by which a day of `24 * hour` seconds holds what a real one does, and more."""
        ms = int(hour * 1000)
        return {
            "backup.to": self.backups, "backup.full_every_ms": 4 * ms, "backup.incremental_every_ms": ms // 4,
            "backup.keep": 2, "backup.keep_ms": 6 * ms, "journal.keep_ms": 4 * ms,
            "replication.snapshot_entries": max(1000, int(12 * hour)), "replication.entries_kept": 1000,
            "storage.segment_bytes": 512 * 1024, "scrub.pause_ms": ms // 2, "scrub.state_check_ms": ms // 4,
        }

    def command(self, node):
        return [*super().command(node), f"--set=listen.health=127.0.0.1:{self.health_ports[node]}"]

    def troubles(self):
        """What is wrong with the cluster at the end: with its nodes, its journals, or by its own critical alerts."""
        troubles = []
        for check in (("cluster", "health"), ("audit", "verify", "--all-nodes")):
            try:
                self.run(*check)
            except RuntimeError as error:
                troubles.append(str(error))
        alerts = json.loads(self.run("alert", "list", "--limit", "1000", "-o", "json"))["alerts"]
        troubles += [f"{alert['subject']}: {alert['text']}" for alert in alerts if alert["severity"] == "critical"]
        return troubles


class Callers:
    """Clients of the cluster. They keep connections. When a node does not answer, they ask another one with the same request id."""

    def __init__(self, cluster):
        self.address = cluster.address
        self.trust = ssl.create_default_context(cafile=f"{cluster.kit}/ca.pem")
        self.connections = {}
        self.turn = 0
        self.asked = self.repeated = self.lost = 0

    def once(self, node, method, path, headers, body):
        connection = self.connections.get(node)
        if connection is None:
            connection = http.client.HTTPSConnection(self.address(node), timeout=10, context=self.trust)
        # Put back only when all went well.
        self.connections[node] = None
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        text = answer.read()
        self.connections[node] = connection
        return answer.status, text

    def ask(self, token, method, path, body=None):
        headers = {"content-type": "application/json", "idempotency-key": str(uuid.uuid4())}
        if token:
            headers.update({"authorization": f"Bearer {token}", "x-vault-token": token})
        text = None if body is None else json.dumps(body)
        self.asked += 1
        self.turn += 1
        said, until = "nothing", time.monotonic() + 30
        while time.monotonic() < until:
            try:
                status, answer = self.once(NODES[self.turn % 3], method, path, headers, text)
                if status < 300:
                    return answer
                said = f"{status} {answer[:200]!r}"
                if status not in (429, 503, 504):
                    break
            except (OSError, http.client.HTTPException) as error:
                said = repr(error)
            self.repeated += 1
            self.turn += 1
            time.sleep(0.1)
        self.lost += 1
        print(f"lost: {method} {path}: {said}", flush=True)
        return b"{}"


class Day:
    """The requests and the upkeep of a day, each at its own interval."""

    def __init__(self, cluster, hour):
        self.cluster, self.callers, self.random = cluster, Callers(cluster), random.Random(1)
        self.prepare()
        self.token = self.root
        self.restarts = self.fallen = 0
        # Expected exit codes of the nodes that were told to end.
        self.ending = {}
        # Seconds between two of each, whatever an hour is; and what comes by the hour.
        self.paces = [
            (0.16, self.read), (1, self.write), (2, self.list), (5, self.machine_logs_in), (60, self.person_logs_in), (10, self.search), (1, self.revive),
            (hour * 3, self.restart), (hour * 6, self.renew_certificates), (hour * 8, self.new_key),
        ]

    def prepare(self):
        cluster = self.cluster
        self.root = cluster.root_token
        cluster.run("policy", "put", "soak", "--allow", "development:app/*:read,create,update,list,metadata")
        self.role_id = json.loads(cluster.run("machine", "create", "soak", "--policy", "soak", "--ttl", "2m", "-o", "json"))["role_id"]
        self.secret_id = cluster.run("machine", "secret-id", "create", "soak", "-o", "raw").strip()
        cluster.run("user", "create", "ana", "--policy", "soak", "--ttl", "5m", "--password-file", "-", stdin=PASSWORD)
        cluster.run("rotate", "schedule", "create", "turning/", "-e", "development", "--every", "2m", "--strategy", "immediate", "--generate", "password")
        for number in range(3):
            self.callers.ask(self.root, "PUT", f"/api/v1/environments/development/secrets/turning/{number}", {"value": "first"})
        for number in range(SECRETS):
            self.put(self.root, number)

    def put(self, token, number):
        value = "%0512x" % self.random.getrandbits(2048)
        self.callers.ask(token, "PUT", f"/api/v1/environments/development/secrets/app/{number}", {"value": value})

    def read(self):
        self.callers.ask(self.token, "GET", f"/api/v1/environments/development/secrets/app/{self.random.randrange(SECRETS)}")

    def write(self):
        self.put(self.token, self.random.randrange(SECRETS))

    def list(self):
        self.callers.ask(self.token, "GET", "/api/v1/environments/development/secrets?prefix=app&limit=50")

    def search(self):
        self.callers.ask(self.root, "GET", "/api/v1/audit/records?actor=machine/soak&limit=5")

    def machine_logs_in(self):
        """Its token is used until the next login; every second one is ended, the others end by themselves."""
        login = {"role_id": self.role_id, "secret_id": self.secret_id}
        answer = json.loads(self.callers.ask(None, "POST", "/v1/auth/approle/login", login))
        old, self.token = self.token, answer.get("auth", {}).get("client_token", self.root)
        if old != self.root and self.random.random() < 0.5:
            self.callers.ask(old, "POST", "/v1/auth/token/revoke-self", {})

    def person_logs_in(self):
        self.callers.ask(None, "POST", "/v1/auth/userpass/login/ana", {"password": PASSWORD})

    def restart(self):
        """Node 2 in order, node 3 without warning, and so on."""
        node = 2 + self.restarts % 2
        self.ending[node] = 0 if node == 2 else -signal.SIGKILL
        self.cluster.nodes[node].send_signal(signal.SIGTERM if node == 2 else signal.SIGKILL)
        self.restarts += 1

    def revive(self):
        for node, process in list(self.cluster.nodes.items()):
            code = process.poll()
            if code is None:
                continue
            if code != self.ending.pop(node, None):
                self.fallen += 1
                print(f"node {node} ended with code {code}, and nobody had asked for that; see {self.cluster.log(node)}", flush=True)
            self.cluster.kill(node)
            self.cluster.launch()

    def renew_certificates(self):
        self.cluster.run("kit", "--out", self.cluster.kit, "--renew", program="holdfastd")

    def new_key(self):
        self.cluster.run("key", "rotate", "development")

    def run(self, hours, hour, figures):
        """All of it at its pace; what is late is not made up for."""
        started = time.monotonic()
        due = [(started + pace * (0.5 if pace >= hour else 1), at) for at, (pace, _) in enumerate(self.paces)]
        heapq.heapify(due)
        for number in range(1, hours + 1):
            while due[0][0] < started + number * hour:
                when, at = heapq.heappop(due)
                time.sleep(max(0, when - time.monotonic()))
                pace, act = self.paces[at]
                act()
                heapq.heappush(due, (max(when + pace, time.monotonic()), at))
            time.sleep(max(0, started + number * hour - time.monotonic()))
            sample = look(number, self, time.monotonic() - started)
            figures.write(json.dumps(sample) + "\n")
            figures.flush()
            show(sample)


def folder_bytes(path):
    """Bytes that a folder takes on the disk. Files may go while it is read."""
    total = 0
    for place, _, names in os.walk(path):
        for name in names:
            try:
                total += os.lstat(os.path.join(place, name)).st_blocks * 512
            except FileNotFoundError:
                pass
    return total


def metrics(port):
    """The metrics of a node. Waits for one that is starting: missing numbers would look like zeros."""
    until = time.monotonic() + 30
    while True:
        counted = {}
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=5) as answer:
                lines = answer.read().decode().splitlines()
            counted = {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line and line[0] != "#")}
        except OSError:
            pass
        if "holdfast_tokens" in counted:
            return counted
        if time.monotonic() > until:
            raise RuntimeError(f"the node whose health is at port {port} does not say how it is")
        time.sleep(0.2)


def own_bytes(pid):
    """Memory of the process itself, without files that the kernel keeps mapped while there is room."""
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return next((int(line.split()[1]) * 1024 for line in file if line.startswith("RssAnon:")), 0)


def cpu_seconds(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            fields = file.read().rsplit(")", 1)[1].split()
    except FileNotFoundError:
        return 0
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def look(hour, day, elapsed):
    """What everything takes at the end of an hour."""
    cluster, callers, nodes = day.cluster, day.callers, {}
    for node in NODES:
        counted, data = metrics(cluster.health_ports[node]), f"{cluster.kit}/node{node}/data"
        folders = {entry.name: folder_bytes(entry.path) for entry in os.scandir(data) if entry.is_dir()}
        nodes[node] = {
            "memory": counted["process_resident_memory_bytes"], "own": own_bytes(cluster.nodes[node].pid),
            "files": counted["process_open_fds"],
            "entries": counted["holdfast_log_applied_index"],
            "tokens": counted["holdfast_tokens"], "log": os.path.getsize(cluster.log(node)),
            "cpu": cpu_seconds(cluster.nodes[node].pid), "folders": folders,
        }
    status = json.loads(cluster.run("cluster", "status", "-o", "json"))
    return {
        "hour": hour, "elapsed": elapsed, "nodes": nodes, "records": status["seq"], "held_from": status["journal_first_seq"], "backups": folder_bytes(cluster.backups),
        "archived_bytes": folder_bytes(os.path.join(cluster.backups, "journal")),
        "copied_bytes": folder_bytes(os.path.join(cluster.backups, "audit")),
        "asked": callers.asked, "repeated": callers.repeated, "lost": callers.lost, "fallen": day.fallen,
        "term": status["term"],
    }


def show(sample):
    """One line for each node; memory is the process's own, without files that are mapped."""
    if sample["hour"] == 1:
        print("hour  node  memory    files  log       journal   rest of the disk  records it has  CPU", flush=True)
    for node, seen in sorted(sample["nodes"].items(), key=lambda item: int(item[0])):
        journal, rest = disk(seen)
        held = sample["records"] - sample["held_from"] + 1
        print(f"{sample['hour']:4}  {node:>4}  {seen['own'] / MIB:4.0f} MiB  {seen['files']:5.0f}  {seen['log'] / 1024:4.0f} KiB"
              f"  {journal / MIB:4.1f} MiB  {rest / MIB:12.1f} MiB  {held:14}  {seen['cpu']:.0f} s", flush=True)
    print(f"      {sample['asked']} requests, {sample['lost']} lost, {sample['records']} records, snapshots and old records take "
          f"{sample['backups'] / MIB:.1f} MiB", flush=True)


def disk(seen):
    """Bytes of the journal, and of all else in a node's data directory."""
    return seen["folders"]["journal"], sum(seen["folders"].values()) - seen["folders"]["journal"]


def judge(samples):
    """Compares the last quarter of the day with the one before. Returns whether all is well, or None when the run was too short."""
    quarter = len(samples) // 4
    if quarter < 2:
        return None
    before, last = samples[-2 * quarter:-quarter], samples[-quarter:]
    print(f"\nfrom hours {before[0]['hour']}-{before[-1]['hour']} to hours {last[0]['hour']}-{last[-1]['hour']}, in the mean:")
    measures = {
        "memory": lambda seen: seen["own"], "open files": lambda seen: seen["files"], "tokens": lambda seen: seen["tokens"],
        "journal": lambda seen: disk(seen)[0], "rest of the disk": lambda seen: disk(seen)[1],
    }
    is_well = True
    for name, of in measures.items():
        for node in before[0]["nodes"]:
            is_well &= is_flat(name, f" of node {node}", *([of(sample["nodes"][node]) for sample in part] for part in (before, last)))
    is_well &= is_flat("snapshots", "", *([sample["backups"] - sample["archived_bytes"] - sample.get("copied_bytes", 0) for sample in part] for part in (before, last)))
    end = samples[-1]
    print(f"  requests: {end['asked']}, of which {end['lost']} were lost")
    fallen = end.get("fallen", 0)
    print(f"  nodes that ended by themselves: {fallen}")
    is_well &= end["lost"] == 0 and fallen == 0
    is_well &= judge_log(samples)
    tell_days(end)
    return is_well


def is_flat(name, whose, before, last):
    """Whether the amount has grown by no more than it may."""
    first, then = (sum(part) / len(part) for part in (before, last))
    is_so = then <= max(first * (1 + GROWTH_MAX), ENOUGH.get(name, 0))
    more = (then - first) / max(first, 1)
    print(f"  {name}{whose}: {more:+.0%}{'' if is_so else ', which is more than it may'}")
    return is_so


def judge_log(samples):
    """Lines that a node writes where nothing is wrong do not fill a disk."""
    day = max(seen["log"] for seen in samples[-1]["nodes"].values()) * 24 / len(samples)
    print(f"  log lines: {day / 1024:.0f} KiB a node and day")
    return day <= LOG_BYTES_MAX


def tell_days(end):
    """How long a disk lasts at this pace, all day and all night."""
    pace = end["records"] / end["elapsed"]
    largest = max(sum(disk(seen)) for seen in end["nodes"].values())
    print(f"  with journal.keep_ms the data of a node stays at {largest / MIB:.0f} MiB")
    if end["archived_bytes"] and end["held_from"] > 1:
        record = end["archived_bytes"] / (end["held_from"] - 1)
        print(f"  a record takes {record:.0f} bytes: at {pace:.1f} a second {DISK / 10**9:.0f} GB hold {DISK / record / pace / 86400:.0f} days of them")


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("bin", nargs="?", help="folder with holdfastd and holdfast")
    options.add_argument("--hours", type=int, default=24)
    options.add_argument("--hour", type=float, default=180, help="seconds that an hour takes")
    options.add_argument("--figures", default="soak.jsonl", help="file for the figures, which must be new")
    options.add_argument("--keep", metavar="DIR", help="new folder for the nodes, which stays; logs are in it")
    options.add_argument("--judge", metavar="FILE", help="only give the verdict on these figures")
    given = options.parse_args()
    if given.judge:
        return report(given.judge)
    if not given.bin:
        options.error("name the folder with holdfastd and holdfast")
    # SIGTERM ends this program by an exception, so that it stops the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with Cluster(Path(given.bin).resolve(), given.keep and Path(given.keep).resolve(), given.hour) as cluster:
        with open(given.figures, "x", encoding="utf-8") as figures:
            Day(cluster, given.hour).run(given.hours, given.hour, figures)
        troubles = cluster.troubles()
    code = report(given.figures)
    for trouble in troubles:
        print(f"NOT WELL: {trouble}")
    return 1 if troubles else code


def report(path):
    with open(path, encoding="utf-8") as figures:
        is_well = judge([json.loads(line) for line in figures])
    if is_well is None:
        print("\nno verdict: it takes 8 hours")
        return 2
    print("\nflat, or bounded" if is_well else "\nNOT WELL: see above")
    return 0 if is_well else 1


if __name__ == "__main__":
    sys.exit(main())

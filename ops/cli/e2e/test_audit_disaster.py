"""The audit log outlives killed receivers, killed leaders and the loss of all nodes.

CI runs one round of kills. `cluster-tests/drills/audit-streams.sh` runs many.
"""

import contextlib
import http.client
import json
import os
import random
import shutil
import signal
import subprocess
import threading
import time

from audit_support import Api, ConfiguredCluster, RestoredCluster, assert_complete, json_lines
from harness import TIED, Case, free_ports, openssl, until

ROUNDS = int(os.environ.get("HOLDFAST_DRILL_ROUNDS", "1"))
SEED = int(os.environ.get("HOLDFAST_DRILL_SEED", "1"))
IS_DRILL = ROUNDS > 1
RSYSLOGD = shutil.which("rsyslogd", path=f"{os.environ['PATH']}:/usr/sbin")

# The manual's configuration, with a template that shows the parsed header.
RSYSLOG_CONFIG = """
global(workDirectory="{home}" defaultNetstreamDriverCAFile="{home}/ca.pem"
       defaultNetstreamDriverCertFile="{home}/server.pem" defaultNetstreamDriverKeyFile="{home}/server.key")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/name" permittedPeer="holdfast")
template(name="line" type="string" string="%protocol-version% %syslogfacility% %app-name% %msgid% %msg%\\n")
ruleset(name="holdfast" queue.type="direct") {{ action(type="omfile" file="{home}/received" template="line") }}
input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="holdfast")
"""


class Rsyslog:
    """A real rsyslog on loopback that requires TLS and a client certificate."""

    def __init__(self, home):
        self.home, (self.port,) = home, free_ports(1)
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        openssl(home, f"req -x509 {key} -subj /CN=siem-ca -keyout ca.key -out ca.pem")
        for name, names in [("server", "IP:127.0.0.1"), ("client", "DNS:holdfast")]:
            extensions = f"-addext subjectAltName={names} -addext basicConstraints=CA:FALSE"
            openssl(
                home, f"req -x509 {key} -subj /CN={name} -CA ca.pem -CAkey ca.key {extensions} -keyout {name}.key -out {name}.pem"
            )
        (home / "rsyslog.conf").write_text(RSYSLOG_CONFIG.format(home=home, port=self.port))
        (home / "received").touch()
        self.start()

    def start(self):
        # A kill may have cut the last line short.
        with (self.home / "received").open("a") as received:
            received.write("\n")
        with (self.home / "rsyslog.log").open("ab") as log:
            command = [*TIED, RSYSLOGD, "-n", "-iNONE", "-f", self.home / "rsyslog.conf"]
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def records(self):
        records = []
        for line in (self.home / "received").read_text().splitlines():
            with contextlib.suppress(ValueError):
                version, facility, app, message_id, text = line.split(" ", 4)
                records.append(json.loads(text))
                assert (version, facility, app, message_id) == ("1", "13", "holdfast", records[-1]["operation"][:32]), line
        return records

    def has(self, seq):
        return f'"seq":{seq},' in (self.home / "received").read_text()


class Readers(threading.Thread):
    """Reads a secret from any node, and counts the reads that succeed."""

    def __init__(self, cluster, path):
        super().__init__(daemon=True)
        self.apis, self.path = [Api(cluster, node) for node in cluster.ids], path
        self.stopped, self.reads = threading.Event(), 0

    def run(self):
        while not self.stopped.wait(0.002 if IS_DRILL else 0.05):
            with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):
                random.choice(self.apis).call("GET", f"/api/v1/environments/development/secrets/{self.path}")
                self.reads += 1
        for api in self.apis:
            api.close()

    def read_more(self, count):
        wanted = self.reads + count
        until("reads succeed", lambda: self.reads >= wanted, 120)


class Disaster(Case):
    def start_cluster(self):
        cluster = ConfiguredCluster(3 if "rsyslog" in self.id() or IS_DRILL else 1, "journal.copy_every_ms=200")
        self.addCleanup(cluster.kill, *cluster.ids)
        return cluster

    def head(self, cluster=None, node=1):
        with contextlib.closing(Api(cluster or self.cluster, node)) as api:
            return api.head()

    def test_rsyslog_receives_every_record_in_order_while_it_and_the_leader_are_killed(self):
        self.require(RSYSLOGD, "rsyslog and rsyslog-gnutls are not installed")
        rsyslog, chance = Rsyslog(self.home), random.Random(SEED)
        self.addCleanup(lambda: rsyslog.kill())
        self.put("db", "x")
        tls = "--remote-ca ca.pem --client-cert client.pem --client-key client.key"
        self.sh(f"holdfast audit stream put siem --syslog 127.0.0.1:{rsyslog.port} {tls} --from-seq 1")
        readers = Readers(self.cluster, f"{self.app}/db")
        readers.start()
        self.addCleanup(readers.stopped.set)

        def kill_leader():
            leader = self.json("holdfast cluster status")["leader_id"]
            self.cluster.kill(leader)
            readers.read_more(10)

        for _ in range(ROUNDS):
            newest = self.head()["seq"]
            until("rsyslog has caught up", lambda seq=newest: rsyslog.has(seq), 120)
            readers.read_more(chance.randrange(1, 400 if IS_DRILL else 10))
            # While it is stopped, the kernel accepts records that rsyslog never reads.
            if not IS_DRILL or chance.random() < 0.5:
                rsyslog.process.send_signal(signal.SIGSTOP)
                readers.read_more(20)
            rsyslog.kill()
            is_leader_first = chance.random() < 0.5
            if is_leader_first:
                kill_leader()
            readers.read_more(10)
            rsyslog.start()
            if not is_leader_first:
                readers.read_more(chance.randrange(1, 400 if IS_DRILL else 10))
                kill_leader()
            self.cluster.start()
        readers.stopped.set()
        readers.join()

        journal = json_lines(
            self.sh("HOLDFAST_ENV= holdfast audit query --oldest-first --limit 100000000 --detail --format jsonl")
        )
        newest = journal[-1]["seq"]
        until("rsyslog has the last record", lambda: rsyslog.has(newest), 120)
        received = rsyslog.records()
        repeats = assert_complete(received, 1, newest)
        by_seq = {record["seq"]: record for record in received}
        for record in journal:
            self.assertEqual({key: by_seq[record["seq"]][key] for key in record}, record)
        if IS_DRILL:
            print(f"\n{ROUNDS} kills each of rsyslog and the leader: all {newest} records in order, {repeats} repeated")
            self.check_idle(rsyslog)

    def check_idle(self, rsyslog):
        """Saved cursors are records too. They must stop when nothing else happens."""
        last = {"count": 0, "since": time.monotonic()}

        def is_silent():
            count = (rsyslog.home / "received").stat().st_size
            if count != last["count"]:
                last.update(count=count, since=time.monotonic())
            return time.monotonic() - last["since"] > 20

        until("the idle cluster writes no record for 20 s", is_silent, 120)
        print("the idle cluster wrote no record for 20 s")

    def test_queries_and_proofs_for_earlier_records_work_after_losing_all_nodes(self):
        lost = self.cluster
        self.put("db", "first")
        with contextlib.closing(Api(lost, 1)) as api:
            for _ in range(1000 * ROUNDS if IS_DRILL else 20):
                api.call("GET", f"/api/v1/environments/development/secrets/{self.app}/db")
        query = "holdfast audit query --subject $APP/db --operation secret.read --limit 100000000 --format jsonl"
        reads = self.sh(query)
        old = json_lines(reads)[-1]["seq"]
        self.sh("holdfast audit checkpoint --out before.checkpoint")
        self.sh("holdfast audit stream put local --file audit.log")
        saved = self.json("holdfast snapshot save --name before-loss")["snapshot"]
        self.fails(6, "before-loss", "holdfast snapshot save --name before-loss")
        self.check_names(saved)
        self.sh("holdfast get $APP/db")
        late = self.records("--operation secret.read --limit 1")[0]["seq"]

        def copied():
            return max(int(file.name.split("-")[1]) for file in lost.backups.glob("audit/*/*.records"))

        until("the last read is in the backup store", lambda: copied() >= late)
        lost.kill(*lost.ids)
        seal = self.home / "seal"
        seal.mkdir()
        for name in ["seal.json", "seal.key"]:
            shutil.copy(lost.home / "kit/node1" / name, seal)
        shutil.rmtree(lost.home / "kit")
        self.assertNotIn(self.app.encode(), b"".join(file.read_bytes() for file in lost.backups.glob("audit/*/*")))

        restored = RestoredCluster(lost, seal, len(lost.ids), "--name", "before-loss", "--without-sinks")
        self.addCleanup(restored.kill, *restored.ids)
        self.assertIn("audit records from 1 on are reattached", restored.summary)
        self.variables.update(restored.variables)
        for node in restored.ids:
            until("the node has the earlier records", lambda node=node: self.head(restored, node)["held_seq"] == 1, 180)
        self.assertEqual(self.fails(9, "restored", query).stdout, reads)
        self.assertEqual(self.json("holdfast secret readers $APP/db")["readers"][0]["count"], len(json_lines(reads)))
        self.sh("holdfast audit verify --all-nodes")
        self.sh(f"holdfast audit keys --out keys && holdfast audit prove {old} --out old.proof")
        self.sh("holdfast audit verify --proof old.proof --keys keys")
        self.sh(f"holdfast audit checkpoint && holdfast audit prove {old} --out new.proof && holdfast audit keys --out new.keys")
        self.sh("holdfast audit verify --proof new.proof --keys new.keys")
        first_node = f"https://{restored.address(11)}"
        unrestored = self.fails(9, "the answer is incomplete", f"{query} --unrestored --addr {first_node}").stdout
        self.assertEqual([record["seq"] for record in json_lines(unrestored)], [late])
        self.assertEqual(self.json("holdfast audit stream list")["streams"], [])
        restored.kill(*restored.ids)
        if IS_DRILL:
            print(
                f"\nrestored at record {saved['revision']}: the same {len(json_lines(reads))} reads, and a proof of record {old}"
            )
        self.check_drill(lost, saved)

    def check_names(self, saved):
        """A named snapshot is not pruned, and restores secrets."""
        self.put("db", "second")
        self.sh("holdfast snapshot save && holdfast snapshot save && holdfast snapshot prune --keep 1 --yes")
        listed = self.json("holdfast snapshot list")
        self.assertEqual(listed["names"], [{"name": "before-loss", "file": saved["file"]}])
        fulls = [entry["file"] for entry in listed["snapshots"] if entry["kind"] == "full"]
        self.assertEqual((len(fulls), fulls[0]), (2, saved["file"]))
        self.sh(f"holdfast snapshot pin other {fulls[1]} && holdfast snapshot unpin other")
        self.fails(3, "other", "holdfast snapshot restore --name other")
        written = self.json("holdfast snapshot restore --name before-loss --secret $APP/db --yes")["written"]
        self.assertEqual(written, 1)

    def check_drill(self, lost, saved):
        """The restore drill verifies the audit backup, and fails if a file is damaged or missing."""
        drill = f"holdfast drill --from {lost.backups} --seal seal --name before-loss --report report.json"
        self.assertEqual(self.json(drill)["audit_records"], saved["revision"])
        self.write("older", "#!/bin/sh\necho \"error: unexpected argument '--drill' found\" >&2; exit 2\n")
        self.fails(2, "upgrade holdfastd", f"chmod +x older && {drill} --server ./older")
        if not IS_DRILL:
            return
        oldest = list(lost.backups.glob(f"audit/*/{1:020}-*"))
        for file in oldest:
            file.write_bytes(file.read_bytes()[:-1])
        self.assertIn("changed or damaged", self.fails(8, "the drill failed", drill).stdout)
        for file in oldest:
            file.unlink()
        self.assertIn("the audit backup lacks record", self.fails(8, "the drill failed", drill).stdout)

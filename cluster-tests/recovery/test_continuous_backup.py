"""Changes reach the backup location by themselves, before they are relied on, and at a stop."""

import json
import os
import socket
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from support import Case, testkit, until
from testkit.link import Link

# With this, nothing is uploaded unless something asks for it.
NO_TIMER = "backup.continuous_every_ms=3600000"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


# Otherwise a new leader waits more than 10 s before it changes a password.
@mock.patch.dict(os.environ, HOLDFAST_FAULT="rotation: nothing arrives late")
class ContinuousBackup(Case):
    def start(self, server):
        self.addCleanup(server.remove)
        server.start()
        return server

    def connect_database(self, cluster):
        database = self.start(testkit.Postgres())
        database.owner("CREATE ROLE holdfast LOGIN CREATEROLE PASSWORD 'first'; GRANT pg_signal_backend TO holdfast")
        cluster.run("put", "db/admin", "-", "--json", stdin=json.dumps({"username": "holdfast", "password": "first"}))
        cluster.run(
            "connection", "put", "db", "--kind=postgres", f"--address=127.0.0.1:{database.port}", "--no-tls", "--admin=db/admin"
        )
        cluster.run("rotate", "schedule", "create", "db/admin", "--every=daily", "--connection=db")
        return database

    def rotate(self, cluster, database):
        cluster.run("rotate", "now", "db/admin")
        until("the database has a new password", lambda: not database.logs_in("holdfast", "first"))

    def lose_under_load(self):
        cluster = self.cluster(size=3)
        database, acknowledged, stop = self.connect_database(cluster), [], threading.Event()

        def write():
            while not stop.wait(0.1):
                try:
                    record = cluster.json("put", "app/count", "-", "--timeout=1s", stdin=str(len(acknowledged)))["index"]
                except RuntimeError:
                    continue
                acknowledged.append((time.monotonic(), record))

        with ThreadPoolExecutor() as pool:
            load = pool.submit(write)
            try:
                cluster.settled(saved=until("a write is acknowledged", lambda: acknowledged)[0][1])
                before_rotation = len(acknowledged)
                self.rotate(cluster, database)
                lost_at = time.monotonic()
                cluster.lose()
            finally:
                stop.set()
            restored = self.restore(cluster)
            load.result()
        self.assertGreaterEqual(int(restored.get("app/count")), before_rotation - 1)
        self.assertEqual(
            [record for at, record in acknowledged if record > restored.report["revision"] and at < lost_at - 10], []
        )
        restored.run("connection", "check", "db")
        until("the secret logs in", lambda: database.logs_in("holdfast", restored.get("db/admin", "--field=password")))
        return restored

    def test_a_cluster_lost_under_load_restores_from_a_directory(self):
        self.lose_under_load()

    def create_bucket(self):
        """Returns the port of an S3 server with the bucket `backups`."""
        port = self.start(Moto()).port
        HTTP.open(urllib.request.Request(f"http://127.0.0.1:{port}/backups", method="PUT")).close()
        return port

    def use_s3(self, endpoint):
        settings = {"ENDPOINT": endpoint, "ALLOW_HTTP": "true", "ACCESS_KEY_ID": "AKIDTEST", "SECRET_ACCESS_KEY": "not-a-secret"}
        self.location = "s3://backups/holdfast"
        self.variables = {f"HOLDFAST_S3_{name}": value for name, value in settings.items()}
        return mock.patch.dict(os.environ, self.variables)

    def test_a_cluster_lost_under_load_restores_from_s3(self):
        with self.use_s3(f"http://127.0.0.1:{self.create_bucket()}"):
            first = self.lose_under_load()
            first.settled(saved=first.report["revision"])
            self.restore(first, "--take-over")
        first.wait_fenced(*first.ids)

    def test_health_shows_a_check_that_takes_longer_than_requests_wait_for_it(self):
        port, link = self.create_bucket(), Link(self.home / "link", round_trip=0)
        self.addCleanup(link.close)
        link.place(port, region=0)
        with self.use_s3(f"http://127.0.0.2:{port}"):
            cluster = self.cluster()
        record = cluster.put("app/key", "far away")
        link.round_trip = 0.1
        cluster.settled(saved=record)

    def test_a_key_generated_on_a_follower_and_the_last_write_before_a_stop_are_saved(self):
        cluster = self.cluster(NO_TIMER, size=3)
        follower = ["--addr", cluster.addresses[cluster.leader() % 3]]
        before = cluster.put("app/key", "first")
        began = time.monotonic()
        cluster.run(*follower, "transit", "create", "cards")
        saved = [int(file.name.split("-")[1]) for file in self.backups.rglob("*.entry")]
        self.assertTrue(max(saved) > before or time.monotonic() - began > 2, "the answer waits for the upload, for up to 2 s")
        cluster.settled(saved=before + 1)
        cluster.put("app/key", "last")
        for process in cluster.nodes.values():
            process.terminate()
        for process in cluster.nodes.values():
            process.wait()
        cluster.lose()
        restored = self.restore(cluster)
        self.assertEqual(restored.get("app/key"), "last")
        restored.run("transit", "get", "cards")

    def test_small_files_are_merged_and_reads_write_none(self):
        cluster, seen = self.cluster("backup.continuous_every_ms=20"), set()

        def files():
            return set(self.backups.glob("continuous/*/*.entry"))

        until(
            "many files were written",
            lambda: cluster.put("app/key", "busy") and (seen.update(files()) or len(seen) > 20),
            pause=0,
        )
        cluster.settled(saved=cluster.put("app/key", "last"))
        newest = max(files())
        state = json.loads(newest.read_text().splitlines()[0])["state_digest"]
        until("merged files are deleted", lambda: cluster.get("app/key") and cluster.restorable() and len(files()) <= 16)
        # A background task may change the state at any time, but no new file may repeat it.
        self.assertEqual([file for file in files() if file > newest and state in file.read_text()], [])
        cluster.lose()
        self.assertEqual(self.restore(cluster).get("app/key"), "last")

    def test_an_unusable_location_is_reported_and_stops_no_request_or_rotation(self):
        (port,) = testkit.free_ports(1)
        cluster = self.cluster("backup.continuous_every_ms=100", f"listen.health=127.0.0.1:{port}")
        database = self.connect_database(cluster)
        cluster.settled(saved=cluster.put("app/key", "before"))
        volume = self.break_location(cluster)

        def unsaved_seconds():
            with HTTP.open(f"http://127.0.0.1:{port}/metrics") as answer:
                return sum(float(line.split()[1]) for line in answer if line.startswith(b"holdfast_backup_unsaved_seconds"))

        record = cluster.put("app/key", "during")
        cluster.run("transit", "create", "cards")
        self.rotate(cluster, database)
        until("the metric shows unsaved changes", unsaved_seconds)
        self.assertEqual(cluster.indicator("backup")["status"], "warn")
        until("an alert is raised", lambda: "the backup location" in cluster.run("alert", "list", "-o", "json"), pause=0.5)
        with cluster.suspended():
            self.backups.unlink()
            volume.rename(self.backups)
        cluster.settled(saved=record)
        until("the metric is back at 0", lambda: unsaved_seconds() == 0)


class Moto(testkit.server.Server):
    kind = "moto"

    def command(self):
        venv = subprocess.check_output([testkit.REPOSITORY / "cluster-tests/testkit/install.sh", "moto"], text=True).strip()
        return [f"{venv}/bin/moto_server", "-H", "127.0.0.1", "-p", str(self.port)]

    def as_nobody(self, command):
        return command

    def answers(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

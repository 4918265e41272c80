"""A database as Cloud SQL has it: a read replica, certificates without a host name, and a CA for each server.

cluster-tests/cloud/test_replicas.py has the slower cases, and MariaDB.
"""

import os
import subprocess

from harness import TIED, Case, Cluster, openssl, until
from testkit.postgres import Postgres

PASSWORD = "first-Password-1"


def create_certificate(home):
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    openssl(home, f"{request} -subj /CN={home.name} -keyout ca.key -out ca.pem")
    signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE"
    openssl(home, f"{request} -subj /CN=project:orders {signed} -keyout server.key -out server.pem")


class PostgresServer(Postgres):
    USERS = f"""CREATE ROLE holdfast LOGIN CREATEROLE PASSWORD '{PASSWORD}'; GRANT pg_signal_backend TO holdfast;
        SET ROLE holdfast;
        CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'; CREATE ROLE bystander LOGIN PASSWORD '{PASSWORD}'; CREATE ROLE readers;
        GRANT readers TO holdfast"""
    SLEEPERS = "SELECT usename FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%'"
    FOLLOWERS = "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND application_name = 'walreceiver'"
    PAUSE, RESUME = "SELECT pg_wal_replay_pause()", "SELECT pg_wal_replay_resume()"

    def __init__(self, primary=None):
        self.primary = primary
        super().__init__()

    def install(self):
        create_certificate(self.home)
        if not self.primary:
            return super().install()
        source = f"host=127.0.0.1 port={self.primary.port} user=postgres password={self.password} sslmode=disable"
        subprocess.run(["pg_basebackup", "-RN", "-cfast", "-d", source, "-D", self.home / "data"], check=True)

    def command(self):
        return [*super().command(), "--ssl=on", "--ssl_cert_file=../server.pem", "--ssl_key_file=../server.key"]

    def sleep_as(self, user):
        return self.psql(user, "-c", "SELECT pg_sleep(900)")


class ReplicatedCase(Case):
    server = PostgresServer

    def setUp(self):
        super().setUp()
        self.require(self.server.is_installed(), f"{self.server.kind} is not installed")
        self.primary = self.enterContext(self.server())
        self.primary.owner(self.server.USERS)
        self.replica = self.enterContext(self.server(self.primary))
        until("the replica follows", lambda: self.primary.owner(self.server.FOLLOWERS) and self.replica.logs_in("app", PASSWORD))
        self.put("admin", {"username": "holdfast", "password": PASSWORD})
        self.put("db", {"username": "app", "password": PASSWORD})
        self.sh(f"cat {self.primary.home}/ca.pem {self.replica.home}/ca.pem > ca.pem")
        self.variables |= {"PRIMARY": f"127.0.0.1:{self.primary.port}", "REPLICA": f"127.0.0.1:{self.replica.port}"}
        self.variables["HOLDFAST_YES"] = "1"
        self.connect = f"holdfast connection put $APP --kind {self.server.kind} --admin $APP/admin"

    def start_cluster(self):
        """One of its own, because connections and alerts would outlast the databases."""
        return self.enterContext(Cluster(1))

    def session(self, user, password=PASSWORD):
        until(f"the replica has {user}", lambda: self.replica.logs_in(user, password), pause=0.3)
        variables = os.environ | {"PGPASSWORD": password, "MYSQL_PWD": password}
        process = subprocess.Popen([*TIED, *self.replica.sleep_as(user)], env=variables, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        until(f"{user} has a session", lambda: user in self.replica.owner(self.server.SLEEPERS).split(), pause=0.3)
        return process

    def lease(self):
        self.sh("holdfast creds role put $APP --connection $APP --privileges-of readers")
        return self.json("holdfast creds create $APP")

    def rotate(self):
        self.sh("holdfast rotate now $APP/db --emergency --reason leaked")

    def alerts(self):
        return [alert for alert in self.json("holdfast alert list")["alerts"] if alert["subject"].startswith("replicas of")]


class Replicas(ReplicatedCase):
    def test_sessions_end_on_a_listed_replica_and_an_unlisted_one_is_reported(self):
        self.fails(2, "--verify-ca", f"{self.connect} --address $PRIMARY --remote-ca ca.pem")
        self.fails(2, "untrusted CA", f"{self.connect} --address $PRIMARY --remote-ca {self.replica.home}/ca.pem --verify-ca")
        self.fails(
            0, "1 replica that the connection does not list", f"{self.connect} --address $PRIMARY --remote-ca ca.pem --verify-ca"
        )
        self.sh("holdfast rotate schedule create $APP/db --every daily --connection $APP --strategy immediate")
        thief, bystander = self.session("app"), self.session("bystander")
        self.rotate()
        self.assertEqual(until("an alert", self.alerts, pause=0.3)[0]["severity"], "critical")

        self.fails(2, "twice", "holdfast connection update $APP --address $PRIMARY,$REPLICA,$REPLICA")
        self.sh('holdfast connection update $APP --address "$PRIMARY, $REPLICA"')
        self.assertNotIn("does not list", self.sh("holdfast connection check $APP 2>&1"))
        lease = self.lease()
        holder = self.session(lease["username"], lease["password"])
        self.assertIsNone(thief.poll())
        self.rotate()
        self.sh("holdfast lease revoke --prefix $APP/")
        until("both sessions have ended", lambda: thief.poll() and holder.poll(), 180)
        self.assertIsNone(bystander.poll())

"""Read replicas that lag or are down, in real PostgreSQL and MariaDB. `ops/test.sh cloud` runs them."""

import sys
from pathlib import Path

import test_managed_databases as managed
from harness import until

sys.path.append(str(Path(__file__).resolve().parents[1] / "drills/rotation"))
import systems


class MariadbServer(systems.Mariadb):
    USERS = f"""CREATE USER holdfast IDENTIFIED BY '{managed.PASSWORD}'; GRANT SELECT ON mysql.* TO holdfast;
        GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO holdfast;
        CREATE ROLE readers; GRANT readers TO holdfast WITH ADMIN OPTION;
        CREATE USER app IDENTIFIED BY '{managed.PASSWORD}', bystander IDENTIFIED BY '{managed.PASSWORD}'"""
    SLEEPERS = "SELECT user FROM information_schema.processlist WHERE info LIKE 'DO SLEEP%'"
    FOLLOWERS = "SHOW SLAVE HOSTS"
    PAUSE, RESUME = "STOP SLAVE SQL_THREAD", "START SLAVE"

    def __init__(self, primary=None):
        self.primary = primary
        super().__init__(authority=None)
        managed.create_certificate(self.home)

    def command(self):
        tls = [f"--ssl-cert={self.home}/server.pem", f"--ssl-key={self.home}/server.key"]
        return [*super().command(), *tls, f"--server-id={self.port}", "--read-only" if self.primary else "--log-bin"]

    def start(self):
        super().start()
        if self.primary:
            source = f"MASTER_HOST='127.0.0.1', MASTER_PORT={self.primary.port}, MASTER_USER='root'"
            self.owner(f"STOP SLAVE; CHANGE MASTER TO {source}; START SLAVE")

    def sleep_as(self, user):
        return ["mariadb", "--no-defaults", "-h127.0.0.1", f"-P{self.port}", f"-u{user}", "-e", "DO SLEEP(900)"]


class Postgres(managed.ReplicatedCase):
    def schedule(self, strategy):
        self.sh(f"{self.connect} --address $PRIMARY,$REPLICA --remote-ca ca.pem --verify-ca")
        self.sh(f"holdfast rotate schedule create $APP/db --every daily --connection $APP --strategy {strategy}")

    def status(self):
        return self.attempt("holdfast rotate status -o json").stdout

    def check_that_a_lagging_replica_is_tried_again(self, strategy):
        self.schedule(strategy)
        self.replica.owner(self.server.PAUSE)
        self.rotate()
        until("the lag is reported", lambda: "has not applied the change" in self.status(), pause=0.5)
        thief = self.session("app")
        self.replica.owner(self.server.RESUME)
        self.sh("holdfast rotate resume $APP/db")
        until("the rotation has ended", lambda: thief.poll() and "has not applied" not in self.status(), pause=0.5)
        self.assertEqual(self.alerts(), [])

    def test_a_session_that_began_during_the_lag_is_ended(self):
        self.check_that_a_lagging_replica_is_tried_again("immediate")

    def test_the_same_with_two_users(self):
        self.check_that_a_lagging_replica_is_tried_again("two-users")

    def test_a_replica_that_is_down_is_named_and_the_rotation_ends(self):
        self.schedule("immediate")
        self.replica.crash()
        self.fails(0, self.variables["REPLICA"], "holdfast connection check $APP")
        self.rotate()
        (alert,) = until("an alert", lambda: self.attempt("holdfast rotate resume $APP/db") and self.alerts(), pause=1)
        self.assertIn(self.variables["REPLICA"], alert["text"])
        until("the rotation has ended", lambda: "replica" not in self.status(), pause=0.5)
        self.assertFalse(self.primary.logs_in("app", managed.PASSWORD))

    def test_ordinary_work_with_a_failover_standby_raises_no_alert(self):
        self.sh(f"{self.connect} --address $PRIMARY --remote-ca ca.pem --verify-ca")
        lease = self.lease()
        self.sh("holdfast lease revoke --prefix $APP/")
        until("the lease has ended", lambda: lease["username"] not in self.sh("holdfast lease list -o json"), pause=0.5)
        self.sh("holdfast rotate schedule create $APP/db --every daily --connection $APP --strategy immediate")
        self.sh("holdfast rotate now $APP/db")
        until("the old password is invalid", lambda: not self.primary.logs_in("app", managed.PASSWORD), pause=0.5)
        self.assertEqual(self.alerts(), [])


class Mariadb(Postgres, managed.Replicas):
    server = MariadbServer

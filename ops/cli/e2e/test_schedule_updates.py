"""A changed schedule keeps what the command omits, and a secret that loses its connection gets no new value."""

from command_support import CommandCase
from harness import until


class ScheduleUpdates(CommandCase):
    def setUp(self):
        super().setUp()
        self.passwords = {"app": "first"}
        self.sh(f"holdfast connection put crm --kind webhook --address {self.serve(self.webhook)} --no-tls")
        self.put("db/app", {"username": "app", "password": "first"})

    def webhook(self, _method, _path, body):
        if body["step"] == "set":
            self.passwords[body["user"]] = body["password"]
        return 200, {"missing": [], "works": self.passwords.get(body.get("user"), "") == body.get("password")}

    def test_a_new_interval_changes_nothing_else(self):
        before = self.json(
            "holdfast rotate schedule create db/app --every monthly --connection crm --strategy two-users --user app"
            " --second-user green --window sat --time-zone Europe/Berlin --grace-min 2h --grace-max 3h"
            " --generate token --value-prefix sk_ --length 40"
        )
        said = self.sh("holdfast rotate schedule update db/app --every weekly")
        self.assertRegex(said, r"through connection crm\n  every: changed from \w+ to weekly\n$")
        (after,) = self.json("holdfast rotate schedule list")["schedules"]
        self.assertEqual({name for name in after if after[name] != before[name]} - {"updated"}, {"when", "version"})
        unset = self.json("holdfast rotate schedule update db/app --every weekly --unset window,time-zone --yes")
        self.assert_includes(unset, {"window": None, "time_zone": "", "connection": "crm", "second_user": "green"})

    def test_a_more_specific_schedule_has_to_decide_about_the_connection(self):
        self.sh("holdfast rotate schedule create db/ --every monthly --connection crm")
        for _ in range(2):
            self.fails(2, "add `--connection crm`", "holdfast rotate schedule create db/app --every daily")
            self.sh("holdfast rotate schedule create db/app --never")
        self.sh("holdfast rotate schedule create db/other --every daily --unset connection")

    def test_a_detached_secret_is_not_rotated_until_it_has_a_connection_again(self):
        schedule = "holdfast rotate schedule create db/app --every daily"
        self.sh(f"{schedule} --connection crm --strategy immediate")
        self.fails(2, "would lose its connection crm", f"{schedule} --unset connection --yes")
        self.sh("holdfast rotate now db/app")
        until("the secret is rotated", lambda: self.json("holdfast get db/app")["version"]["version"] == 2)
        self.fails(0, "the schedule skips db/app", f"{schedule} --unset connection --yes")
        self.fails(2, "no longer has", "holdfast rotate now db/app --emergency --reason leaked --yes")
        self.assertEqual(self.sh("holdfast get db/app --field password -o raw"), self.passwords["app"])
        self.assertNotIn("skips", self.attempt(f"{schedule} --connection crm").stderr)

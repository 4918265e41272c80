"""`holdfast secrets create`, `get --name`, `rotate` and `audit`."""

from harness import Case, until


class Forms(Case):
    def test_a_secret_is_created_read_rotated_and_found_in_the_journal(self):
        create, get = (
            "holdfast secrets create --name $APP --env development",
            "holdfast secrets get --name $APP --env development",
        )
        said = self.fails(0, "`ps`", f"{create} --value @secret-value --type api-key").stderr
        self.assertEqual((self.sh(get), "secret-value" in said), ("@secret-value", False))
        self.fails(6, "holdfast put", f"{create} --value other")
        self.fails(2, "--allow-empty", f"{create} --value ''")
        self.assertEqual(
            self.sh("holdfast secrets create --name $APP-2 --value - -q && holdfast get --name $APP-2", "piped"), "piped"
        )

        self.sh("holdfast rotate schedule create $APP --never --generate")
        self.fails(2, "--yes", "holdfast secrets rotate --name $APP --emergency")
        self.sh("holdfast secrets rotate --name $APP --emergency --yes")
        until("the value has changed", lambda: self.sh(get) != "@secret-value")

        [written] = self.records("--subject $APP-2 --operation secret.put")
        day = written["time"][:10]
        found = self.json(f"TZ=UTC holdfast secrets audit --name $APP-2 --since {day} --until {day}")["records"]
        self.assertIn(written, found)
        self.assertEqual(self.json("holdfast secrets audit --since 2024-01-01 --until 2024-01-31")["records"], [])

"""Who knows a credential, its age and its generator follow it through every kind of write, and confirm no guess."""

import json
import os
import time

from support import Case, until


def fresh():
    return "k1" + os.urandom(16).hex()


class Credentials(Case):
    def store(self, name, value, flags=""):
        is_text = isinstance(value, str)
        self.sh(f"holdfast put $APP/{name} - {flags} {'' if is_text else '--json'}", value if is_text else json.dumps(value))

    def token(self, name, *rules):
        self.sh(f"holdfast policy put $APP-{name} --yes " + " ".join(f'--allow "{rule}"' for rule in rules))
        self.sh(f"holdfast token create $APP-{name} --policy $APP-{name} --out {name}.token")
        return f"--token-file {name}.token"

    def leave(self):
        self.sh("holdfast offboard $APP-ana --revoke --yes")

    def open(self, flags=""):
        entries = self.json(f"HOLDFAST_ENV= holdfast exposure list {flags}")["exposures"]
        return {one["path"].split("/")[1] for one in entries if one["path"].startswith(f"{self.app}/") and one["state"] == "open"}

    def due(self, name, environment="development"):
        (line,) = [
            one for one in self.sh(f"holdfast secret metadata {environment}:$APP/{name}").splitlines() if "rotation due" in one
        ]
        return line.split()

    def test_an_exposure_outlasts_other_fields_pruning_and_the_secret_that_was_read(self):
        ana, password = self.token("ana", "development:$APP/*:read"), fresh()
        self.store("db", {"host": "db1.internal", "password": password}, "--max-versions 1")
        self.store("HOST", "db1.internal")
        self.sh(f"holdfast get $APP/db $APP/HOST -o json {ana}")
        for host in ("db2", "db3"):
            self.store("db", {"host": host, "password": password})
        self.store("url", f"postgres://app:{password}@db4/shop")
        self.store("primary", "db1.internal")
        self.store("other", {"host": "db1.internal", "password": fresh()})
        self.leave()
        self.assertEqual(self.open(), {"db", "url", "HOST"})
        for name in ("db", "url", "HOST"):
            self.store(name, fresh(), "--replace")
        result = self.json("holdfast offboard $APP-ana")
        self.assertEqual((result["complete"], result["not_seen_revoked"]), (True, 3))
        self.store("imported", password + "\n")
        self.assertEqual(self.open(), {"imported"})

    def test_a_right_guess_looks_like_a_wrong_one(self):
        ana, values = self.token("ana", "development:$APP/*:read"), {name: fresh() for name in ("key", "own-same", "own-other")}
        writer = self.token("writer", "development:$APP/own*:list,create,update,governance", "*:*:audit")
        for name, value in values.items():
            self.store(name, value, "--type api-key")
            self.sh(f"holdfast get $APP/{name} {ana}")
        self.leave()
        before = [self.due(name) for name in values]
        time.sleep(1)  # Due dates are shown in seconds.
        guesses = {"own-right": values["key"], "own-wrong": fresh(), "own-same": values["own-same"], "own-other": fresh()}
        for name, guess in guesses.items():
            self.store(name, guess, f"--type api-key {writer}")
            self.assertNotIn(self.due(name), before)
            self.fails(3, "", f"holdfast exposure sign-off $APP/{name} --reason guess {writer}")
        self.assertEqual(self.open(), {"key", "own-right", "own-same"})
        self.assertEqual(self.open(writer), {"key"})
        self.assertFalse(self.json(f"holdfast exposure list {writer}")["coverage"]["complete"])
        self.assertNotIn(f"{self.app}/own", self.attempt(f"holdfast posture --kind exposed --all {writer}").stdout)

    def test_a_writer_with_few_permissions_completes_an_offboarding_with_a_warning(self):
        ana = self.token("ana", "development:$APP/*:read")
        admin = self.token("admin", "development:$APP/*:read,create,update", "*:*:audit,identities,tokens")
        self.store("key", fresh(), admin)
        self.sh(f"holdfast get $APP/key {ana}")
        self.leave()
        self.store("key", fresh(), admin)
        done = self.attempt(f"holdfast offboard $APP-ana -o json {admin}")
        self.assertTrue(json.loads(done.stdout)["complete"])
        self.assertIn("not compared with secrets that you may not read", done.stderr)

    def test_an_emergency_for_a_guess_shows_nothing_after_it_is_pruned(self):
        writer, value = self.token("writer", "development:$APP/own:list,create,update", "*:*:audit"), fresh()
        self.store("key", value)
        self.store("own", value, f"--max-versions 1 {writer}")
        self.sh("holdfast rotate schedule create $APP/own --never --generate")
        self.sh(f"holdfast rotate now $APP/own --emergency --reason guess --yes {writer}")
        for _ in range(3):
            self.store("own", fresh())
            self.store("own", fresh(), writer)
        self.fails(3, "", "holdfast get $APP/own --version 1")
        self.assertEqual((self.open(), self.open(writer)), ({"key"}, set()))

    def test_a_value_is_as_old_as_its_oldest_credential(self):
        value = {"host": "db1", "DB_PASSWORD": fresh(), "SMTP_PASSWORD": fresh()}
        self.store("a", value, "--type password")
        first = self.due("a")
        time.sleep(1)
        self.store("imported", value, "--type password")
        self.sh("holdfast secret copy $APP/a $APP/copied")
        for change in ({}, {"host": "db2"}, {"SMTP_PASSWORD": fresh()}):
            value |= change
            self.store("a", value)
        self.assertEqual([self.due(name) for name in ("a", "imported", "copied")], [first] * 3)
        self.store("a", value | {"DB_PASSWORD": fresh()})
        self.assertNotEqual(self.due("a"), first)
        self.sh("holdfast secret rollback $APP/a 1 --yes")
        self.assertEqual(self.due("a"), first)

    def test_a_promoter_without_read_permission_writes_an_unchanged_value_once(self):
        self.sh("holdfast env create $APP && holdfast env update $APP --approvals 0 --yes")
        deploy = self.token("deploy", "development:$APP/*:read,list,promote", "$APP:*:list,promote")
        self.store("key", fresh(), "--type api-key")
        for _ in range(2):
            plan = self.json(f"holdfast promote plan --from development --to $APP $APP/key {deploy}")["id"]
            self.sh(f"holdfast promote apply {plan} --yes {deploy}")
        self.fails(3, "", "holdfast get $APP:$APP/key --version 2")

    def test_a_generated_value_stays_rotatable_and_its_copy_only_by_name(self):
        self.sh("holdfast put $APP/key --generate 41 && holdfast secret copy $APP/key $APP/copy")
        first = self.sh("holdfast get $APP/key").strip()
        self.store("key", fresh())
        self.fails(3, "schedule", "holdfast rotate now $APP/key")
        self.sh("holdfast secret rollback $APP/key 1 --yes")
        self.store("key", first)
        self.sh("holdfast rotate schedule create $APP/ --every monthly")
        self.assertEqual(
            json.loads(self.attempt("holdfast rotate now --prefix $APP -o json").stdout)["paths"], [f"{self.app}/key"]
        )
        result = self.json("holdfast rotate now $APP/copy --emergency --reason leaked --yes")
        self.assertEqual(result["old_values"], {f"{self.app}/copy": "unmanaged"})
        until("both are rotated", lambda: first not in self.sh("holdfast get $APP/key $APP/copy -o json"))
        self.assertEqual(len(self.sh("holdfast get $APP/copy").strip()), 41)
        self.sh("holdfast secret rollback $APP/key 1 --yes")
        self.assertEqual(self.open(), {"key"})

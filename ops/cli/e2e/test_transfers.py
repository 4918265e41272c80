"""Moves and copies: the dry run equals the result, and both name what starts or stops applying."""

import json
import os
import random
import re

from command_support import CommandCase
from harness import shared_cluster
from testkit import Terminal

SEED, ROUNDS = int(os.environ.get("TRANSFER_SEED", "1")), int(os.environ.get("TRANSFER_ROUNDS", "20"))


class Transfers(CommandCase):
    def start_cluster(self):
        return shared_cluster("transfers")

    def fill(self, paths):
        self.sh("holdfast import - --format json", json.dumps({path: f"{self.app} {path}" for path in paths}))

    def add_route(self, folder):
        url = self.serve(lambda _method, path, _body: (404, {"errors": []}) if "data/" in path else (200, {"data": {}}))
        self.put("login", {"token": "dummy"})
        self.sh(f"holdfast store put cloud --kind vault --endpoint {url} --credential login")
        self.sh(f"holdfast route put apps --prefix {folder} --to cloud --on-delete remove")

    def add_token(self, rules=""):
        self.sh(f'holdfast policy put $APP --allow "*:*:read,list,create,update,delete,metadata,promote" {rules}')
        self.sh("holdfast token create $APP --policy $APP --ttl 1h --out token")

    def versions(self, environment):
        entries = self.json(f"holdfast ls -r --deleted -e {environment}")["entries"]
        return {(environment, entry["path"]): entry["newest_version"] for entry in entries}

    def outcome(self, line):
        done = self.attempt(f"{line} -o json")
        answer = json.loads(done.stdout or "{}")
        effects = [(edit["changes"], edit["risks"]) for edit in answer.get("edits", [])]
        return done.returncode, answer.get("secrets", []), answer.get("unchanged"), effects

    def test_the_dry_run_of_a_random_transfer_equals_its_result(self):
        rng, folders, other = random.Random(SEED), list("abcdefgh"), f"{self.app}-qa"
        paths = [f"{folder}/{name}" for folder in folders for name in rng.sample([*"stuvwxyz", "db/x", "db/y"], 3)]
        self.fill(paths)
        deleted, scheduled, expired, denied = rng.sample(paths, 4)
        self.add_route(f"{rng.choice(folders)}/")
        self.add_token(f'--deny "$APP:{denied}:read"')
        pinned, rotated, strict = rng.sample(folders, 3)
        self.sh(
            f"""set -e; holdfast env create {other}; holdfast env update {other} --approvals 0 --yes
            holdfast rm {deleted}; holdfast put {expired} --generate 20 --ttl 1ms; holdfast put {rotated}/key --generate 20
            holdfast rotate schedule create {scheduled} --every 30d --generate
            holdfast rotate schedule create {rotated}/ --every 30d
            holdfast rotate schedule create {pinned}/ --never; holdfast change require protected/
            holdfast rule put $APP --in $APP --path '{strict}/*' --min-length 200"""
        )
        expected, codes = self.versions(self.app), set()
        for number in range(ROUNDS):
            verb = rng.choice(["mv", "mv", "cp", "cp --overwrite", "cp --skip-existing"])
            source = rng.choice(sorted({path.split("/")[0] for place, path in expected if place == self.app and "/" in path}))
            target = rng.choice([*folders, "protected", *[f"new{number}"] * 4])
            place = other if verb != "mv" and rng.random() < 0.3 else self.app
            line = f"holdfast {verb} {source}/ {place}:{target}/ {rng.choice(['', '--token-file token'])}"
            code, items, *_ = planned = self.outcome(f"{line} --dry-run")
            self.assertEqual(self.outcome(f"{line} --yes"), planned, f"seed {SEED}: {line}")
            found = self.versions(self.app) | self.versions(other)
            for item in items:
                key = (place, item["to"])
                self.assertGreater(found[key], expected.get(key, 0), line)
                expected[key] = expected.pop((self.app, item["from"])) if verb == "mv" else found[key]
            self.assertEqual(found, expected, f"seed {SEED}: {line}")
            codes.add(code)
        self.assertGreater(codes, {0})

    def test_a_move_names_what_stops_applying_to_those_who_may_see_it(self):
        self.add_route("pay/")
        self.add_token()
        self.sh(
            """set -e; holdfast put pay/key --generate 20; holdfast put pay/data/key --generate 20
            holdfast rotate schedule create pay/ --every 30d; holdfast rotate schedule create pay/data/ --never
            holdfast policy put support --allow "$APP:*:read" --deny "$APP:pay/*:read" """
        )
        shown, hidden = (self.attempt(f"holdfast mv pay/ new/ --dry-run {flag}").stderr for flag in ["", "--token-file token"])
        for name, kind in [
            ("policy support", "a deny rule"),
            ("route apps", "a route"),
            ("schedule of pay/ ", "a rotation schedule"),
            ("pin of pay/data/", "a rotation pin"),
        ]:
            self.assertEqual((name in shown, name in hidden, kind in hidden), (True, False, True), shown + hidden)
        self.fails(0, "deletes the old copies", "holdfast mv pay/key pay/other --yes")
        self.fails(0, "policy support", "holdfast cp pay/other public --yes")
        with Terminal("CI= exec holdfast mv pay/ new/", self.home, self.variables) as terminal:
            terminal.answer("Type yes", "yes")
            terminal.finish()
        self.sh("holdfast get new/other")

    def test_a_prepared_move_is_quiet_and_has_one_record_per_secret(self):
        self.fill(["old/a", "old/b"])
        self.add_token('--deny "$APP:old/*:update" --deny "$APP:new/*:update"')
        self.sh("holdfast rotate schedule create old/ --never && holdfast rotate schedule create new/ --never")
        self.assertEqual(self.attempt("holdfast mv old/ new/ --token-file token").stderr, "")
        records = self.sh("holdfast audit query --actor $APP -o json")
        self.assertEqual((records.count('"secret.move"'), records.count('"policy.test"')), (2, 1))

    def test_one_refused_secret_stops_the_folder_and_its_dry_run(self):
        self.fill(["api/a", "api/key", "api/z"])
        self.sh("holdfast rotate schedule create api/key --every 30d --generate && holdfast put api/old --generate 20 --ttl 1ms")
        before = self.versions(self.app)
        for flag in ["--dry-run", ""]:
            self.fails(6, "schedule", f"holdfast mv api/ new/ {flag}")
            self.fails(6, "expired", f"holdfast cp api/ new/ {flag}")
            self.fails(6, "expired", f"holdfast cp api/ --to staging {flag}")
            self.fails(2, "the new path of api/", f"holdfast mv api/ {'x' * 509}/ {flag}")
        self.assertEqual(self.versions(self.app), before)

    def test_a_denial_is_recorded_under_the_request_id_of_its_error(self):
        self.fill(["api/a"])
        self.sh('holdfast policy put $APP --allow "$APP:api/*:read,list"')
        self.sh("holdfast token create $APP --policy $APP --ttl 1h --out token")
        error = self.fails(4, "request", "holdfast cp api/ new/ --token-file token").stderr
        request = re.findall(r"request ([0-9a-f-]{36})", error)[0]
        self.assertIn('"denied"', self.sh(f"holdfast audit query --request {request} -o json"))

    def test_a_copy_that_stops_between_batches_is_partial(self):
        self.fill([f"one/{number}" for number in range(65)])
        self.add_token()
        self.sh("holdfast env create $APP-qa && holdfast env update $APP-qa --approvals 0 --yes")
        self.sh("holdfast detect canary create one/0 && holdfast detect rule update canary --action suspend")
        self.addCleanup(self.sh, "holdfast detect rule update canary --reset")
        self.fails(9, "64 of 65", "holdfast cp one/ --to $APP-qa --token-file token")

    def test_a_large_copy_needs_few_promotions(self):
        self.fill([f"one/{number}" for number in range(1100)])
        first, again = (self.fails(6, "needs approval", "holdfast cp one/ --to staging -o json").stdout for _ in range(2))
        self.assertEqual((len(json.loads(first)["awaiting_approval"]), again), (8, first))

    def test_the_target_environment_is_never_guessed(self):
        self.fill(["shop/a"])
        self.sh("holdfast env create $APP-qa && holdfast env update $APP-qa --approvals 0 --yes")
        self.sh("holdfast cp shop/a --to $APP-qa && holdfast cp -r shop/ web/ --to-env $APP-qa")
        self.assertEqual({path for _, path in self.versions(f"{self.app}-qa")}, {"shop/a", "web/a"})
        self.fails(3, "--to production", "holdfast cp shop/ prod")
        self.fails(2, "--to staging", "holdfast cp $APP:shop/a b -e staging")
        self.fails(2, "two environments", "holdfast cp shop/a production:b --to staging")
        self.sh("holdfast cp shop/ prod/ && holdfast cp shop/ prod && holdfast cp $APP-qa:shop/a b")
        self.fails(2, "ambiguous", "holdfast mv $APP:shop/a b -e staging")
        self.sh("holdfast mv $APP:shop/a b && holdfast get b")

    def test_a_move_names_the_project_file_that_has_the_old_folder(self):
        self.fill(["shop/a"])
        self.sh("holdfast init shop/")
        self.assertEqual(self.attempt("holdfast mv shop/a shop/b").stderr, "")
        self.fails(0, ".holdfast.toml still names shop/", "holdfast mv shop/ store/")

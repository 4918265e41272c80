"""`holdfast session`, and offline work."""

import base64
import hashlib
import json
from datetime import datetime
from pathlib import Path

from harness import Case, until

PROJECT = """version = 3
environment = "development"
folder = "$APP"
[[template]]
contents = 'key={{ secret("$APP/key") }}'
destination = "config/app.conf"
"""
SESSIONS = "vault:token/create:tokens"


class Sessions(Case):
    def setUp(self):
        super().setUp()
        self.put("key", "hunter2-dev")
        self.put("key", "hunter2-prod", "production")
        self.write(".holdfast.toml", PROJECT)
        self.token("*:*:read,list", SESSIONS)
        # A token in a variable would be used instead of the session.
        self.write("own.toml", f'addr = {self.cluster.addresses}\nca_file = "{self.cluster.ca_file}"\ntoken_file = "token"\n')
        self.variables |= {"HOLDFAST_CONFIG": str(self.home / "own.toml"), "HOLDFAST_ENV": ""}
        self.addCleanup(self.attempt, "holdfast session end")
        self.folder = self.home / ".local/state/holdfast/sessions" / hashlib.sha256(bytes(self.home)).hexdigest()[:32]

    def stored(self) -> list[Path]:
        return [path for folder in (".local", ".cache", "config") for path in (self.home / folder).rglob("*") if path.is_file()]

    def as_root(self, line: str) -> str:
        return self.sh(line, HOLDFAST_CONFIG=str(self.cluster.profile))

    def test_an_application_starts_offline_during_the_session_and_not_after_it(self):
        self.sh("git init -q && holdfast session start && git check-ignore config/app.conf")
        token = (self.folder / "token").read_text()
        self.assertEqual(self.read("config/app.conf"), "key=hunter2-dev")
        self.fails(4, f"development:{self.app}/key", "holdfast get $APP/key -e production", HOLDFAST_TOKEN=token)
        [cache] = [path.read_bytes() for path in self.stored() if ".cache" in path.parts]
        self.assertEqual([word for word in (b"hunter2", base64.b64encode(b"hunter"), self.app.encode()) if word in cache], [])

        self.addCleanup(self.cluster.start)
        self.cluster.kill(*self.cluster.ids)
        started = self.fails(0, "offline: using secrets cached", "cd config && holdfast run --timeout 1s -- printenv KEY")
        self.assertEqual(started.stdout, "hunter2-dev\n")
        self.fails(7, "not in the session's cache", "holdfast run --offline --prefix elsewhere -- true")
        self.assertEqual(self.json("holdfast session status")["unreported_offline_reads"], 1)
        self.fails(9, "not revoked yet", "holdfast session end --timeout 1s")
        self.assertEqual([path.name for path in self.stored() if ".local" not in path.parts], [])
        self.assertEqual(self.fails(7, "", "holdfast run --timeout 1s -e development -- echo started").stdout, "")
        self.fails(7, "no development session", "holdfast run --offline -- true")

        self.cluster.start()
        self.sh("holdfast session prune")
        self.fails(5, "", "holdfast token get", HOLDFAST_TOKEN=token)
        self.assertEqual(self.stored(), [])
        self.assertEqual(self.offline_reads(), [(f"{self.app}/key", 1)])

    def offline_reads(self) -> list[tuple[str, int]]:
        records = json.loads(self.as_root("holdfast audit query --actor $APP -o json"))["records"]
        return [(record["subject"], record["version"]) for record in records if "offline_at" in record]

    def test_the_cache_follows_what_the_cluster_answers(self):
        self.sh("holdfast session start && holdfast run --offline -- true")
        self.as_root("printf newer | holdfast put $APP/key - -e development")
        self.assertEqual(self.sh("holdfast run -- true && holdfast run --offline -- printenv KEY"), "newer\n")
        self.assertEqual(self.offline_reads(), [(f"{self.app}/key", 1)])
        self.sh("holdfast session start")
        self.assertEqual(self.read("config/app.conf"), "key=newer")
        self.as_root(f'holdfast policy put $APP --allow "*:*:list" --allow {SESSIONS}')
        self.fails(4, "", "holdfast run -- true")
        self.fails(7, "not in the session's cache", "holdfast run --offline -- true")
        self.as_root(f"holdfast token revoke {self.json('holdfast session status')['accessor']} --yes")
        self.fails(5, "the session has ended", "holdfast run -- true")
        self.assertEqual([path for path in self.stored() if ".local" not in path.parts], [])

    def test_a_file_with_policies_needs_a_new_session(self):
        self.write(".holdfast.toml", 'policies = ["$APP"]\n' + PROJECT)
        self.sh("holdfast session start && holdfast session end")
        for line in ["run -- true", "run --prefix $APP -- true", "template - <<< text"]:
            self.fails(5, "session has ended", f"holdfast {line}")
        self.assertEqual(self.sh("holdfast run -e development -- printenv KEY"), "hunter2-dev\n")

    def test_another_environment_is_never_asked_with_the_token_of_the_session(self):
        self.sh("holdfast session start")
        self.assertEqual(self.sh("holdfast run -e production -- printenv KEY"), "hunter2-prod\n")
        self.fails(7, "the session is for development", "holdfast run -e production --offline -- true")
        self.write("other.env", "KEY=holdfast://production/$APP/key")
        for named in ["--env-file other.env", "--prefix production:$APP"]:
            self.fails(4, "session is only for development", f"holdfast run {named} -- true")
        self.assertEqual(json.loads(self.as_root("holdfast audit query --actor $APP --outcome violation -o json"))["records"], [])

    def test_production_is_cached_only_by_a_rule_that_names_the_cache(self):
        self.write(".holdfast.toml", PROJECT.replace("development", "production"))
        self.assertIn("production:offline-cache:read", self.sh("holdfast session start"))
        self.fails(7, "has no cache", "holdfast run --offline -- true")
        rules = f'holdfast policy put $APP --allow "*:*:read,list" --allow {SESSIONS}'
        self.as_root(f"{rules} --allow production:offline-cache:read")
        self.assertEqual(self.sh("holdfast run -- true && holdfast run --offline -- printenv KEY"), "hunter2-prod\n")
        self.as_root(f"{rules} --deny '*:offline-cache:read'")
        self.fails(7, "has no cache", "holdfast run -- true && holdfast run --offline -- true")
        self.sh("holdfast session end")
        self.write(".holdfast.toml", PROJECT)
        self.fails(7, "has no cache", "holdfast session start && holdfast run --offline -- true")

    def test_listing_other_policies_does_not_get_around_a_rule_against_caching(self):
        self.as_root(f'holdfast policy put $APP --allow "development:$APP/*:read,list" --allow {SESSIONS}')
        self.as_root("holdfast policy put $APP-never --deny '*:offline-cache:read'")
        self.as_root("holdfast token create $APP --policy $APP --policy $APP-never --ttl 1h --out both")
        self.sh("mv both token")
        self.write(".holdfast.toml", 'policies = ["$APP"]\n' + PROJECT)
        self.assertIn("a policy denies", self.sh("holdfast session start"))
        self.fails(7, "has no cache", "holdfast run --offline -- true")

    def test_expiry_wipes_everything_without_a_command(self):
        self.assertEqual(self.sh("holdfast session start --ttl 10m > /dev/null && cat config/app.conf"), "key=hunter2-dev")
        record = json.loads((self.folder / "session.json").read_text())
        token = json.loads(self.sh("holdfast token get -o json", HOLDFAST_TOKEN=(self.folder / "token").read_text()))
        expires_at_ms, created_at_ms = (datetime.fromisoformat(token[name]).timestamp() * 1000 for name in ("expires", "created"))
        # The token's record can be stamped in the millisecond after the one that its expiry is counted from.
        self.assertIn(round(expires_at_ms - created_at_ms), (599_999, 600_000))
        self.assertAlmostEqual(record["expires_at_ms"], expires_at_ms, delta=60_000)
        # Instead of waiting, the expiry is moved.
        (self.folder / "moved").write_text(json.dumps(record | {"expires_at_ms": round(created_at_ms)}))
        (self.folder / "moved").replace(self.folder / "session.json")
        until("the session is wiped", lambda: not self.stored())
        self.fails(3, "no session", "holdfast session status")

    def test_a_changed_expiry_or_an_old_entry_opens_nothing(self):
        self.sh("holdfast session start")
        record = json.loads((self.folder / "session.json").read_text())
        (self.folder / "session.json").write_text(json.dumps(record | {"expires_at_ms": record["expires_at_ms"] + 1}))
        self.fails(8, "changed or damaged", "holdfast run --offline -- true")
        self.write(".holdfast.toml", 'cache_ttl = "1ms"\n' + PROJECT)
        self.fails(7, "not in the session's cache", "holdfast session start && holdfast run --offline -- true")

    def test_a_start_that_fails_leaves_nothing_and_takes_nothing_over(self):
        token = self.read("token")
        for code, words, text in [
            (2, "outside the working tree", PROJECT.replace("config/", "../")),
            (2, "not of a session", PROJECT + 'command = "true"'),
            (6, "move that file away", PROJECT.replace("config/app.conf", "token")),
            (3, "missing", PROJECT.replace("$APP/key", "$APP/missing")),
            (3, "no secrets below typo/", 'shared = ["typo"]\n' + PROJECT),
            (4, "policies that .holdfast.toml lists", 'policies = ["root"]\n' + PROJECT),
        ]:
            self.write(".holdfast.toml", text)
            self.fails(code, words, "holdfast session start")
            self.assertEqual(self.stored(), [])
        self.assertEqual(self.read("token"), token)

    def test_root_gets_a_session_with_fewer_policies(self):
        self.write(".holdfast.toml", 'policies = ["$APP"]\n' + PROJECT)
        shown = self.as_root("holdfast session start -q && holdfast run --pass-token -- holdfast token get -o json")
        self.assertEqual((json.loads(shown)["policies"], json.loads(shown)["environments"]), ([self.app], ["development"]))

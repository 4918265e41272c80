"""What a program gets under `holdfast run --proxy`: variables, tokens, a project's proxies and a pipeline's."""

import signal
import sys
import time
from pathlib import Path

from harness import REPOSITORY, until
from pipeline_support import PipelineCase
from upstream_support import OTHER_HOST, UpstreamCase

PLACEHOLDER = "holdfast-proxy-api"
PROJECT = 'version = 3\nenvironment = "$APP"\nfolder = "vendor/"\nproxies = ["api"]\nrequired = ["API_KEY"]\n'
RUN = "holdfast run --proxy api"


class ProxyCase(UpstreamCase):
    def setUp(self):
        super().setUp()
        self.put("vendor/region", "north")
        self.put_proxy("--allow '* /*' --variable API_KEY --url-variable API_URL=/v1")

    def given(self, line, **variables):
        """The variables of a program that `line` starts. None of them may have the key."""
        printed = self.sh(f"{line} -- env -0", **variables)
        self.assertNotIn(self.key, printed)
        return dict(entry.split("=", 1) for entry in printed.split("\0") if entry)

    def paths_read(self):
        return {record["subject"] for record in self.records("-e $APP --operation secret.read")}


class Variables(ProxyCase):
    def test_the_program_gets_placeholders_and_only_the_named_secrets(self):
        given = self.given(f"{RUN} --preserve-env", API_KEY=self.key, HOLDFAST_ID_TOKEN="job", NO_PROXY="*", no_proxy="*")
        self.assertEqual([given["API_KEY"], given["API_URL"]], [PLACEHOLDER, given["HOLDFAST_PROXY_URL_API"] + "/v1"])
        self.assertEqual(given.keys() & {"VENDOR_REGION", "HOLDFAST_ID_TOKEN", "NO_PROXY", "no_proxy"}, set())
        self.assertEqual(self.paths_read(), set())
        self.assertEqual(self.given(f"{RUN} --prefix vendor/")["REGION"], "north")
        self.assertEqual(self.given(f"{RUN} --only VENDOR_REGION,API_KEY")["VENDOR_REGION"], "north")
        self.write("app.env", "OTHER=holdfast:///vendor/key?version=1\n")
        self.fails(2, "is the key of proxy api", f"{RUN} --env-file app.env -- true")
        self.fails(2, "with proxy api", f"{RUN} --prefix vendor/ --only KEY -- true")
        self.assertEqual(self.paths_read(), {"vendor/region"})

    def test_a_proxy_that_cannot_be_served_keeps_the_program_from_starting(self):
        self.fails(3, "other", "holdfast run --proxy other -- touch started")
        self.fails(2, "--pass-token", f"{RUN} --pass-token -- touch started")
        self.fails(4, f"{self.app}:proxy/api:use", f"{RUN} -- touch started", HOLDFAST_TOKEN=self.token("$APP:proxy/*:metadata"))
        self.sh("holdfast rm vendor/key --yes")
        self.fails(6, "deleted", f"{RUN} -- touch started")
        self.assertFalse((self.home / "started").exists())

    def test_a_signal_ends_the_program_and_deletes_the_ca_files(self):
        run = self.spawn(f"{RUN} -- sh -c 'echo $SSL_CERT_FILE > path; exec sleep 600'")
        self.expect("path", "\n")
        folder = Path(self.read("path").strip()).parent
        self.assertEqual([file for file in folder.iterdir() if "PRIVATE" in file.read_text()], [])
        run.send_signal(signal.SIGHUP)
        self.assertEqual([run.wait(30), folder.exists()], [-signal.SIGHUP, False])

    def test_a_restart_keeps_the_listener_and_leaves_out_a_key_that_was_moved(self):
        self.spawn(f"{RUN} --prefix vendor/ --watch -- sh -c 'env; curl -sf $URL/$REGION; exec sleep 600'")
        until("the first call", lambda: self.arrived() == ["GET /north"])
        self.sh("holdfast mv vendor/key vendor/moved --yes")
        self.put("vendor/region", "south")
        until("the second call", lambda: self.arrived() == ["GET /north", "GET /south"])
        self.assertEqual(self.paths_read(), {"vendor/region"})

    def test_a_nested_program_has_the_proxies_of_both_runs(self):
        self.sh(f"holdfast proxy put inner --secret vendor/key --url https://{OTHER_HOST} --upstream-ca $CA --allow 'GET /*'")
        self.output(f"holdfast run --token-file token --proxy inner -- curl -sSf $URL/outer https://{OTHER_HOST}/inner")
        self.assertEqual([self.arrived(), len(self.uses())], [["GET /outer", "GET /inner"], 2])

    def test_a_request_without_the_key_of_the_run_is_refused(self):
        status = "curl -s -o /dev/null -w '%{http_connect} %{http_code} '"
        listener = "http://${HTTPS_PROXY#*@}"
        output = self.output(f"""{status} -x {listener} $URL/a || true; {status} -x {listener} -U a:wrong $URL/a || true
            {status} {listener}/wrong/api/a; {status} --proxy-anyauth $URL/challenged""")
        self.assertEqual(output.split(), ["407", "000", "407", "000", "000", "403", "200", "200"])
        self.assertEqual(self.arrived(), ["GET /challenged"])


class Tokens(ProxyCase):
    def test_a_token_that_can_only_use_gets_no_warning_and_the_program_gets_no_token(self):
        done = self.run_program("curl -sSf $URL/a; env; ! holdfast get vendor/key 2>&1")
        self.assertEqual([done.returncode, done.stderr, self.user in done.stdout], [0, "", False])
        self.assertIn("did not pass its token on", done.stdout)
        self.assertEqual(self.records("--actor $APP --outcome denied"), [])

    def test_a_token_or_a_saved_login_that_can_read_the_key_is_a_warning(self):
        self.fails(0, "the token in use can read vendor/key", f"{RUN} -- true")
        self.write("password", "a dummy password, long enough")
        self.sh("holdfast policy put $APP-read --allow $APP:vendor/*:read")
        self.sh("holdfast user create $APP-ana --policy $APP-read --password-file password")
        self.sh("holdfast login $APP-ana --password-file password")
        self.fails(0, "your saved login can read vendor/key", f"{RUN} -- true", HOLDFAST_TOKEN=self.user)

    def test_a_token_is_renewed_and_a_revoked_one_is_replaced_from_its_file(self):
        self.sh("holdfast token create $APP --policy $APP --ttl 3s --renewable 1h --out short")
        expires = time.monotonic() + 3
        self.variables["HOLDFAST_TOKEN_FILE"] = "short"
        self.user = ""
        client = self.client()
        until("the first lifetime has passed", lambda: time.monotonic() > expires)
        self.assertEqual(client.call("GET /a").status, 200)
        self.sh("holdfast token revoke --self --yes")
        self.assertEqual(client.call("GET /a").status, 403)
        self.sh("cp token short")
        until("the new token is in use", lambda: client.call("GET /a").status == 200)


class Projects(ProxyCase):
    def setUp(self):
        super().setUp()
        self.write(".holdfast.toml", PROJECT)

    def test_no_command_passes_on_the_key_of_a_listed_proxy(self):
        for line in ("holdfast run", "holdfast run --prefix vendor/"):
            given = self.given(line)
            self.assertEqual([given["API_KEY"], given["REGION"]], [PLACEHOLDER, "north"])
        self.assertEqual(self.fails(0, "not exported (api)", "holdfast export").stdout.count("="), 1)
        self.assertEqual(self.json("holdfast check")["problems"], [])
        self.addCleanup(self.attempt, "holdfast session end")
        self.sh("holdfast session start; holdfast run -- curl -sSf $URL/a")
        self.fails(7, "offline", "holdfast run --offline -- true")
        self.assertEqual(self.paths_read(), {"vendor/region"})

    def test_the_python_sdk_in_the_program_does_not_fall_back_to_a_session(self):
        self.write(".holdfast.toml", 'version = 2\nenvironment = "$APP"\nprefixes = ["vendor/"]\n')
        self.variables["PYTHONPATH"] = str(REPOSITORY / "proto/python/src")
        self.addCleanup(self.attempt, "holdfast session end")
        self.sh("holdfast session start")
        self.write("app.py", 'import holdfast\nprint(holdfast.variable("KEY").reveal())')
        self.fails(1, "did not pass its token", f"{RUN} -- env -u HOLDFAST_RUN_PROJECT {sys.executable} app.py")

    def test_check_finds_what_keeps_run_from_starting(self):
        for text, code, words in [
            (PROJECT + '[variables]\nHEADER = "Bearer ${KEY}"', 2, "HEADER needs"),
            (PROJECT + '[variables]\nHEADER = "Bearer ${API_KEY}"', 2, "HEADER needs"),
            (PROJECT.replace('["api"]', '["api", "other"]'), 3, "does not exist"),
        ]:
            self.write(".holdfast.toml", text)
            self.fails(code, words, "holdfast run -- true")
            self.assertIn(words, self.fails(2, "1 problem", "holdfast check").stdout)
        self.write(".holdfast.toml", 'version = 2\nenvironment = "$APP"\nproxies = ["api"]')
        self.fails(2, "proxies needs version = 3", "holdfast run -- true")


class Pipelines(ProxyCase, PipelineCase):
    def test_each_step_can_use_the_proxies_and_none_gets_their_keys(self):
        self.define("--issuer github --repository-id 4711 --prefix vendor/ --proxy api")
        step = "holdfast pipeline run $APP --optional $APP/ -- sh -c 'curl -sSf $URL/$API_KEY/$REGION$KEY'"
        self.sh(step, HOLDFAST_ID_TOKEN=self.jwt())
        self.write("env", "")
        begin = "GITHUB_ACTIONS=true GITHUB_ENV=env holdfast pipeline begin $APP --export github --optional $APP/"
        self.sh(f"{begin}; {step}; holdfast pipeline end --outcome succeeded", HOLDFAST_ID_TOKEN=self.jwt())
        self.assertEqual(self.arrived(), [f"GET /{PLACEHOLDER}/north"] * 2)
        self.assertEqual(self.paths_read(), {"vendor/region"})

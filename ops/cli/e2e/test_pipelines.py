"""`holdfast pipeline` in CI jobs. Tests that name a report of another product show that its fault does not occur here."""

import base64
import http.server
import json
import re
import signal
import threading
import urllib.parse

from harness import until
from pipeline_support import GITHUB, PipelineCase

KEY = "-----BEGIN EXAMPLE-----\nfirst+line/of+the+value\nsecond+line/of+the+value\n-----END EXAMPLE-----"


class Pipelines(PipelineCase):
    def test_a_run_gets_its_secrets_masked_is_listed_and_loses_its_token(self):  # vault-action#427
        self.put("key", "s3cr3t-value")
        script = 'echo $KEY; echo $KEY | base64; echo "[$HOLDFAST_ID_TOKEN]"; echo $HOLDFAST_TOKEN > kept'
        self.assertEqual(self.output(f"holdfast pipeline run $APP --pass-token -- sh -c '{script}'"), "***\n***\n[]\n")
        self.fails(5, "revoked", "HOLDFAST_TOKEN=$(cat kept) holdfast get $APP/key")
        run = self.last_run()
        self.assertEqual(
            [run[name] for name in ["outcome", "repository", "commit", "actor"]], ["succeeded", "acme/shop", "c0ffee", "ana"]
        )
        self.assertIn(("secret.read", f"{self.app}/key"), [(record["operation"], record["subject"]) for record in run["records"]])

    def test_a_refusal_names_the_bad_input_and_shows_the_jobs_claims(self):  # secrets-action#30, secrets-action#32
        self.put("unused", "value")
        self.define("--issuer github --repository-id 4711 --bound-claim 'ref=refs/tags/*' --audience holdfast --audience shop")
        used = self.jwt(aud="shop")
        self.sh("holdfast pipeline run $APP -- true", HOLDFAST_ID_TOKEN=used)
        for words, name, token in [
            ("has already opened run", "$APP", used),
            ("claim repository_id of", "$APP", self.jwt(repository_id="666")),
            ("claim ref of", "$APP", self.jwt(ref="refs/heads/main")),
            ("claim aud of", "$APP", self.jwt(aud="cloud")),
            ("does not allow pull requests", "$APP", self.jwt(event_name="pull_request_target")),
            ("has expired", "$APP", self.jwt(exp=1)),
            ("signature", "$APP", self.jwt().rsplit(".", 1)[0] + "." + used.rsplit(".", 1)[1]),
            ("pipeline shpo does not exist", "shpo", self.jwt()),
        ]:
            said = self.fails(5, words, f"holdfast pipeline run {name} -- true", HOLDFAST_ID_TOKEN=token).stderr
            self.assertIn("repository=acme/shop", said)
            self.assertNotIn(token.rsplit(".", 1)[1], said)
        self.fails(5, "id-token: write", "GITHUB_ACTIONS=true holdfast pipeline run $APP -- true")
        self.fails(2, "anyone's repository", "holdfast pipeline put all --issuer github --bound-claim ref=main --prefix app/")

    def test_a_job_whose_trigger_could_be_a_pull_request_is_refused(self):
        self.put("unused", "value")
        run, refusal = "holdfast pipeline run $APP -- true", "does not allow pull requests"
        self.fails(5, refusal, run, HOLDFAST_ID_TOKEN=self.jwt(event_name="new_event"))
        self.define("--issuer github --repository-id 4711 --bound-claim event_name=new_event")
        self.output(run, event_name="new_event")

        self.define("--issuer gitlab --repository-id 815 --yes")
        child = {"iss": "https://gitlab.com", "project_id": "815", "pipeline_source": "parent_pipeline", "ref": "feature"}
        self.fails(5, refusal, run, HOLDFAST_ID_TOKEN=self.jwt(**child, ref_protected="false"))
        self.output(run, **child, ref_protected="true")
        self.define("--issuer gitlab --repository-id 815 --allow-pull-requests --yes")
        self.output(run, **child, ref_protected="false")

    def test_a_circleci_pipeline_must_bind_the_origin_or_allow_forks(self):
        put = "holdfast pipeline put $APP --jwks-file jwks --prefix $APP/ --issuer circleci --repository-id p1"
        put += " --url https://oidc.circleci.com/org/o1 --bound-claim oidc.circleci.com/vcs-ref=refs/heads/main"
        self.fails(2, "would admit jobs of forks", put)
        for flag in "--bound-claim oidc.circleci.com/vcs-origin=github.com/acme/shop", "--allow-pull-requests":
            self.assertNotIn("forks", self.sh(f"{put} {flag} --yes 2>&1"))

    def test_a_pipeline_must_bind_a_ref_or_an_environment(self):
        self.put("unused", "value")
        put = "holdfast pipeline put $APP-new --jwks-file jwks --prefix $APP/ --dry-run"
        other = "other --url https://ci.example.org --bound-claim repository=shop"
        for issuer, advice, unrelated, accepted in [
            ("github --repository-id 1", "ref=refs/heads/main", "sub=repo:acme/shop:*", "sub=repo:acme/shop:environment:live"),
            ("github --repository-id 1", "ref=refs/heads/main", "ref_type=tag", "environment=production"),
            ("gitlab --repository-id 1", "ref=main", "pipeline_source=push", "ref_protected=true"),
            ("buildkite --repository-id p", "build_branch=main", "step_key=deploy", "build_tag=v*"),
            (other, "ref=refs/heads/main", "sub=job/shop/*", "sub=job/shop/main"),
        ]:
            self.fails(2, advice, f"{put} --issuer {issuer} --bound-claim '{unrelated}'")
            for claim in accepted, advice, "ref=*":
                self.sh(f"{put} --issuer {issuer} --bound-claim '{claim}'")
        self.fails(2, "would admit jobs of every branch", "holdfast pipeline update $APP --remove-bound-claim ref --yes")

    def test_admitting_every_branch_does_not_admit_the_preview_of_a_pull_request(self):
        self.put("key", "value")
        run = "holdfast pipeline run $APP -- true"
        self.output(run, event_name="push", ref="refs/heads/anything")
        self.fails(5, "does not allow pull requests", run, HOLDFAST_ID_TOKEN=self.jwt(event_name="deployment"))

    def test_begin_continues_only_a_valid_run_of_a_known_job_in_the_same_cluster(self):
        self.put("unused", "value")
        begin = "holdfast pipeline begin $APP"
        self.output(begin)
        self.fails(6, "HOLDFAST_JOB_ID", begin)
        self.variables["HOLDFAST_JOB_ID"] = "1"
        run = json.loads(self.output(f"{begin} -o json"))["id"]
        self.assertEqual(self.json(begin)["id"], run)
        self.fails(6, "another address", f"{begin} --addr {self.cluster.address(1).replace('127.0.0.1', 'localhost')}")
        self.sh(f"holdfast pipeline end --run {run} --outcome cancelled")
        self.fails(5, "was ended", begin)

    def test_exported_values_are_unchanged_and_masked_line_by_line(self):
        # vault-action#205, #194, #322, #577, #592; get-secretmanager-secrets#234; load-secrets-action#9
        document = '{\n  "name": "a \\"quoted\\" 100%"\n}'
        self.put("tls-key", KEY)
        self.put("config.json", document)
        self.put("db", {"user": "shop-user", "pin": 12345678, "api.key": "dotted-value"})
        masks, variables = self.exported("--unmasked DB_USER")
        expected = {
            "TLS_KEY": KEY,
            "CONFIG_JSON": document,
            "DB_USER": "shop-user",
            "DB_PIN": "12345678",
            "DB_API_KEY": "dotted-value",
        }
        self.assertEqual({name: variables[name] for name in expected}, expected)
        wrapped = base64.encodebytes(KEY.encode()).decode().splitlines()
        for hidden in [*KEY.splitlines(), *wrapped, urllib.parse.quote(KEY), document.splitlines()[1].strip(), "12345678"]:
            self.assertIn(hidden, masks)
        self.assertEqual([mask for mask in masks if len(mask.strip()) < 4 or mask == "shop-user"], [])

    def test_two_secrets_with_one_variable_name_are_refused(self):  # vault-action#577
        self.put("api-key", "first-value")
        self.sh("holdfast put $APP/api_key - --yes", "second-value")
        self.assertIn("would both be API_KEY", self.job("holdfast pipeline run $APP -- true").stderr)

    def test_a_failed_run_is_held_for_reading_and_a_later_run_does_not_use_it(self):
        self.define("--issuer github --repository-id 4711 --hold 10m")
        self.put("key", "s3cr3t-value")
        done = self.job("holdfast pipeline run $APP -- sh -c 'exit 3'")
        held, debug = self.last_run(), re.findall(r"export HOLDFAST_TOKEN_FILE=.*", done.stderr)[0]
        self.assertEqual((done.returncode, held["state"]), (3, "held"))
        self.assertEqual(self.sh(f"{debug}; holdfast get $APP/key -o raw"), "s3cr3t-value")
        self.fails(4, "held for reading only", f"{debug}; holdfast put $APP/new --generate 16")
        self.output("holdfast pipeline run $APP -- true")
        self.assertNotEqual(self.last_run()["id"], held["id"])
        self.sh("holdfast pipeline end --outcome failed --no-hold")
        self.assertEqual(self.json("holdfast pipeline history list $APP --open")["runs"], [])

    def test_a_cancelled_job_and_a_dead_runner_end_their_runs(self):
        self.put("unused", "value")
        process = self.spawn("holdfast pipeline run $APP -- sh -c 'echo ready; exec sleep 100'", HOLDFAST_ID_TOKEN=self.jwt())
        self.expect("log", "ready")
        process.send_signal(signal.SIGTERM)
        process.wait()
        self.assertEqual(self.last_run()["outcome"], "cancelled")
        self.define("--issuer github --repository-id 4711 --ttl 1s")
        self.output("holdfast pipeline begin $APP")
        until("the run is abandoned", lambda: self.last_run()["outcome"] == "abandoned")
        self.fails(5, "has reached the pipeline's TTL", "holdfast pipeline run $APP -- true", HOLDFAST_ID_TOKEN=self.jwt())
        self.sh("holdfast pipeline end --outcome success")

    def test_a_deployment_is_verified_or_rolled_back_unless_someone_else_wrote(self):
        self.put("key", "first-value")
        self.write("two", "second-value")
        self.write("three", "third-value")
        self.output("holdfast pipeline begin $APP")
        self.sh("holdfast pipeline deploy $APP/key @two --verify 'test $KEY = second-value'")
        line = "holdfast pipeline deploy $APP/key @three $APP/new @three --verify 'echo $KEY; cat two; false'"
        self.assertEqual(self.fails(1, "was rolled back", line).stdout, "***\n***")
        self.assertEqual(self.sh("holdfast get $APP/key -o raw"), "second-value")
        self.fails(6, "is deleted", "holdfast get $APP/new")
        self.sh("holdfast pipeline deploy $APP/new @three --verify true")
        self.fails(
            6, "was not rolled back", "holdfast pipeline deploy $APP/key @three --verify '! holdfast put $APP/key --generate 16'"
        )
        self.assertEqual(len(self.sh("holdfast get $APP/key -o raw")), 16)
        self.fails(4, "may not", "holdfast pipeline deploy elsewhere @two --verify true")
        self.sh("holdfast pipeline end --outcome 1")
        run = self.last_run()
        self.assertEqual(
            [one["result"] for one in run["deployments"]], ["verified", "rolled-back", "verified", "not-rolled-back"]
        )
        self.assertEqual(run["outcome"], "failed")

    def test_what_a_run_has_read_can_be_rotated(self):
        self.put("unused", "value")
        self.sh("holdfast put $APP/read --generate 16; holdfast put $APP/unread --generate 16")
        self.output("holdfast pipeline run $APP --only READ -- true")
        self.fails(2, "has no rotation schedule", f"holdfast rotate now --run {self.last_run()['id']}")
        self.sh("holdfast rotate schedule create $APP/ --every monthly")
        self.assertEqual(self.json(f"holdfast rotate now --run {self.last_run()['id']}")["paths"], [f"{self.app}/read"])

    def test_the_identity_token_is_found_in_each_ci_system(self):
        self.put("unused", "value")
        token, asked = self.jwt(aud="shop"), []

        class Runner(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                asked.append((self.path, self.headers["authorization"]))
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(json.dumps({"value": token}).encode())

        with http.server.HTTPServer(("127.0.0.1", 0), Runner) as runner:
            threading.Thread(target=runner.handle_request, daemon=True).start()
            self.define("--issuer github --repository-id 4711 --audience shop")
            url = f"http://127.0.0.1:{runner.server_port}/token?api-version=2.0"
            self.sh(
                "holdfast pipeline run $APP --audience shop -- true",
                ACTIONS_ID_TOKEN_REQUEST_URL=url,
                ACTIONS_ID_TOKEN_REQUEST_TOKEN="t",
            )
        self.assertEqual(asked, [("/token?api-version=2.0&audience=shop", "Bearer t")])

        self.define("--issuer buildkite --bound-claim organization_id=o1 --yes")
        self.write("buildkite-agent", f"#!/bin/sh\necho {self.jwt(iss='https://agent.buildkite.com', organization_id='o1')}\n")
        self.sh("chmod +x buildkite-agent; PATH=$PWD:$PATH BUILDKITE=true holdfast pipeline run $APP -- true")

        url = "https://oidc.circleci.com/org/o1"
        self.define(f"--issuer circleci --url {url} --repository-id p1 --allow-pull-requests --yes")
        self.sh(
            "holdfast pipeline run $APP -- true",
            CIRCLE_OIDC_TOKEN_V2=self.jwt(iss=url, aud="o1", **{"oidc.circleci.com/project-id": "p1"}),
        )

        self.define("--issuer gitlab --repository-id 815 --yes")
        self.write("jwt", self.jwt(iss="https://gitlab.com", project_id="815", project_path="acme/web") + "\r\n")
        self.sh("holdfast pipeline run $APP --jwt-file jwt -- true")
        self.assertEqual(self.last_run()["repository"], "acme/web")

    def test_an_issuer_binds_patterns_and_several_audiences(self):
        self.token("development:$APP/*:read")
        flags = f"""--url {GITHUB} --audience '["a","b"]' --jwks-file jwks --policy $APP --bound-claim 'repository=acme/*'"""
        flags += " --bound-claim ref=refs/tags/v1"
        for glob, claims, code in [
            ("", {"aud": "b"}, 5),
            ("--glob", {"aud": "b"}, 0),
            ("--glob", {"aud": "c"}, 5),
            ("--glob", {"aud": "a", "repository": "eve/acme/shop"}, 5),
        ]:
            self.sh(f"holdfast issuer put $APP {flags} {glob} --yes")
            self.write("jwt", self.jwt(**claims))
            self.assertEqual(self.attempt("holdfast login --issuer $APP --jwt-file jwt -o raw").returncode, code, (glob, claims))

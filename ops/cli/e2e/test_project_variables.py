"""A project's variables in `run`, sessions, `export` and templates. Its rules have shared unit test vectors."""

import json
import os
import re
import shutil

from harness import Case
from pipeline_support import PipelineCase

HEAD = 'version = 3\nenvironment = "development"\nfolder = "$APP/api/"\nshared = ["$APP/shared/"]\n'
PROJECT = HEAD + 'required = ["URL"]\n[variables]\nURL = "pg://app:${DB_PASSWORD|url}@${DB_HOST}/shop"\nMODE = "literal"\n'
OLDER = 'version = 2\nenvironment = "development"\nfolder = "$APP/api/"\nprefixes = ["$APP/shared/"]\n'
URL = "pg://app:p%40ss%2Fword@own-db/shop"
SESSIONS = "vault:token/create:tokens"


class ProjectCase(Case):
    def setUp(self):
        super().setUp()
        self.variables["HOLDFAST_ENV"] = ""
        self.put("shared/db-password", "p@ss/word")
        self.put("shared/db-host", "shared-db")
        self.put("api/DB_HOST", "own-db")
        self.write(".holdfast.toml", PROJECT)

    def reads(self) -> list[str]:
        return sorted(record["subject"].split("/", 1)[1] for record in self.records("--actor $APP --operation secret.read"))


class Values(ProjectCase):
    def test_run_export_and_a_template_agree_and_read_nothing_that_is_hidden(self):
        token = self.token("development:$APP/*:read,list")
        expected = {"DB_HOST": "own-db", "DB_PASSWORD": "p@ss/word", "MODE": "literal", "URL": URL}
        self.assertEqual(
            self.sh(f"holdfast run -- printenv {' '.join(expected)}", HOLDFAST_TOKEN=token).split(), [*expected.values()]
        )
        self.assertEqual(self.reads(), ["api/DB_HOST", "shared/db-password"])
        self.assertEqual(json.loads(self.sh("holdfast export --format json")), expected)
        self.write("t", "{{ variable('URL') }} {% if true %}{{ variable('MODE') }}{% endif %}")
        self.assertEqual(self.sh("holdfast template t"), f"{URL} literal")
        self.assertEqual(self.sh("holdfast run --only URL -- sh -c 'echo $URL ${DB_HOST-unset}'"), f"{URL} unset\n")
        self.write("t", "{{ variable('NONE') }}")
        self.fails(3, "no variable NONE", "holdfast template t")
        self.fails(2, "holdfast init FOLDER", "holdfast template t --no-project -e development")

    def test_what_is_missing_is_named_before_anything_starts(self):
        self.write(".holdfast.toml", HEAD + 'required = ["KEY"]\n[variables]\nURL = "${NONE}"\n')
        said = "KEY is missing (required); NONE is missing (used by URL)"
        for command in ["run -- echo started", "export"]:
            self.assertEqual(self.fails(3, said, f"holdfast {command}").stdout, "")
        self.sh("holdfast run --optional KEY,URL -- true && holdfast run --only DB_HOST -- true")

    def test_a_reference_that_would_arrive_as_text_is_refused(self):
        self.write("a.env", "LINK=pg://${DB_HOST}/shop\n")
        self.assertEqual(self.fails(2, "single quotes", "holdfast run --env-file a.env -- echo started").stdout, "")
        self.write("a.env", "LINK='${DB_HOST}'\nFORMAT={{.Name}}\n")
        done = self.attempt("holdfast run --env-file a.env -- printenv LINK FORMAT")
        self.assertEqual((done.stdout, done.stderr), ("${DB_HOST}\n{{.Name}}\n", ""))
        self.write(".holdfast.toml", PROJECT + 'KEY = "holdfast:///$APP/api/DB_HOST"\n')
        for command in ["run -- echo started", "export", "check"]:
            self.assertEqual(self.fails(2, "KEY in [variables]", f"holdfast {command}").stdout, "")
        self.sh("holdfast put OTHER --generate 16")

    def test_the_override_applies_only_in_the_projects_own_environment(self):
        self.write(".holdfast.local.env", "DB_HOST=localhost\n")
        self.assertIn("@localhost/", self.fails(0, ".holdfast.local.env sets DB_HOST", "holdfast run -- printenv URL").stdout)
        for line in ["git init -q && holdfast run -q -- true", "CI=1 holdfast run -q -- true"]:
            self.assertEqual(self.attempt(line).stderr, "note: .holdfast.local.env sets DB_HOST\n")
        self.assertNotIn(".holdfast.local.env", self.sh("git add -A --dry-run"))
        self.fails(2, "git rm --cached", "git add -f .holdfast.local.env && holdfast run -q -- true")
        self.put("api/DB_HOST", "staging-db", "staging")
        self.put("shared/db-host", "shared-db", "staging")
        self.write("dev.env", "DB_HOST=file\n")
        self.write(".holdfast.toml", HEAD + 'env_files = ["dev.env"]\n')
        done = self.fails(0, "is skipped in staging", "holdfast run -e staging -- printenv DB_HOST HOLDFAST_ENV")
        self.assertEqual((done.stdout, "not used in staging" in done.stderr), ("staging-db\nstaging\n", True))

    def test_masking_covers_the_secrets_in_a_composed_value(self):
        self.write(".holdfast.toml", PROJECT + 'NESTED = "?next=${URL|url}"\n')
        self.assertEqual(
            self.sh("holdfast run --mask -- printenv URL MODE NESTED"), "pg://app:***@***/shop\nliteral\n?next=***\n"
        )

    def test_masking_covers_the_values_of_the_override(self):
        self.write(".holdfast.toml", PROJECT + 'NESTED = "?next=${URL|url}"\n')
        self.write(".holdfast.local.env", """DB_PASSWORD=my/own@key\nDB_HOST=mine\nLOGIN='{"key": "inner"}'\nEMPTY=\n""")
        shown = self.sh("holdfast run --mask -- sh -c 'printenv DB_PASSWORD URL NESTED MODE; echo inner'")
        self.assertEqual(shown.split(), ["***", "pg://app:***@***/shop", "?next=***", "literal", "***"])

    def test_a_file_holds_a_value_only_while_the_program_runs(self):
        self.sh("head -c 200000 /dev/zero | holdfast put $APP/api/blob -")
        program = """sh -c 'cat "$URL"; echo; wc -c < "$BLOB"; stat -c %a "$URL" "${URL%/*}"; echo "${URL%/*}"; exit 9'"""
        *shown, folder = self.fails(9, "", f"holdfast run --file URL,BLOB -- {program}").stdout.split()
        self.assertEqual((shown, os.path.exists(folder)), ([URL, "200000", "600", "700"], False))
        self.write("odd.env", "../outside=text\n")
        self.fails(2, "not a path", "XDG_RUNTIME_DIR=$PWD holdfast run --env-file odd.env --file ../outside -- true")
        self.fails(3, "--file NONE", "holdfast run --file BLOB,NONE -- true")
        self.fails(
            127, "no such program", "mkdir runtime && XDG_RUNTIME_DIR=$PWD/runtime holdfast run --file BLOB -- no-such-program"
        )
        self.assertEqual(os.listdir(self.home / "runtime"), [])

    def test_a_watch_composes_again_and_rewrites_the_file_but_reads_local_files_only_once(self):
        self.spawn("""holdfast run --watch --file URL -- sh -c 'cat "$URL"; exec sleep 600'""")
        self.expect("log", URL)
        self.write(".holdfast.local.env", "DB_HOST=localhost\n")
        self.write(".holdfast.toml", PROJECT.replace("/shop", "/edited"))
        self.put("shared/db-password", "newer")
        self.expect("log", "pg://app:newer@own-db/shop")

    def test_a_mistake_in_the_file_says_how_to_correct_it(self):
        for words, text in [
            ("without quotes", OLDER.replace("2", '"2"', 1)),
            ("upgrade holdfast", HEAD.replace("3", "4", 1)),
            ("its settings are version, environment, folder, shared", HEAD + "share = []\n"),
            ("above [variables]", PROJECT + "keep_case = true\n"),
            ("the limit is 1000", HEAD + "[variables]\n" + "".join(f'V{n} = ""\n' for n in range(20_000))),
        ]:
            self.write(".holdfast.toml", text)
            self.fails(2, words, "holdfast run -- true")


class Tokens(ProjectCase):
    def test_a_given_token_is_used_instead_of_the_session_and_is_not_replaced_in_the_program(self):
        self.sh("holdfast policy put $APP-names --allow 'development:*:list'")
        self.sh("holdfast token create $APP-tool --policy $APP-names --ttl 1h --out names")
        token = self.token("development:$APP/*:read,list", SESSIONS)
        self.fails(5, "--pass-token", "holdfast run -- holdfast get $APP/api/DB_HOST", HOLDFAST_TOKEN=token)
        self.addCleanup(self.attempt, "holdfast session end")
        self.sh("holdfast session start", HOLDFAST_TOKEN=token)
        self.assertEqual(self.sh("holdfast run --pass-token -- holdfast run --offline -- printenv URL"), f"{URL}\n")
        self.fails(4, "instead of the development session", "holdfast run -- true", HOLDFAST_TOKEN_FILE="names")
        self.write(".holdfast.toml", OLDER)
        self.fails(4, "instead of the development session", "holdfast run -- true", HOLDFAST_TOKEN_FILE="names")

    def test_a_session_does_not_cache_what_the_override_hides_and_says_so(self):
        self.variables["HOLDFAST_TOKEN"] = self.token("development:$APP/*:read,list", SESSIONS)
        self.write(".holdfast.local.env", "DB_HOST=localhost\n")
        self.addCleanup(self.attempt, "holdfast session end")
        self.fails(0, "are not cached", "holdfast session start")
        offline = "HOLDFAST_TOKEN= holdfast run --offline -- printenv URL"
        self.fails(7, "while .holdfast.local.env or another source hides it", f"rm .holdfast.local.env; {offline}")
        self.assertEqual(self.sh(f"holdfast session start > /dev/null; {offline}"), f"{URL}\n")

    def test_the_program_inherits_the_connection_flags_and_does_not_replace_a_profiles_token(self):
        profile = dict(re.findall(r'(\w+) = \[?"([^"]*)', self.cluster.profile.read_text()))
        address = profile["addr"]
        ca_file, strong = (self.cluster.profile.parent / profile[name] for name in ["ca_file", "token_file"])
        self.token("development:$APP/*:read,list")
        self.write("ro.toml", f'addr = "{address}"\nca_file = "{ca_file}"\ntoken_file = "token"\n')
        run, put = "holdfast --profile-file ro.toml run", "holdfast put Z --generate 16"
        self.fails(5, "--pass-token", f"{run} -- {put}")
        self.fails(4, "may not", f"{run} --pass-token -- {put}")
        self.assertEqual(self.sh(f"{run} -- printenv HOLDFAST_CONFIG"), f"{self.home}/ro.toml\n")
        flags = f"--addr {address} --ca-file {ca_file} --token-file token"
        shown = self.sh(f"holdfast {flags} run -- printenv HOLDFAST_ADDR HOLDFAST_CA_FILE")
        self.assertEqual(shown.split(), [address, str(ca_file)])
        logins = self.home / ".local/state/holdfast/logins"
        logins.mkdir(parents=True)
        shutil.copy(strong, logins / re.sub(r"[^\w.]", "_", address.removeprefix("https://")))
        self.assertIn("not the token of --profile-file", self.fails(5, "--pass-token", f"{run} -q -- {put}").stderr)

    def test_the_callers_own_holdfast_project_reaches_the_program(self):
        for project in PROJECT, OLDER:
            self.write(".holdfast.toml", project)
            self.assertEqual(self.sh("holdfast run -- printenv HOLDFAST_PROJECT", HOLDFAST_PROJECT="shop"), "shop\n")

    def test_no_source_of_the_project_chooses_a_token_or_an_environment_without_consent(self):
        for name in ["HOLDFAST_TOKEN_FILE", "HOLDFAST_TOKEN", "HOLDFAST_ENV", "HOLDFAST_RUN_PROJECT", "HOLDFAST_KEY_FILE"]:
            self.write(".holdfast.toml", PROJECT + f'{name} = ""\n')
            self.fails(2, f"--allow {name}", "holdfast run -- true")
        self.write(".holdfast.toml", HEAD + 'env_files = ["dev.env"]\n')
        self.write("dev.env", "HOLDFAST_ENV=staging\n")
        self.write(".holdfast.local.env", "HOLDFAST_TOKEN=\n")
        self.fails(2, "--allow HOLDFAST_ENV,HOLDFAST_TOKEN", "holdfast run -- true")
        self.put("shared/holdfast", {"token_file": "other"})
        token = self.token("development:$APP/*:read,list")
        line = "holdfast run --allow HOLDFAST_ENV,HOLDFAST_TOKEN -- printenv HOLDFAST_ENV HOLDFAST_TOKEN_FILE"
        done = self.fails(0, "--allow HOLDFAST_TOKEN_FILE", line, HOLDFAST_TOKEN=token)
        self.assertRegex(done.stdout, "^staging\n/dev/null/")
        self.write(".holdfast.toml", OLDER + 'env_files = ["dev.env"]\n')
        self.fails(2, "--allow HOLDFAST_ENV", "holdfast run -- true")


class Pipelines(ProjectCase, PipelineCase):
    def test_a_job_gets_the_projects_variables_without_the_override(self):
        self.write(".holdfast.local.env", "DB_HOST=localhost\n")
        run = "holdfast pipeline run $APP"
        self.assertEqual(self.output(f"{run} --no-mask -- printenv URL API_DB_HOST").split(), [URL, "own-db"])
        self.define("--issuer github --repository-id 4711 --prefix $APP/api/ --prefix $APP/shared/")
        self.assertEqual(self.output(f"{run} --unmasked DB_HOST -- printenv URL"), "pg://app:***@own-db/shop\n")
        masks, variables = self.exported()
        self.assertEqual((variables["URL"], "p%40ss%2Fword" in masks), (URL, True))
        self.write(".holdfast.toml", HEAD + 'required = ["KEY"]\n')
        self.fails(3, "KEY is missing", f"{run} -- true")
        self.write("ci.env", "KEY=given\n")
        self.sh(f"{run} --env-file ci.env -- true && {run} --only DB_HOST -- true")
        self.write(".holdfast.toml", PROJECT + 'HOLDFAST_ENV = "production"\n')
        self.fails(2, "--allow HOLDFAST_ENV", f"{run} -- true")
        self.write(".holdfast.toml", PROJECT.replace("$APP/shared/", "other/"))
        self.assertEqual(self.fails(2, "does not read other/", f"{run} -- echo started").stdout, "")
        self.assertEqual(self.output(f"{run} --only DB_HOST --no-mask -- printenv DB_HOST"), "shared-db\n")
        self.write(".holdfast.toml", PROJECT.replace("$APP/api/", "other/"))
        self.fails(1, "does not apply", f"{run} -q -- printenv URL")
        self.write(".holdfast.toml", OLDER + 'env_files = ["ci.env"]\n')
        self.assertEqual(self.output(f"{run} --no-mask -- printenv KEY"), "given\n")
        self.sh("holdfast pipeline end --outcome succeeded")


class OlderFiles(ProjectCase):
    def test_export_has_the_shared_folders(self):
        self.write(".holdfast.toml", OLDER)
        self.assertEqual(self.json("holdfast export"), {"DB_HOST": "own-db", "DB_PASSWORD": "p@ss/word"})
        both = self.sh("holdfast export --variables --format json --prefix $APP/shared --prefix $APP/api")
        self.assertEqual(json.loads(both), {"DB_HOST": "own-db", "DB_PASSWORD": "p@ss/word"})

    def test_plain_values_of_their_env_files_are_refused_in_another_environment(self):
        self.put("api/DB_HOST", "staging-db", "staging")
        self.put("shared/db-host", "shared-db", "staging")
        self.write(".holdfast.toml", OLDER + 'env_files = ["dev.env"]\n')
        self.write("dev.env", "DB_HOST=file\n")
        self.write(".holdfast.local.env", "DB_HOST=personal\n")
        self.assertEqual(self.sh("holdfast run -- printenv DB_HOST"), "personal\n")
        for line in ["run -e staging -- echo started", "export -e staging", "check -e staging"]:
            self.assertEqual(self.fails(2, "all of them: DB_HOST", f"holdfast {line}").stdout, "")
        self.assertEqual(self.sh("holdfast run -e staging --env-file dev.env -- printenv DB_HOST"), "file\n")
        self.assertEqual(self.sh("holdfast init --upgrade -q && holdfast run -e staging -- printenv DB_HOST"), "staging-db\n")

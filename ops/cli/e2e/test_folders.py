"""Commands that cover many secrets: move, copy, diff, search, and the full export."""

import json
import ssl
import urllib.request
from datetime import datetime

from command_support import CommandCase
from harness import Case, Cluster


class Folders(CommandCase):
    def fill(self, values):
        self.sh("holdfast import - --format json", json.dumps(values))

    def token(self, rules):
        self.sh(f"holdfast policy put $APP {rules} && holdfast token create $APP --policy $APP --ttl 1h --out token")

    def test_a_move_is_checked_first_and_continues_where_it_stopped(self):
        values = {"api/a": "1", "api/b": "2", "api/gone": "3", "taken/b": "4"}
        self.fill(values)
        self.token('--allow "$APP:*:read,list,create,delete" --deny "$APP:api/b:delete"')
        self.fails(6, "taken/b", "holdfast secret move api/ taken/")
        self.fails(4, "delete api/b", "holdfast secret move api/ new/ --token-file token")
        self.fails(2, "inside", "holdfast secret move api/ api/v1/")
        self.fails(3, "add -r", "holdfast secret move api new")
        for paths in ["-r '' new", "api/ ''", "/ new/", "$APP: new/"]:
            self.fails(2, "unset variable", f"holdfast secret move {paths}")
        self.sh("holdfast secret move api/ new/ --dry-run")
        self.assertEqual(self.json("holdfast export"), values)
        self.sh("holdfast rm api/gone && holdfast secret move api/a new/ && holdfast secret move -r api new --yes")
        self.sh("holdfast secret undelete new/gone")
        self.assertEqual(self.json("holdfast export"), {"new/a": "1", "new/b": "2", "new/gone": "3", "taken/b": "4"})

    def test_a_copy_replaces_nothing_unasked_and_can_be_repeated(self):
        self.fill({"api/a": "1", "api/b": "2", "new/b": "other"})
        self.fails(6, "--overwrite or --skip-existing", "holdfast cp api/ new/")
        self.fails(3, "is an environment: add -r", "holdfast cp $APP staging")
        for paths in ["api/ prod:api/", "-r $APP prod"]:
            self.assertNotEqual(self.attempt(f"holdfast cp {paths}").returncode, 0)
        for flag, written in [("--skip-existing", ["new/a"]), ("--overwrite", ["new/b"]), ("", [])]:
            self.assertEqual([item["to"] for item in self.json(f"holdfast cp api/ new/ {flag}")["secrets"]], written)
        self.sh("holdfast diff api new --exit-code")

    def test_an_environment_without_approvals_takes_more_than_one_promotion_at_once(self):
        self.fill({f"key-{number}": f"{self.app}{number}" for number in range(70)})
        self.sh("holdfast env create $APP-qa && holdfast env update $APP-qa --approvals 0 --yes && holdfast copy -r $APP $APP-qa")
        self.assertEqual(self.sh("holdfast diff $APP $APP-qa"), "0 different, 70 equal\n")

    def test_a_diff_does_not_call_a_hidden_secret_missing_nor_a_typo_empty(self):
        self.fill({"one/a": "1", "one/b": "2", "two/a": "1", "two/b": "2"})
        self.token('--allow "$APP:*:read,list" --deny "$APP:two/b:list"')
        self.assertIn("0 different, 1 equal, 1 not compared", self.sh("holdfast diff one/ two/ --token-file token"))
        self.fails(3, "cannot compare prod", "holdfast diff $APP prod")

    def test_a_folder_hides_no_match_of_a_search(self):
        self.fill({"api/STRIPE_KEY": "1", "stripe/hook": "2"})
        self.assertEqual(self.columns("holdfast secret search stripe", "PATH"), [("stripe/hook",), ("api/STRIPE_KEY",)])
        self.assertEqual(self.columns("holdfast secret search stripe/", "PATH"), [("stripe/hook",)])

    def test_a_variable_of_two_secrets_is_not_imported(self):
        self.sh("holdfast import - --format json --yes", json.dumps({"api-key": "1", "api/key": "2"}))
        self.fails(2, "api-key and api/key", "echo API_KEY=3 | holdfast import - --format dotenv --overwrite")

    def test_a_new_name_that_is_also_an_environment_is_refused(self):
        self.fill({"api/a": "1"})
        self.fails(2, "copy to staging:api/a", "holdfast cp api/a staging")
        self.fails(2, "copy to production:api/a", "holdfast mv api/a production")

    def test_skip_existing_keeps_the_approvals_of_an_empty_environment(self):
        self.fill({"a": "1"})
        self.sh("holdfast export --all --prefix $APP | sed s/$APP/$APP-new/ > all.json")
        self.sh("holdfast env create $APP-new && holdfast env update $APP-new --approvals 2")
        self.assertIn("its required approvals differ", str(self.attempt("holdfast import --all all.json --dry-run")))
        self.assertIn("1 written, 0 unchanged, 1 skipped", self.sh("holdfast import --all all.json --skip-existing"))

    def test_a_full_import_reports_changed_version_numbers_and_missing_protection(self):
        for value in "123":
            self.put("pay/key", value, "--max-versions 2")
        self.put("pay/same", "1")
        self.sh("holdfast change require $APP:pay/")
        self.sh("holdfast export --all --prefix $APP | sed s/$APP/$APP-new/g > all.json")
        for flag in ["--dry-run", "", "--skip-existing"]:
            done = self.fails(9, "?version=", f"holdfast import --all all.json {flag}")
            self.assertIn("pay/key: v2-v3 of the file are v1-v2 here", done.stdout)
            self.assertNotIn("pay/same", done.stderr)
            self.assertIn(f"holdfast change require {self.app}-new:pay/ --approvals 1", done.stderr)
        self.fails(9, "incomplete", "sed 's|pay/same|a b|' all.json | holdfast import --all - --dry-run")

    def test_help_offers_nothing_that_is_refused(self):
        self.assertNotRegex(self.sh("holdfast export --help && holdfast secret move --help"), "csv|--if-version")

    def test_a_full_import_completes_a_partial_one_and_replaces_nothing_unasked(self):
        for value in "121":
            self.put("key", value)
        self.sh("holdfast export --all --prefix $APP | sed s/$APP/$APP-new/ > all.json")
        partial = json.loads(self.read("all.json"))
        del partial["environments"][0]["secrets"][0]["versions"][1:]
        self.variables["HOLDFAST_ENV"] += "-new"
        for command in ["export", "import all.json"]:
            self.fails(2, "no effect with --all", f"holdfast {command} --all -e staging")
        self.fails(2, "add --all", "holdfast import all.json")
        self.assertEqual(self.json("holdfast import --all all.json --dry-run")["written"], 2)
        self.assertIn("2 written", self.sh("holdfast import --all -", json.dumps(partial)))
        self.assertEqual([self.json("holdfast import --all all.json")["written"] for _ in range(2)], [1, 0])
        self.assertEqual(self.sh("for n in 1 2 3; do holdfast get key --version $n; done"), "121")
        self.put("key", "newer")
        self.assertIn("another value", self.fails(9, "--overwrite", "holdfast import --all all.json").stdout)
        for flag, value in [("--skip-existing", "newer"), ("--overwrite", "1")]:
            self.assertEqual(self.sh(f"holdfast import --all all.json {flag} >&2 && holdfast get key"), value)


class FullExport(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def vault(self, path, body):
        url, headers = f"{self.cluster.addresses[0]}/v1/{path}", {"X-Vault-Token": self.cluster.root_token}
        context = ssl.create_default_context(cafile=self.cluster.kit / "ca.pem")
        urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), headers), context=context).close()

    def test_no_token_goes_to_vault_without_tls_unless_that_is_allowed(self):
        # Nothing can listen on port 0.
        line = "holdfast import vault --vault-addr 'http://[::ffff:127.0.0.1]:0' --yes"
        self.fails(2, "--allow-http", line, VAULT_TOKEN="dummy")

    def test_an_import_is_incomplete_until_protected_folders_have_their_rules(self):
        self.sh("holdfast env create qa && holdfast put qa:pay/key --generate 16 && holdfast change require qa:pay/ --yes")
        self.sh("holdfast export --all --prefix qa:pay/ | sed s/qa/qb/g > all.json")
        done = self.fails(9, "holdfast change require qb:pay/", "holdfast import --all all.json")
        self.assertIn("2 written", done.stdout)
        self.sh("holdfast change require qb:pay/ --yes && holdfast import --all all.json")

    def test_another_cluster_exports_what_it_has_imported(self):
        other = {"HOLDFAST_CONFIG": self.start_cluster().variables["HOLDFAST_CONFIG"]}
        self.sh(
            r"""set -e
            holdfast env create qa --description Tests; holdfast env update qa --approvals 2
            printf '\377\0' | holdfast put qa:key --type api-key --tag a,b --owner ana --description Köln --custom a=b
            echo '{"rate": 1.10, "id": 12345678901234567890123}' | holdfast put qa:key --json --max-versions 20
            printf 'ENC[AES256_GCM,' | holdfast put qa:lease --ttl 1h
            printf old | holdfast put staging:gone; printf new | holdfast put staging:gone; holdfast rm staging:gone
            holdfast policy put app --allow 'qa:*:read' --deny 'qa:db/*:read' --when mfa,token-age=90m
            holdfast role put app --policy app --description Apps"""
        )
        self.vault("sys/policies/acl/legacy", {"policy": 'path "secret/data/app/*" { capabilities = ["read"] }'})
        self.sh("holdfast export --all --out all.json")
        self.assertIn("skipped: staging:gone", self.sh("holdfast import --all all.json", **other))
        self.assertRegex(self.sh("holdfast import --all all.json", **other), r"\b0 written")
        before, after = json.loads(self.read("all.json")), json.loads(self.sh("holdfast export --all", **other))
        before["not_included"].remove("staging:gone v2: deleted")
        before["environments"][-1]["secrets"].clear()
        self.assertAlmostEqual(*(take_times(export) for export in (before, after)), delta=30)
        self.assertEqual(before, after)
        self.assertEqual([policy["name"] for policy in after["policies"]], ["app", "legacy"])

        self.vault("sys/mounts/notes", {"type": "kv"})
        self.vault("notes/door", {"code": "in a mount"})
        self.assertIn("in a mount", self.sh("holdfast export --all | tee all.json"))
        self.assertIn("failed: environment vault", self.fails(9, "incomplete", "holdfast import --all all.json", **other).stdout)


def take_times(export):
    """Removes the times of all versions, and returns the only expiry."""
    versions = [version for home in export["environments"] for secret in home["secrets"] for version in secret["versions"]]
    for version in versions:
        del version["created"]
    (expiry,) = filter(None, [version.pop("expires") for version in versions])
    return datetime.fromisoformat(expiry).timestamp()

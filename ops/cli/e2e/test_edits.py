"""Every kind of object: an update keeps the other fields, and a replacement or deletion names each loss."""

import json
import re
import shutil

from edit_samples import HIDDEN, NOWHERE, SAMPLES, SET_UP, SETTINGS
from harness import REPOSITORY, Case, shared_cluster
from http_support import request
from testkit import totp_code

NOT_SETTINGS = {"version", "updated_at", "updated_by", "index", "warning", "warnings", "owner", "owner_state", "is_paused"}
NOT_SETTINGS |= {"expect", "if_version", "unchecked"}
STATUS = {"lag_records", "oldest_pending_at", "last_error", "failed_at", "breaker", "opened_at", "next_at"}
STATUS |= {"crl_number", "crl_begins_at"}
# Writes that are no edits of settings: secrets, credentials, keys, marks without fields, a single date, and the update itself.
NOT_EDITS = {"SecretsPut", "SecretsPatch", "SecretsSetMetadata", "UsersSetPassword", "SshPutAuthority", "PkiChangeIssuer"}
NOT_EDITS |= {"DetectionAddCanary", "SnapshotNamesPut", "ScimEnable", "LifecycleSetEndDate", "EditsUpdate"}


def flat(document, above=""):
    fields = {}
    for name, value in document.items():
        if isinstance(value, list) and value and isinstance(value[0], dict) and "path" not in value[0]:
            value = {str(at): item for at, item in enumerate(value)}
        if name not in NOT_SETTINGS | STATUS:
            fields |= flat(value, f"{above}{name}.") if isinstance(value, dict) else {above + name: value}
    return fields


def differences(one, other):
    return {name for name in one.keys() | other.keys() if one.get(name) != other.get(name)}


def named(report):
    return {change["field"] for change in report["changes"]}


class Edits(Case):
    def start_cluster(self):
        return shared_cluster("edits")

    def api(self, method, path, body=None):
        text = re.sub(r'"@([\w.]+)"', lambda file: json.dumps(self.read(file[1]).strip()), json.dumps(body))
        return request(self.cluster, method, f"/api/v1{path}", json.loads(text), risks="all")

    def operations(self):
        """Method, path, operation and the fields of its body."""
        described = request(self.cluster, "GET", "/api/openapi.json")
        for path, methods in described["paths"].items():
            for method, operation in methods.items():
                body = re.findall(r"schemas/(\w+)", json.dumps(operation.get("requestBody")))
                fields = {name for schema in body for name in described["components"]["schemas"][schema].get("properties", {})}
                yield method.upper(), path.removeprefix("/api/v1"), operation, fields

    def test_every_kind_keeps_its_other_fields_and_names_each_loss(self):
        self.variables["HOLDFAST_ENV"] = "staging"
        self.sh(SET_UP)
        for name in ("ben", "cat", "dan"):
            self.sh(f"holdfast user totp confirm {name} {totp_code(self.json(f'holdfast user totp enrol {name}')['uri'])}")
        shutil.copy(self.cluster.ca_file, self.home / "ca.pem")
        for sample in [*SAMPLES, *SETTINGS]:
            with self.subTest(sample.url):
                for path, body in sample.create.items():
                    self.api("POST", path, body)
                self.check_update(sample)
                if sample in SAMPLES:
                    self.check_losses(sample)

    def previewed(self, sample, edit):
        """Makes an edit after a dry run, which must change nothing and report the same."""
        before, preview = flat(self.api("GET", sample.read)), edit(True)
        self.assertEqual(flat(self.api("GET", sample.read)), before)
        report = edit(False)
        self.assertEqual((preview["applied"], {**preview, "applied": True}), (False, report))
        self.assertNotIn(HIDDEN, json.dumps(report))
        return report

    def command(self, sample, words):
        return lambda is_dry: self.json(f"holdfast {sample.noun} {words} {'--dry-run' if is_dry else '--yes'}")["edits"][0]

    def check_update(self, sample):
        def by_rest(is_dry):
            return self.api("PATCH", f"/objects/{sample.noun}", {**sample.update, "options": {"dry_run": is_dry}})

        self.api(sample.method, sample.url, sample.required | sample.optional)
        before = flat(self.api("GET", sample.read))
        report = self.previewed(sample, self.command(sample, sample.update) if isinstance(sample.update, str) else by_rest)
        self.assertEqual(named(report), {sample.updated})
        changed = differences(before, flat(self.api("GET", sample.read)))
        self.assertEqual(len(changed), 1, changed)
        if sample in SETTINGS:
            self.assertEqual(len(report["risks"]), len(sample.restrictions.split()), report)

    def check_losses(self, sample):
        def as_reported(fields):
            prefix = "grants." if sample.url.endswith("/grants") else ""
            return {prefix + re.sub(r"\.\d+\..*", "", name) for name in fields}

        def replace(is_dry):
            return self.api("PUT", f"{sample.url}?{'dry_run' if is_dry else 'report'}=true", sample.required)["edit"]

        whole = sample.required | sample.optional
        self.api("PUT", sample.url, whole)
        report = self.previewed(sample, replace)
        self.assertEqual(as_reported(differences(flat(whole), flat(sample.required))) - named(report), set())
        for restriction in sample.restrictions.split():
            self.assertIn(restriction, "\n".join(report["risks"]))
        self.assertEqual((replace(False)["changes"], replace(False)["risks"]), ([], []))

        self.api("PUT", sample.url, whole)
        report = self.previewed(sample, self.command(sample, sample.delete))
        key = {"path"} if sample.url.endswith("/schedules") else set()
        self.assertEqual((report["action"], as_reported(flat(whole)) - named(report)), ("delete", key))

    def test_every_write_is_an_edit_and_has_a_sample_with_all_fields(self):
        in_web_ui = "|".join(re.findall(r'^  "(.*)",$', (REPOSITORY / "ops/web/src/api/edits.ts").read_text(), re.MULTILINE))
        for method, path, operation, fields in self.operations():
            with self.subTest(f"{method} {path}"):
                is_edit = any(parameter["name"] == "require_confirmation" for parameter in operation["parameters"])
                self.assertEqual(bool(re.fullmatch(in_web_ui, f"{method} {path}")), is_edit and path != "/tokens/self")
                if method in ("PUT", "PATCH") and fields and operation["operationId"] not in NOT_EDITS:
                    samples = [one for one in [*SAMPLES, *SETTINGS] if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", path), one.url)]
                    self.assertTrue(is_edit and samples)
                    covered = {*samples[0].required, *samples[0].optional, *samples[0].alternatives.split()}
                    self.assertEqual(fields - covered - NOT_SETTINGS, set())

    def test_a_stored_credential_is_not_sent_to_a_new_address(self):
        self.sh(f"holdfast alert sink put $APP --webhook http://{NOWHERE}/a --secret-stdin --kind test", HIDDEN)
        self.addCleanup(self.sh, "holdfast alert sink delete $APP --yes")
        move = f"holdfast alert sink update $APP --webhook http://{NOWHERE}/b"
        self.fails(2, "give it again", move)
        self.assertNotIn(HIDDEN, self.sh(f"{move} --secret-stdin", f"{HIDDEN}-2"))

    def test_a_mistaken_update_changes_nothing(self):
        self.sh("holdfast policy put $APP --allow '*:a:read'; holdfast machine create $APP --policy $APP --bind-env staging")
        self.fails(2, f"it has: {self.app}", "holdfast machine update $APP --remove-policy typo --ttl 1h")
        self.fails(2, "is empty", "holdfast machine update $APP --bind-env ''")
        self.fails(2, "both given and unset", "holdfast machine update $APP --bind-env production --unset bind-env")
        self.fails(2, "no flag says", "holdfast machine update $APP")
        self.fails(3, "does not exist", "holdfast machine update $APP-typo --ttl 1h")
        self.assertEqual(self.records("--operation machine.grant --outcome done --subject $APP"), [])

    def test_a_dry_run_of_any_other_edit_is_recorded_and_changes_nothing(self):
        self.sh(
            """set -e; holdfast policy put $APP --allow '*:a:read'; echo 0123456789abcdef > password
            for name in $APP $APP-2; do holdfast user create $name --policy $APP --password-file password; done
            for name in $APP $APP-2; do holdfast entity put e$name; done
            holdfast entity link e$APP $APP; holdfast group put $APP"""
        )
        accessor = self.json("holdfast token create $APP-3 --policy $APP --out token")["accessor"]
        commands = ["user disable $APP", "user grant $APP --require-totp", "entity disable e$APP", "entity unlink e$APP $APP"]
        commands += [
            "entity link e$APP-2 $APP-2",
            "entity merge e$APP e$APP-2",
            "group add $APP e$APP",
            f"token revoke {accessor}",
        ]
        for command in commands:
            with self.subTest(command):
                first = self.sh(f"holdfast {command} --dry-run")
                self.assertTrue(first.startswith("dry run: this would"), first)
                self.assertEqual(self.sh(f"holdfast {command} --dry-run"), first)
        records = self.records("--operation user.disable --subject $APP")
        self.assertEqual({(record["outcome"], "dry run" in record["reason"]) for record in records}, {("refused", True)})

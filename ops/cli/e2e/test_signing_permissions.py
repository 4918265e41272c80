"""A rule for secrets signs no certificate, and every answer about permissions says so."""

import json
import os
from unittest import mock

from harness import Case, Cluster, until
from http_support import request
from pipeline_support import PipelineCase

SECRETS = "read,list,create,update,metadata,delete,destroy,governance"
ISSUE = "rm -f a.pem a.key; holdfast pki issue $APP server a.example.org --out a.pem --key-out a.key"
SIGN = "holdfast ssh sign $APP/admins id.pub"
PUBLIC_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"


class SigningCase(Case):
    def setUp(self):
        super().setUp()
        self.write("id.pub", PUBLIC_KEY)
        self.sh("""set -e
            holdfast pki create $APP --common-name root
            holdfast pki role put $APP server --domain example.org --subdomains
            holdfast ssh create $APP/ca
            holdfast ssh role put $APP/admins --user root
        """)
        self.path = f"pki/{self.app}/issue/server"
        self.operator = {"HOLDFAST_TOKEN": self.token(f"development:*:{SECRETS}")}

    def holder(self, name, policy):
        return {"HOLDFAST_TOKEN": self.sh(f"holdfast token create $APP-{name} --policy {policy} --ttl 1h -o raw").strip()}

    def signers(self, flags=""):
        entries = self.json(f"holdfast audit access {self.path} --capability update {flags}")["entries"]
        return {entry["name"] for entry in entries}


class Rules(SigningCase):
    def test_a_rule_for_secrets_neither_signs_nor_changes_an_authority(self):
        for line in (
            ISSUE,
            SIGN,
            "holdfast pki create $APP-own --common-name own",
            "holdfast pki role put $APP server --domain example.com",
            "holdfast ssh create $APP-own/ca",
            "holdfast ssh role put $APP/admins --user admin",
        ):
            self.fails(4, "a rule for secrets does not apply to certificate authorities", line, **self.operator)
        self.sh("holdfast pki role list $APP", **self.operator)
        self.fails(4, "", f"holdfast policy test update development {self.path}", **self.operator)
        self.assertNotIn(self.app, self.signers())

    def test_a_rule_that_names_the_path_signs_unless_any_deny_rule_matches(self):
        said = self.sh(f"holdfast policy update $APP --add-allow development:{self.path}:update")
        self.assertIn(f"gains update on development:{self.path}", said)
        self.sh(f"{ISSUE} && holdfast policy test update development {self.path}", **self.operator)
        self.assertIn(self.app, self.signers())
        self.fails(4, "", SIGN, **self.operator)

        rule = {"environment": "development", "path": "*", "capabilities": SECRETS.split(",")}
        self.write("narrower.json", json.dumps({"rules": [rule]}))
        self.assertIn("pki.issue", self.sh("holdfast policy simulate $APP narrower.json"))
        self.sh("holdfast policy update $APP --add-deny 'development:*:update' --yes")
        self.fails(4, "denies *", ISSUE, **self.operator)

    def test_administrators_and_vault_policies_sign(self):
        self.sh("holdfast policy init")
        self.sh(f"{ISSUE} && {SIGN}", **self.holder("ada", "administrator"))
        request(self.cluster, "PUT", f"/v1/sys/policies/acl/{self.app}-all", {"policy": 'path "*" { capabilities = ["update"] }'})
        self.sh("holdfast ssh create && holdfast ssh role put $APP-top --user root")
        token = self.holder("vic", "$APP-all")["HOLDFAST_TOKEN"]
        request(self.cluster, "POST", f"/v1/development/ssh/sign/{self.app}-top", {"public_key": PUBLIC_KEY}, token)

    def test_a_secret_at_the_path_of_an_operation_stays_a_secret(self):
        for path in "ssh/sign/$APP/admins", self.path:
            self.sh(f"printf a | holdfast put {path} - && printf b | holdfast put {path} -", **self.operator)
        self.fails(4, "a rule for secrets", SIGN, **self.operator)
        self.fails(4, "a rule for secrets", ISSUE, **self.operator)

    def test_a_review_proposes_no_rule_that_signs_for_a_user_of_secrets(self):
        self.sh("printf a | holdfast put ssh/$APP - && printf b | holdfast put ssh/$APP -", **self.operator)
        self.assertNotIn("ssh/*", self.sh("holdfast policy review -o json"))


class Pipelines(SigningCase, PipelineCase):
    def test_the_folders_of_a_pipeline_allow_no_signing(self):
        self.define("--issuer github --repository-id 4711 --may-write ssh/ --yes")
        token = request(self.cluster, "POST", f"/api/v1/pipelines/{self.app}/runs", {"jwt": self.jwt()})["token"]
        self.fails(4, "a rule for secrets", SIGN, HOLDFAST_TOKEN=token)


class Upgrade(SigningCase):
    def start_cluster(self):
        with mock.patch.dict(os.environ, HOLDFAST_FEATURE_LEVEL="19"):
            cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def test_check_upgrade_lists_who_loses_signing_and_its_fix_works(self):
        self.require(self.attempt(ISSUE, **self.operator).returncode == 0, "only the feature level of a debug build can be set")
        self.sh(f"{SIGN} && holdfast ssh role put $APP/admins --user root", **self.operator)
        self.sh("holdfast policy init")
        self.sh(ISSUE, **self.holder("ada", "administrator"))
        signed_at = self.records("--operation pki.issue")[0]["time"]
        rules = {found["policy"]: found for found in self.json("holdfast policy check-upgrade")["signing_rules"]}
        self.assertEqual({use["principal"] for use in rules[self.app]["used_by"]}, {self.app})
        self.assertEqual((set(rules), rules["developer"]["fix"]), ({self.app, "developer"}, None))

        self.cluster.kill(1)
        self.cluster.start()
        until("the level has risen", lambda: self.attempt(ISSUE, **self.operator).returncode == 4)
        self.assertIn(self.app, self.signers(f"--at {signed_at}"))
        self.assertNotIn(self.app, self.signers())
        self.assertIn(rules[self.app]["fix"], self.sh("holdfast policy check-upgrade"))
        self.sh(rules[self.app]["fix"])
        self.sh(f"{ISSUE} && {SIGN} && holdfast ssh role put $APP/admins --user root", **self.operator)
        self.assertNotIn("Fix", self.sh("holdfast policy check-upgrade"))

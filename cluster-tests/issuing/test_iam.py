"""Rotation of IAM access keys against moto, an emulator that checks signatures and permissions. No real AWS is used."""

import json
import subprocess
import unittest
import urllib.parse

from support import RotatingCluster
from testkit import until
from vendors import ROTATOR_ACTIONS, Iam

PATH = "aws/app"


class IamTest(unittest.TestCase):
    def setUp(self):
        self.iam, self.cluster = self.enterContext(Iam()), self.enterContext(RotatingCluster(1))
        self.iam.owner.create_user(UserName="app")
        self.first = self.iam.create_key("app")
        self.cluster.run("put", "aws/rotator", "-", "--json", stdin=json.dumps(self.iam.rotator))
        self.cluster.run("put", PATH, "-", "--json", stdin=json.dumps({**self.first, "region": "eu-west-1"}))

    def ids(self):
        return self.iam.ids("app")

    def value(self):
        return self.cluster.get(f"secrets/{PATH}")["value"]

    def works(self, key):
        return self.iam.works("app", key)

    def connect(self):
        self.cluster.run(
            "connection", "put", "iam", "--kind=aws-iam", "--address", self.iam.url, "--no-tls", "--admin=aws/rotator"
        )
        self.cluster.run(
            "rotate", "schedule", "create", PATH, "--every=monthly", "--connection=iam", "--user=app", "--grace-max=1s"
        )

    def check(self):
        command = ["holdfast", "connection", "check", "iam"]
        return subprocess.run(command, env=self.cluster.variables, capture_output=True, text=True)

    def test_keys_rotate_within_the_limit_and_a_key_of_unproven_origin_is_named_but_never_deleted(self):
        cluster, first = self.cluster, self.first["access_key_id"]
        self.connect()
        cluster.run("connection", "check", "iam")

        foreign = self.iam.create_key("app")["access_key_id"]
        cluster.rotate(PATH)
        self.assertRegex(cluster.wait_for_failure(PATH), f"allows 2 keys .*: {foreign}$")
        self.assertEqual(self.ids(), {first, foreign})
        self.iam.delete_key("app", foreign)
        cluster.run("rotate", "resume", PATH)
        cluster.wait_for_version(PATH, 2)
        second = self.value()
        self.assertEqual((self.ids(), second["region"]), ({second["access_key_id"]}, "eu-west-1"))
        self.assertEqual((self.works(self.first), self.works(second)), (False, True))

        cluster.kill_leader_with_an_unrecorded_key(PATH)
        cluster.start()
        why = cluster.wait_for_failure(PATH, "undoing", 2)
        (lost,) = self.ids() - {second["access_key_id"]}
        self.assertIn(f"cannot prove that it created {lost}", why)
        cluster.run("rotate", "cancel", PATH)
        cluster.wait_for_version(PATH, 2)
        self.assertRegex(cluster.run("alert", "list", "-o", "json"), f"may have left a key behind.*{lost}")
        self.assertEqual((self.value(), self.ids()), (second, {second["access_key_id"], lost}))
        self.iam.delete_key("app", lost)

        cluster.rotate(PATH, "--emergency", "--reason=it is in a public repository")
        cluster.wait_for_version(PATH, 3)
        third, written = self.value(), cluster.written()
        self.assertEqual((self.works(second), self.works(third), self.ids()), (False, True, {third["access_key_id"]}))
        self.assertEqual([key for key in (second, third) if key["secret_access_key"] in written], [])

    def test_a_check_tries_to_delete_and_says_what_it_cannot_try(self):
        self.connect()
        allowed = self.check()
        self.assertEqual((allowed.returncode, self.ids()), (0, {self.first["access_key_id"]}))
        self.iam.allow("rotator", ROTATOR_ACTIONS[:2])
        denied = self.check()
        self.assertEqual(denied.returncode, 6)
        self.assertIn("refused DeleteAccessKey", denied.stdout)
        self.assertIn("CreateAccessKey was not tested", allowed.stderr)

    def test_one_resume_is_enough_after_a_lost_key_is_deleted(self):
        self.connect()
        self.cluster.kill_leader_with_an_unrecorded_key(PATH)
        self.cluster.start()
        self.cluster.wait_for_failure(PATH, "undoing", 2)
        (lost,) = self.ids() - {self.first["access_key_id"]}
        self.iam.delete_key("app", lost)
        self.cluster.run("rotate", "resume", PATH)
        until("another key is requested", lambda: len(self.ids()) == 2, pause=0.2)

    def test_a_key_changes_under_its_usual_names_and_inside_a_url(self):
        def fields(key_id, secret):
            url = f"s3://{key_id}:{urllib.parse.quote(secret, safe='')}@bucket"
            return {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret, "url": url}

        self.cluster.run("put", PATH, "-", "--json", stdin=json.dumps(fields(*self.first.values())))
        self.connect()
        self.cluster.rotate(PATH, "--emergency", "--reason=leak")
        self.cluster.wait_for_version(PATH, 3)
        value, (key_id,) = self.value(), self.ids()
        self.assertEqual((value, self.works(self.first)), (fields(key_id, value["AWS_SECRET_ACCESS_KEY"]), False))

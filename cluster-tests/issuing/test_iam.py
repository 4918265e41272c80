"""Rotation of IAM access keys against moto, an emulator that checks signatures and permissions. No real AWS is used."""

import json
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request

from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.session import Session
from support import RotatingCluster
from testkit import TIED, free_ports, until

PATH = "aws/app"
ACTIONS = ["iam:ListAccessKeys", "iam:CreateAccessKey", "iam:DeleteAccessKey"]


class IamTest(unittest.TestCase):
    def setUp(self):
        port = free_ports(1)[0]
        self.url = f"http://127.0.0.1:{port}"
        command = [*TIED, sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(port)]
        moto = self.enterContext(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(moto.kill)
        self.cluster, self.session = self.enterContext(RotatingCluster(1)), Session()
        until("moto answers", lambda: self.require_authentication_after(1000))
        iam = self.client("iam", {"access_key_id": "AKIDTEST", "secret_access_key": "not-a-secret"})
        for user in ("rotator", "app"):
            iam.create_user(UserName=user)
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ACTIONS, "Resource": "*"}]}
        iam.put_user_policy(UserName="rotator", PolicyName="keys", PolicyDocument=json.dumps(policy))
        admin, self.first = self.create_key(iam, "rotator"), self.create_key(iam, "app")
        self.require_authentication_after(0)
        self.iam = self.client("iam", admin)
        self.cluster.run("put", "aws/rotator", "-", "--json", stdin=json.dumps(admin))
        self.cluster.run("put", PATH, "-", "--json", stdin=json.dumps({**self.first, "region": "eu-west-1"}))

    def require_authentication_after(self, calls):
        request = urllib.request.Request(f"{self.url}/moto-api/reset-auth", str(calls).encode(), {"content-type": "text/plain"})
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30).close()
        except OSError:
            return False
        return True

    def client(self, service, key):
        credentials = {f"aws_{name}": key[name] for name in ("access_key_id", "secret_access_key")}
        return self.session.create_client(service, "us-east-1", endpoint_url=self.url, config=Config(proxies={}), **credentials)

    def create_key(self, iam, user):
        key = iam.create_access_key(UserName=user)["AccessKey"]
        return {"access_key_id": key["AccessKeyId"], "secret_access_key": key["SecretAccessKey"]}

    def ids(self):
        return {key["AccessKeyId"] for key in self.iam.list_access_keys(UserName="app")["AccessKeyMetadata"]}

    def value(self):
        return self.cluster.get(f"secrets/{PATH}")["value"]

    def works(self, key):
        try:
            return self.client("sts", key).get_caller_identity()["Arn"].endswith("/app")
        except ClientError:
            return False

    def connect(self):
        self.cluster.run("connection", "put", "iam", "--kind=aws-iam", "--address", self.url, "--no-tls", "--admin=aws/rotator")
        self.cluster.run("rotate", "schedule", PATH, "--every=monthly", "--connection=iam", "--user=app", "--grace-max=1s")

    def check(self):
        command = ["holdfast", "connection", "check", "iam"]
        return subprocess.run(command, env=self.cluster.variables, capture_output=True, text=True)

    def test_keys_rotate_within_the_limit_and_a_key_of_unproven_origin_is_named_but_never_deleted(self):
        cluster, first = self.cluster, self.first["access_key_id"]
        self.connect()
        cluster.run("connection", "check", "iam")

        foreign = self.create_key(self.iam, "app")["access_key_id"]
        cluster.rotate(PATH)
        self.assertRegex(cluster.wait_for_failure(PATH), f"allows 2 keys .*: {foreign}$")
        self.assertEqual(self.ids(), {first, foreign})
        self.iam.delete_access_key(UserName="app", AccessKeyId=foreign)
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
        self.iam.delete_access_key(UserName="app", AccessKeyId=lost)

        cluster.rotate(PATH, "--emergency", "--reason=it is in a public repository")
        cluster.wait_for_version(PATH, 3)
        third, written = self.value(), cluster.written()
        self.assertEqual((self.works(second), self.works(third), self.ids()), (False, True, {third["access_key_id"]}))
        self.assertEqual([key for key in (second, third) if key["secret_access_key"] in written], [])

    def test_a_check_tries_to_delete_and_says_what_it_cannot_try(self):
        self.connect()
        allowed = self.check()
        self.assertEqual((allowed.returncode, self.ids()), (0, {self.first["access_key_id"]}))
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ACTIONS[:2], "Resource": "*"}]}
        self.require_authentication_after(1000)
        self.iam.put_user_policy(UserName="rotator", PolicyName="keys", PolicyDocument=json.dumps(policy))
        self.require_authentication_after(0)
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
        self.iam.delete_access_key(UserName="app", AccessKeyId=lost)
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

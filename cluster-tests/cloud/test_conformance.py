"""conformance.py against fakes that have other people's objects too. `ops/test.sh cloud` runs it, and starts moto."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / path) for path in (".", "drills/stores"))
import fakes
from fakes.kms import CloudKms, KeyVaultKeys
from fakes.server import Server
from testkit import BIN
from testkit.buckets import FakeGoogleStorage

COMMAND = Path(__file__).resolve().with_name("conformance.py")
# Names that the suite uses below its prefix, and one of another run.
FOREIGN = ["cas", "deleted", "listless", "holdfast-conformance-0123456789abcdef-cas"]


class Conformance(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_command(self, code, *flags, **variables):
        """Returns the output. The command gets the settings of the build, and none of the developer's cloud logins."""
        is_kept = re.compile("PATH$|CARGO_|RUST|CLIPPY_|HOLDFAST_TEST_PROGRAMS").match
        tools = {"CARGO_HOME": f"{Path.home()}/.cargo", "RUSTUP_HOME": f"{Path.home()}/.rustup", "HOLDFAST_BIN": str(BIN)}
        tools |= {name: value for name, value in os.environ.items() if is_kept(name)}
        variables |= {"HOME": str(self.home), "AWS_EC2_METADATA_DISABLED": "true"}
        done = subprocess.run([COMMAND, *flags], env=tools | variables, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def credential(self, server):
        facts = server.describe()
        fields = {"access_key_id", "secret_access_key", "tenant_id", "client_id", "client_secret"} & facts.keys()
        (self.home / "login.json").write_text(json.dumps(facts.get("service_account") or {name: facts[name] for name in fields}))
        return f"--credential={self.home}/login.json"

    def check_store(self, kind, server, code):
        service, facts = server.service, server.describe()
        for name in FOREIGN:
            service.put(name, b"theirs")
        options = [f"--store-option={name}={facts[name]}" for name in ("endpoint", "region") if name in facts]
        output = self.run_command(code, "--store", kind, *options, self.credential(server))
        prefix = re.search(r"starts with (\S+)", output)[1]
        # The permission check sends an invalid request without a name.
        written = {entry.name for entry in server.traffic.entries if entry.access == "write" and entry.name}
        self.assertTrue(written and all(name.startswith(prefix) for name in written), written)
        left = {name: service.versions(name) for name in service.names() if service.current(name) is not None}
        self.assertEqual(left, {name: [b"theirs"] for name in FOREIGN})
        return output

    def test_each_store_passes_and_only_foreign_secrets_remain(self):
        for kind in ("aws", "azure", "gcp"):
            with self.subTest(kind), fakes.start(kind) as server:
                self.assertIn("store: passed\nseal: not tested", self.check_store(kind, server, 0))

    def test_a_failed_run_deletes_its_secrets_too(self):
        with fakes.start("aws") as server:
            server.inject("deny", operations=["read"])
            self.assertIn("store: FAILED", self.check_store("aws", server, 1))

    def test_keys_of_azure_and_google_pass_unless_they_are_disabled(self):
        for fake, start in ((KeyVaultKeys, "azure:vault"), (CloudKms, f"gcp:{CloudKms.KEYS}")):
            with self.subTest(start), Server(fake("one", "two")) as server:
                flags = ["--kms", f"{start}/one", f"{start}/two", "--kms-endpoint", server.url, self.credential(server)]
                self.assertIn("seal: passed", self.run_command(0, *flags))
                server.service.enabled["one"] = False
                self.assertIn("seal: FAILED", self.run_command(1, *flags))

    def test_keys_of_aws_pass(self):
        moto = os.environ.get("HOLDFAST_TEST_KMS_ENDPOINT") or self.skipTest("NOT CHECKED: AWS KMS; run `ops/test.sh cloud`")
        headers = {"x-amz-target": "TrentService.CreateKey", "content-type": "application/x-amz-json-1.1"}
        headers["authorization"] = "AWS4-HMAC-SHA256 Credential=AKIDTEST/20260101/eu-west-1/kms/aws4_request"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        created = [json.load(direct.open(urllib.request.Request(moto, b"{}", headers))) for _ in range(2)]
        flags = ["--kms", *(f"aws:{key['KeyMetadata']['Arn']}" for key in created), "--kms-endpoint", moto]
        self.assertIn("seal: passed", self.run_command(0, *flags, AWS_ACCESS_KEY_ID="AKIDTEST", AWS_SECRET_ACCESS_KEY="dummy"))

    def test_backups_pass_and_only_foreign_objects_remain(self):
        bucket = FakeGoogleStorage()
        bucket.start()
        self.addCleanup(bucket.remove)
        foreign = dict.fromkeys(["other", "holdfast/1.full", "holdfast/holdfast-conformance-0/1.full"], (1, b"theirs"))
        bucket.objects |= foreign
        output = self.run_command(0, "--backup", bucket.location, **bucket.variables)
        prefix = re.search(r"starts with (\S+)", output)[1]
        self.assertIn("PUT", {method for method, _, _ in bucket.requests})
        self.assertEqual([name for _, name, _ in bucket.requests if not name.startswith(f"holdfast/{prefix}/")], [])
        self.assertEqual(bucket.objects, foreign)
        self.assertIn("backup: FAILED", self.run_command(1, "--backup", "gs://missing", **bucket.variables))

    def test_nothing_runs_by_default(self):
        self.assertIn("at least one", self.run_command(2))
        self.assertIn("needs a URL", self.run_command(2, "--backup", str(self.home)))

"""Each secret of a large file has its own result, and the audit record of a single write."""

import json

from command_support import CommandCase

NAMES = [f"k{number:03}" for number in range(150)]
DOCUMENT = "".join(f"{name}=value of {name}\n" for name in NAMES)


class LargeImport(CommandCase):
    def run_import(self, code, flags="", **variables):
        done = self.attempt(f"holdfast import - --format dotenv -o json {flags}", DOCUMENT, **variables)
        self.assertEqual(done.returncode, code, done.stderr)
        secrets = json.loads(done.stdout)["secrets"]
        self.assertEqual([secret["path"] for secret in secrets], NAMES)
        return {
            secret["path"]: (secret["done"], secret.get("version", secret.get("exit")))
            for secret in secrets
            if secret.get("version") != 1
        }

    def test_every_secret_gets_its_value_its_version_and_its_record(self):
        self.put("k100", "old")
        self.assertEqual(self.run_import(0, "--overwrite"), {"k100": ("written", 2)})
        self.assertEqual(json.loads(self.sh("holdfast export --format json")), {name: f"value of {name}" for name in NAMES})
        records = self.records("-e $APP --operation secret.put --limit 500")
        self.assertEqual(sorted(record["subject"] for record in records), sorted([*NAMES, "k100"]))

    def test_a_refusal_affects_only_its_own_secret(self):
        self.put("k145", "old")
        token = self.token("$APP:*:create,update")
        self.sh('holdfast policy put $APP --allow "$APP:*:create,update" --deny $APP:k147:create,update')
        exceptions = self.run_import(9, "--skip-existing", HOLDFAST_TOKEN=token)
        self.assertEqual(exceptions, {"k145": ("skipped", None), "k147": ("failed", 4)})
        self.assertEqual(self.sh("holdfast get k145; holdfast get k146"), "oldvalue of k146")

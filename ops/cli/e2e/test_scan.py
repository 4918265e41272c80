"""`holdfast scan` as a quality gate: exit codes, the hook, the baseline and memory. It needs no cluster."""

import json
import os
import secrets
import subprocess
import tempfile
import unittest
from pathlib import Path

from harness import BIN


class Scan(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.token = "dop_v1_" + secrets.token_hex(32)
        self.sh("git init -q . && git config user.name test && git config user.email test@example.com")

    def sh(self, line, code=0):
        # The scan must work where the connection settings do not.
        variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "HOME": str(self.home),
            "HOLDFAST_CONFIG": "/missing",
            "T": self.token,
        }
        result = subprocess.run(["bash", "-c", line], cwd=self.home, env=variables, capture_output=True, text=True, check=False)
        output = result.stdout + result.stderr
        self.assertEqual(result.returncode, code, output)
        self.assertNotIn(self.token[7:20], output)
        return output

    def test_clean_found_and_incomplete_have_their_own_exit_codes(self):
        self.sh("holdfast scan")
        self.assertIn("git rev-list failed", self.sh("holdfast scan --range nothing..HEAD", 9))
        self.assertIn("it does not exist", self.sh("holdfast scan missing", 2))
        self.assertIn("-:1:1", self.sh("echo $T | holdfast scan -", 11))
        report = json.loads(self.sh("echo $T > a; holdfast scan -o json --sarif .git/out.sarif", 11))
        self.assertEqual([(one["path"], one["rule"]) for one in report["findings"]], [("a", "digitalocean-token")])
        self.assertIn("digitalocean-token", self.sh("cat .git/out.sarif"))
        self.sh("holdfast scan | true; exit ${PIPESTATUS[0]}", 11)

    def test_the_hook_refuses_a_new_secret_and_never_rewrites_the_baseline(self):
        self.sh("holdfast scan install-hook && mkdir sub && echo $T > sub/a && git add .")
        self.assertIn("sub/a:1:1", self.sh("git commit -qm secret", 1))
        baseline = self.sh("cd sub && holdfast scan -q --update-baseline && cat ../.holdfast-baseline")
        self.sh("git commit -qm accepted && holdfast scan --history")
        self.sh("echo x$RANDOM > sub/a && git commit -qam removed")
        self.assertEqual(self.sh("cat .holdfast-baseline"), baseline)
        self.assertIn("unused baseline entry", self.sh("holdfast scan"))
        self.sh("echo $T > b && git add b && echo clean > b && git commit -qm staged", 1)

    def test_a_rule_that_fails_its_own_case_stops_the_scan(self):
        (self.home / "r.toml").write_text("[acme]\nname = 'Acme'\npattern = 'acme_[a-z]{30}'\nfinds = ['acme_<digit:30>']\n")
        self.assertIn("rule acme: case 1 of `finds` is not found", self.sh("holdfast scan --rules r.toml", 2))

    def test_a_bomb_and_an_endless_line_get_a_result_under_a_memory_cap(self):
        self.sh("head -c 10M /dev/zero | gzip > part && for i in $(seq 999); do cat part; done | gzip > bomb.gz")
        self.assertIn("expands to more than 100 times", self.sh("ulimit -d 65536; holdfast scan bomb.gz", 9))
        line = "(head -c 70M /dev/zero | tr '\\0' .; echo $T) | (ulimit -d 65536; holdfast scan -)"
        self.assertIn(f"-:1:{(70 << 20) + 1}", self.sh(line, 11))

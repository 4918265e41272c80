"""The steps of the GitHub Action, started as the runner starts them."""

import re
import shutil

from harness import REPOSITORY
from pipeline_support import PipelineCase


class Action(PipelineCase):
    def setUp(self):
        self.require(shutil.which("node"), "Node.js is not installed")
        super().setUp()
        self.variables |= {"GITHUB_ACTIONS": "true", "GITHUB_ENV": "env", "GITHUB_STATE": "state", "RUNNER_TEMP": str(self.home)}
        self.write("env", "")
        self.put("a", "first-value")

    def step(self, name, inputs):
        given = " ".join(f"INPUT_{assignment}" for assignment in inputs.split())
        return self.job(f"env {given} node {REPOSITORY}/ops/ci/github/{name}.mjs")

    def main(self, only):
        done = self.step("main", f"PIPELINE=$APP PROGRAM=holdfast EXPORT=true HOLD=true KEEP-CASE=false ONLY={only}")
        self.variables["STATE_run"] = self.read("state").splitlines()[-1].removeprefix("run=")
        return done.returncode

    def test_several_uses_in_one_job_share_a_run_even_if_one_fails(self):
        self.put("b", "second-value")
        self.assertEqual([self.main(only) for only in ["A", "MISSING", "B"]], [0, 1, 0])
        self.assertEqual(re.findall(r"(\w+)<<\w+\n(.*)", self.read("env")), [("A", "first-value"), ("B", "second-value")])
        self.assertEqual([self.step("post", "JOB-STATUS=success").returncode for _ in range(2)], [0, 0])
        self.assertEqual([run["outcome"] for run in self.json("holdfast pipeline history list $APP")["runs"]], ["succeeded"])

    def test_the_post_step_revokes_the_run_without_knowing_the_outcome(self):
        self.define("--issuer github --repository-id 4711 --hold 10m")
        for inputs in ["", "JOB-STATUS=neutral"]:
            self.assertEqual(self.main("A"), 0)
            done = self.step("post", inputs)
            self.assertEqual((done.returncode, "::warning::" in done.stdout), (0, True), done.stderr)
            self.assertEqual(self.last_run()["outcome"], "cancelled")
            self.assertEqual(self.json("holdfast pipeline history list $APP --open")["runs"], [])

"""Every command and the Python SDK give a random project the variables that `project_model.py` computes.

HOLDFAST_TEST_SEED chooses one project. HOLDFAST_DRILLS=1 runs 100 instead of a few.
"""

import json
import os
import random
import subprocess
import sys
from collections import Counter, defaultdict

from harness import REPOSITORY, Case, shared_cluster
from project_model import ENVIRONMENTS, HOME, OTHER, random_project
from testkit import IS_DRILL

CHOSEN_SEED = os.environ.get("HOLDFAST_TEST_SEED")
SEEDS = [int(CHOSEN_SEED)] if CHOSEN_SEED else range(100 if IS_DRILL else 8)
# Each has its own token, so that the audit log tells their requests apart.
READERS = ("run", "export", "ls", "check", "diff", "template", "sdk", "variable")
LOAD_ENV = """import holdfast, json, os
loaded = holdfast.load_env()
assert all(os.environ[name] == value for name, value in loaded.items())
print(json.dumps(dict(loaded)))"""
READ_ONE = "import holdfast, json, sys; print(json.dumps(holdfast.variable(sys.argv[1]).reveal_bytes().decode()))"


class RandomProjects(Case):
    def start_cluster(self):
        return shared_cluster("random projects")

    def setUp(self):
        super().setUp()
        del self.variables["HOLDFAST_ENV"]
        self.variables["PYTHONPATH"] = str(REPOSITORY / "proto/python/src")
        self.sh("holdfast policy put reader --allow 'development:*:read,list' --allow 'staging:*:read,list'")
        self.sh(
            f"for name in {' '.join(READERS)}; do holdfast token create $name --policy reader --out $name.token || exit; done"
        )
        self.last_record = 0

    def test_all_readers_agree_and_read_only_what_they_use(self):
        for seed in SEEDS:
            with self.subTest(f"HOLDFAST_TEST_SEED={seed}"):
                self.create(random_project(seed))
                for environment in ENVIRONMENTS:
                    self.check_environment(environment, random.Random(seed))
                self.check_diff()

    def create(self, project):
        self.project, self.repository = project, self.home / project.root
        for environment, secrets in project.secrets.items():
            self.sh(f"holdfast import - --format json --literal --allow-empty --yes -e {environment}", json.dumps(secrets))
        self.repository.mkdir()
        for name, text in project.files().items():
            (self.repository / name).write_text(text)
        self.new_records()

    def check_environment(self, environment, rng):
        values = self.project.values(environment)
        some = rng.sample(sorted(values), min(len(values), 2))
        template = "{{ [" + ", ".join(f'variable("{name}")' for name in some) + "] | tojson }}"

        def read(reader, *command, stdin=""):
            return self.read_as(reader, "holdfast", command[0], "-e", environment, *command[1:], stdin=stdin)

        given = dict(line.split("=", 1) for line in read("run", "run", "--", "env", "-0").split("\0")[:-1])
        self.assertEqual(given.pop("HOLDFAST_ENV"), environment)
        # A program that is built for coverage sets a variable for its children.
        given = {name: value for name, value in given.items() if not name.startswith(("HOLDFAST_", "__LLVM_"))}
        self.assertEqual({name: value for name, value in given.items() if name not in self.variables}, values, "run")
        self.assertEqual(json.loads(read("export", "export", "--format", "json")), values, "export")
        self.assertEqual(json.loads(read("template", "template", "-", stdin=template)), [values[name] for name in some], template)
        self.assertEqual(
            json.loads(self.read_as("sdk", sys.executable, "-c", LOAD_ENV, HOLDFAST_ENV=environment)), values, "load_env"
        )
        found = json.loads(self.read_as("variable", sys.executable, "-c", READ_ONE, some[0], HOLDFAST_ENV=environment))
        self.assertEqual(found, values[some[0]], f"variable {some[0]}")
        self.check_listing(environment, json.loads(read("ls", "ls", "-o", "json")))
        # `check` also fails for a variable that only the override supplies.
        if environment != HOME or not self.project.override:
            read("check", "check")

        records = self.new_records()
        wanted = {"run": None, "export": None, "sdk": None, "variable": some[:1], "template": some, "ls": [], "check": []}
        for reader, names in wanted.items():
            self.check_reads(reader, environment, names, records[reader])
        # Each folder may need a call to list it and one to read it, and the references need one.
        calls = len({record["request_id"] for record in records["run"]})
        self.assertLessEqual(calls, 1 + 2 * len(self.project.folders), "the calls of run")

    def check_listing(self, environment, listing):
        rows = {row["name"]: [row["source"], *row["hides"]] for row in listing["variables"]}
        sources = {name: [source.get("path", source["kind"]) for source in row] for name, row in rows.items()}
        self.assertEqual(sources, self.project.listing(environment), "ls")
        for name, variable in self.project.variables(environment).items():
            self.assertTrue(variable.is_field or sources[name][0] == variable.source, f"the source of {name}")

    def check_reads(self, reader, environment, names, records):
        """The reader has read the secrets behind these variables (by default all) once, and others only to find a field."""
        variables = self.project.variables(environment)
        if names is None:
            names, possible_fields = variables, self.project.wanted_fields(environment)
        else:
            possible_fields = {*names, *(used for name in names for used in variables[name].names)}
            possible_fields -= self.project.lines(environment).keys()
        used = {path for name in names for path in variables[name].paths}
        tolerated = self.project.possible_owners(environment, possible_fields) - used
        reads = Counter(record["subject"] for record in records if record["operation"] == "secret.read")
        self.assertEqual(reads, Counter([*used, *(tolerated & reads.keys())]), f"the reads of {reader} in {environment}")

    def check_diff(self):
        left, right = (self.project.compared_values(environment) for environment in ENVIRONMENTS)
        expected = {name: "changed" for name in left.keys() & right.keys() if left[name] != right[name]}
        expected |= dict.fromkeys(left.keys() - right.keys(), "only_in_from") | dict.fromkeys(
            right.keys() - left.keys(), "only_in_to"
        )
        found = json.loads(self.read_as("diff", "holdfast", "diff", HOME, OTHER, "-o", "json"))
        self.assertEqual({row["name"]: row["status"] for row in found["differences"]}, expected, "diff")
        self.assertEqual(found["same"], len(left.keys() | right.keys()) - len(expected), "diff")

    def read_as(self, reader, *command, stdin="", **variables):
        variables = self.variables | variables | {"HOLDFAST_TOKEN_FILE": str(self.home / f"{reader}.token")}
        done = subprocess.run(command, cwd=self.repository, env=variables, input=stdin.encode(), capture_output=True, timeout=120)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stderr.decode()}\n{self.project.files()}")
        return done.stdout.decode()

    def new_records(self):
        """The audit records since the last call, by actor."""
        by_actor = defaultdict(list)
        for record in self.records(f"--from-seq {self.last_record + 1} --limit 1000"):
            by_actor[record["actor"]].append(record)
            self.last_record = max(self.last_record, record["seq"])
        return by_actor

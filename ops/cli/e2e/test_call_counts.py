"""Commands on many secrets need few calls, and record each read once. The records of one call share its request id."""

from collections import Counter

from command_support import CommandCase


class CallCounts(CommandCase):
    def setUp(self):
        super().setUp()
        self.caller = self.token("$APP:*:read,list,create,update")
        self.seen = set()

    def fill(self, folder, count):
        self.sh(f"holdfast import - --format dotenv --prefix {folder}", "".join(f"k{n}=v\n" for n in range(count)))

    def observe(self, line, stdin="", code=0):
        """The number of calls by their first operation, and the paths that were read."""
        done = self.attempt(f"holdfast {line}", stdin, HOLDFAST_TOKEN=self.caller)
        self.assertEqual(done.returncode, code, done.stderr)
        records = [record for record in self.records("--actor $APP --limit 700") if record["seq"] not in self.seen]
        self.seen.update(record["seq"] for record in records)
        records = [record for record in records if record["operation"].startswith(("secret.", "policy.", "environment."))]
        calls = Counter({record["request_id"]: record["operation"] for record in records}.values())
        return calls, sorted(record["subject"] for record in records if record["operation"] == "secret.read")

    def test_folders_are_read_and_compared_in_batches(self):
        self.fill("a", 260)
        self.fill("b", 20)
        for line in "run --prefix a/ -- true", "export --prefix a/":
            calls, read = self.observe(line)
            self.assertEqual((calls, len(read)), ({"secret.list": 1, "secret.read": 1}, 260), line)
        calls, read = self.observe("diff a/ b/")
        self.assertEqual((calls, len(read)), ({"secret.list": 2, "policy.test": 3, "secret.read": 2}, 40))

    def test_folders_are_listed_and_read_in_one_call(self):
        self.fill("a", 2)
        self.fill("b", 1)
        self.write("t", "{{ secrets('a') | length }}")
        for line in "run --prefix a/ -- true", "export --prefix a/", "template t":
            self.assertEqual(self.observe(line), ({"secret.list": 1}, ["a/k0", "a/k1"]), line)
        self.assertEqual(self.observe("run --prefix a --prefix b -- true"), ({"secret.list": 1}, ["a/k0", "a/k1", "b/k0"]))
        self.assertEqual(self.observe("export --prefix a --prefix b"), ({"secret.list": 2}, ["a/k1", "b/k0"]))
        self.write(".holdfast.toml", 'version = 3\nenvironment = "$APP"\nfolder = "b/"\nshared = ["a/"]\n')
        for line in "run -- true", "export":
            self.assertEqual(self.observe(line), ({"secret.list": 1}, ["a/k1", "b/k0"]), line)

    def test_run_reads_nothing_after_what_makes_it_fail(self):
        for path in "low/key", "clash/a-b", "clash/a_b", "field/db-user", "denied/key":
            self.put(path, "v", "--yes" if path == "clash/a_b" else "")
        self.put("field/db", {"user": "v"})
        self.sh('holdfast policy put $APP --allow "$APP:*:read,list" --deny "$APP:denied/*:read" --yes')
        self.write("references", "A=holdfast:///typo\n")
        for flags, code, read in (
            ("--prefix clash", 2, ["clash/a-b", "clash/a_b"]),
            ("--prefix field", 2, ["field/db", "field/db-user"]),
            ("--prefix denied", 4, ["denied/key"]),
            ("--env-file references", 3, ["typo"]),
        ):
            self.assertEqual(self.observe(f"run --prefix low {flags} -- true", code=code)[1], read, flags)

    def test_values_that_exceed_one_response_are_recorded_once(self):
        self.put("a/0", "v" * 1_000_000)
        self.sh("for n in {1..16}; do holdfast copy a/0 a/$n || exit; done")
        self.write("t", "{{ secrets('a') | length }}")
        self.sh("holdfast template t", HOLDFAST_TOKEN=self.caller)
        self.assertEqual(len(self.records("--actor $APP --operation secret.read --outcome done")), 17)

    def test_a_template_reads_together_what_it_certainly_uses(self):
        self.fill("a", 4)
        self.write("t", "{% set x = secret('$APP:a/k0') %}{% if not x %}{{ secret('a/k3') }}{% endif %}{{ secret('$APP:a/k1') }}")
        self.assertEqual(self.observe("template t"), ({"environment.list": 1, "secret.read": 1}, ["a/k0", "a/k1"]))
        self.write("t", "{{ secret('a/k0') or secret('a/k3') }}{{ secret('a/typo') }}")
        self.assertEqual(self.observe("template t", code=3)[1], ["a/k0", "a/typo"])

    def test_an_import_looks_up_only_its_own_names(self):
        self.put("a/db/api-key", "old")
        calls, _ = self.observe("import - --format dotenv --prefix a/", "NEW=1\n")
        self.assertEqual(calls, {"policy.test": 2, "secret.search": 2, "secret.put": 1})
        calls, read = self.observe("import - --format dotenv --prefix a/ --overwrite", "DB_API_KEY=new\n")
        self.assertEqual((calls["secret.list"], read, self.sh("holdfast get a/db/api-key")), (0, ["a/db/api-key"], "new"))

"""One corpus of leaks, masked by `run`, by `pipeline run`, and by a GitHub runner with the action's masks."""

import base64
import json
import re
import textwrap
import urllib.parse

from pipeline_support import PipelineCase

RUN, PIPELINE = "CI=true holdfast run --prefix $APP/", "holdfast pipeline run $APP"
HIDDEN = {
    "plain": "a rather long plain value & more/with+signs, so that its base64 fills more than one line",
    "member": 'member of "JSON" tëxt',
    "item": "item-in-a-list",
    "nested": "below-a-field",
    "inner": "json-inside-a-string",
    "repeated": "name-occurs-twice",
    "number": "90817263544536271809123",
}
SECRETS = {
    "plain": HIDDEN["plain"],
    "text": json.dumps({"a": HIDDEN["member"], "b": [HIDDEN["item"], int(HIDDEN["number"]), True, None]}),
    "fields": {"db": {"a": HIDDEN["nested"], "b": json.dumps({"c": HIDDEN["inner"]})}},
    "twice": f'{{"a": 1, "a": "{HIDDEN["repeated"]}"}}',
}
ORDINARY = 'true null { } "a": [ exit 1'


def forms(value):
    data = value.encode()
    encoded = [data.hex(), data.hex().upper(), base64.b64encode(data).decode(), base64.urlsafe_b64encode(data).decode()]
    return [value, json.dumps(value)[1:-1], urllib.parse.quote(value), urllib.parse.quote_plus(value), *encoded]


def wrapped(value):
    """The lines of its base64 after prefixes that put a line break at every position."""
    texts = [base64.b64encode(f"{'#' * length}{value}###".encode()).decode() for length in range(57)]
    return [line for text in texts for width in [60, 64, 76] for line in [*textwrap.wrap(text, width), "."]]


class Masking(PipelineCase):
    def logs(self, lines):
        """What each of the three leaves of these lines."""
        log = "\n".join(lines)
        self.write("leak", log)
        for command in [RUN, PIPELINE]:
            yield command, self.output(f"{command} -- cat leak").splitlines()
        for mask in self.exported()[0]:
            log = log.replace(mask, "***")
        yield "action", log.splitlines()

    def test_values_and_members_of_json_are_hidden_in_every_form(self):
        for path, value in SECRETS.items():
            self.put(path, value)
        whole = [f"<{form}>" for value in HIDDEN.values() for form in forms(value)]
        values = [value.encode() for value in HIDDEN.values()]
        six_bytes = {base64.b64encode(value[at : at + 6]).decode() for value in values for at in range(len(value) - 5)}
        readable = re.compile("|".join(map(re.escape, six_bytes)))
        for name, lines in self.logs([ORDINARY, *whole, *(line for value in HIDDEN.values() for line in wrapped(value))]):
            with self.subTest(name):
                self.assertEqual(lines[: len(whole) + 1], [ORDINARY] + ["<***>"] * len(whole))
                self.assertEqual([line for line in lines if readable.search(line)], [])

    def test_an_unmasked_variable_stays_readable_with_its_members(self):
        self.put("db", {"options": {"region": "north"}, "login": {"user": "shop", "word": "hidden"}, "user": "shop"})
        self.assertEqual(self.output(f"{PIPELINE} --unmasked DB_OPTIONS,DB_USER -- echo north shop hidden"), "north shop ***\n")

    def test_no_value_gets_out_and_the_command_fails_if_that_changed_data(self):
        self.put("db", {"port": 5432})
        for command in [RUN, PIPELINE]:
            for line, content, code in [
                ("@ -- echo 154329 > file", "1***9\n", 1),
                ("@ --quiet -- echo 154329 | cat > file", "1***9\n", 1),
                ("@ -- echo 154329 | gzip | zcat > file", "1***9\n", 1),
                ('value=$(@ -- echo 154329); code=$?; echo "$value" > file; exit $code', "1***9\n", 1),
                ("@ --mask -- echo 154329 > file", "1***9\n", 0),
                ("@ --no-mask -- echo 154329 | cat > file", "154329\n", 0),
                ("@ -- echo 1 | cat > file", "1\n", 0),
                ("@ -- sh -c 'echo 1; echo 154329 >&2' > file", "1\n", 0),
            ]:
                with self.subTest(f"{command} {line}"):
                    done = self.job(f"set -o pipefail; {line.replace('@', command)}")
                    self.assertEqual((self.read("file"), done.returncode), (content, code), done.stderr)
                    self.assertNotIn("154329", done.stderr)

    def test_the_log_of_a_job_is_masked_and_the_job_passes(self):
        self.put("db", {"port": 5432})
        echo = f"{RUN} -- echo 154329"
        for line in [echo, f"{echo} 2> /dev/null; exit $?", f"{echo} 2>&1 | cat", f"({echo} 2> said; exit $?) 2>&1 | cat"]:
            done = self.job(f"set -o pipefail; {line}")
            self.assertEqual((done.returncode, "1***9" in done.stdout), (0, True), line)

    def test_the_command_fails_if_its_masked_output_is_lost(self):
        self.put("db", {"port": 5432})
        self.fails(1, "cannot write the program's standard output", f"{RUN} -- echo row > /dev/full")
        self.fails(1, "left a process running", f"{RUN} -- sh -c 'sleep 3 2> /dev/null &' > file")

    def test_a_compressor_gets_what_a_background_process_writes_later(self):
        self.put("db", {"port": 5432})
        done = self.job(f"{RUN} -- sh -c '(sleep 2; echo late) 2> /dev/null & echo early' | gzip | zcat")
        self.assertEqual(done.stdout, "early\nlate\n")

    def test_a_file_that_gets_both_streams_is_a_log(self):
        self.put("key", "s3cr3t-value")
        for command in [RUN, PIPELINE]:
            self.output(f"{command} -- printenv KEY > file 2>&1")
            self.assertIn("***\nwarning: masking replaced", self.read("file"))

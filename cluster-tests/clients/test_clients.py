"""Real clients under `holdfast run --proxy`, against a local imitation of each vendor's API.

The programs contain no key, address or proxy setting, except where a test shows that the client needs one. The variable that
names the local vendor replaces the client's default address. ops/cli/e2e/test_proxy.py has curl, git and urllib.
"""

import json
import shlex
import sys

from testkit import TOOLS
from testkit.upstream import HOST, event_reply, json_reply, pages
from upstream_support import UpstreamCase

PYTHON = sys.executable
RUNTIMES = TOOLS / "client-runtimes/bin"
# Each program creates the file `seen` at its first event. The vendor sends the others only then.
EXPECTED = ["Hello", "world", "item-1", "item-2"]
# A client that ignores HTTPS_PROXY must not ask a name server.
NO_DNS = """import dns from "node:dns";
dns.lookup = (host, ...rest) => rest.at(-1)(new Error(`bypassed the proxy for ${host}`));
"""

OPENAI_PYTHON = """import openai, pathlib
client = openai.OpenAI()
for chunk in client.chat.completions.create(model="m", messages=[], stream=True):
    print(chunk.choices[0].delta.content)
    pathlib.Path("seen").touch()
for file in client.files.list(limit=1):
    print(file.id)"""
OPENAI_NODE = """import OpenAI from "openai"; import fs from "node:fs";
const client = new OpenAI();
for await (const chunk of await client.chat.completions.create({ model: "m", messages: [], stream: true })) {
  console.log(chunk.choices[0].delta.content);
  fs.writeFileSync("seen", "");
}
for await (const file of client.files.list({ limit: 1 })) console.log(file.id);"""
ANTHROPIC_PYTHON = """import anthropic, pathlib
client = anthropic.Anthropic()
with client.messages.stream(model="m", max_tokens=9, messages=[]) as stream:
    for text in stream.text_stream:
        print(text)
        pathlib.Path("seen").touch()
for model in client.models.list(limit=1):
    print(model.id)"""
ANTHROPIC_NODE = """import Anthropic from "@anthropic-ai/sdk"; import fs from "node:fs";
const client = new Anthropic();
await client.messages.stream({ model: "m", max_tokens: 9, messages: [] }).on("text", (text) => {
  console.log(text);
  fs.writeFileSync("seen", "");
}).finalMessage();
for await (const model of client.models.list({ limit: 1 })) console.log(model.id);"""
PYGITHUB = """import github, os
client = github.Github(auth=github.Auth.Token(os.environ["GITHUB_TOKEN"]), base_url=os.environ["URL"])
for repository in client.get_user().get_repos():
    print(repository.name)"""
OCTOKIT = """import { Octokit } from "@octokit/rest";
const client = new Octokit({ auth: process.env.GITHUB_TOKEN, baseUrl: process.env.%s });
for (const repository of await client.paginate("GET /user/repos")) console.log(repository.name);"""
STRIPE_PYTHON = """import os, stripe
stripe.api_key, stripe.api_base, stripe.max_network_retries = os.environ["STRIPE_API_KEY"], os.environ["URL"], 0
%s
for customer in stripe.Customer.list(limit=1).auto_paging_iter():
    print(customer.id)"""
STRIPE_NODE = """import Stripe from "stripe";
const client = new Stripe(process.env.STRIPE_API_KEY, { host: new URL(process.env.URL).host, maxNetworkRetries: 0, %s });
for await (const customer of client.customers.list({ limit: 1 })) console.log(customer.id);"""


def cursor_page(cursor):
    """A list of two pages. The query parameter `cursor` asks for the second."""

    def answer(request):
        name = "item-2" if cursor in request.query else "item-1"
        page = {"object": "list", "url": request.path, "data": [{"id": name}], "first_id": name, "last_id": name}
        return json_reply(page | {"has_more": name == "item-1"})

    return answer


class ClientCase(UpstreamCase):
    def setUp(self):
        super().setUp()
        (self.home / "node_modules").symlink_to(TOOLS / "client-sdks/node_modules")

    def runtime(self, name):
        if not (RUNTIMES / name).exists():
            print("NOT CHECKED: the credential proxy with Node.js 20 and Python 3.13; they need micromamba")
            self.skipTest("micromamba is missing")
        return RUNTIMES / name

    def python(self, source, program=PYTHON):
        return f"{program} -c {shlex.quote(source)}"

    def node(self, source, program="node"):
        self.write("program.mjs", NO_DNS + source)
        return f"{program} program.mjs"

    def assert_prints(self, expected, line, header="authorization", prefix="Bearer ", **variables):
        """Also asserts that each request had the key, has a record, and that the program tried no other host."""
        self.assertEqual(self.output(line, **variables).split(), expected)
        self.assertEqual({tuple(request.headers.get_all(header)) for request in self.vendor.requests}, {(prefix + self.key,)})
        self.assertEqual(len(self.uses()), len(self.vendor.requests))
        self.assertEqual(self.vendor.dead_end.requests, [])

    def assert_shows_the_rule(self, rule, line, **variables):
        """The client's own error has it, and not only the line that `run` prints."""
        self.assertIn(f"--allow '{rule}'", self.output(f"! {line} 2>&1", **variables).replace("\\'", "'"))
        self.assertEqual(self.arrived(), [])


class OpenAi(ClientCase):
    FLAGS = "--allow 'POST /v1/chat/completions' --allow 'GET /v1/files' --variable OPENAI_API_KEY"

    def setUp(self):
        super().setUp()
        first, second = (f"data: {json.dumps({'choices': [{'index': 0, 'delta': {'content': text}}]})}" for text in EXPECTED[:2])
        self.vendor.routes["/v1/chat/completions"] = lambda _: event_reply(
            self.stream_after("seen", [first], [second, "data: [DONE]"])
        )
        self.vendor.routes["/v1/files"] = cursor_page("after")
        self.variables["OPENAI_BASE_URL"] = f"{self.vendor.url}/v1"

    def test_python(self):
        self.put_proxy(self.FLAGS)
        self.assert_prints(EXPECTED, self.python(OPENAI_PYTHON))

    def test_node(self):
        self.put_proxy(self.FLAGS)
        self.assert_prints(EXPECTED, self.node(OPENAI_NODE))

    def test_python_by_the_base_url(self):
        self.put_proxy(f"{self.FLAGS} --url-variable OPENAI_BASE_URL=/v1")
        self.assert_prints(EXPECTED, self.python(OPENAI_PYTHON))

    def test_node_20_by_the_base_url(self):
        self.put_proxy(f"{self.FLAGS} --url-variable OPENAI_BASE_URL=/v1")
        self.assert_prints(EXPECTED, self.node(OPENAI_NODE, self.runtime("node")))

    def test_both_sdks_show_the_rule_that_is_missing(self):
        self.put_proxy("--allow 'GET /v1/files' --variable OPENAI_API_KEY --url-variable OPENAI_BASE_URL=/v1")
        for line in (self.python(OPENAI_PYTHON), self.node(OPENAI_NODE)):
            self.assert_shows_the_rule("POST /v1/chat/completions", line)


class Anthropic(ClientCase):
    FLAGS = "--allow 'POST /v1/messages' --allow 'GET /v1/models' --header x-api-key --variable ANTHROPIC_API_KEY"

    def setUp(self):
        super().setUp()

        def event(kind, **fields):
            return f"event: {kind}\ndata: {json.dumps({'type': kind, **fields})}"

        hello, world = (event("content_block_delta", index=0, delta={"type": "text_delta", "text": t}) for t in EXPECTED[:2])
        message = {"id": "m", "type": "message", "role": "assistant", "content": [], "usage": {"input_tokens": 1}}
        start = event("content_block_start", index=0, content_block={"type": "text", "text": ""})
        first = [event("message_start", message=message), start, hello]
        rest = [world, event("content_block_stop", index=0), event("message_stop")]
        self.vendor.routes["/v1/messages"] = lambda _: event_reply(self.stream_after("seen", first, rest))
        self.vendor.routes["/v1/models"] = cursor_page("after_id")
        self.variables["ANTHROPIC_BASE_URL"] = self.vendor.url

    def test_python(self):
        self.put_proxy(self.FLAGS)
        self.assert_prints(EXPECTED, self.python(ANTHROPIC_PYTHON), "x-api-key", "")

    def test_node(self):
        self.put_proxy(self.FLAGS)
        self.assert_prints(EXPECTED, self.node(ANTHROPIC_NODE), "x-api-key", "")

    def test_python_by_the_base_url(self):
        self.put_proxy(f"{self.FLAGS} --url-variable ANTHROPIC_BASE_URL")
        self.assert_prints(EXPECTED, self.python(ANTHROPIC_PYTHON), "x-api-key", "")

    def test_node_20_by_the_base_url(self):
        self.put_proxy(f"{self.FLAGS} --url-variable ANTHROPIC_BASE_URL")
        self.assert_prints(EXPECTED, self.node(ANTHROPIC_NODE, self.runtime("node")), "x-api-key", "")

    def test_both_sdks_show_the_rule_that_is_missing(self):
        self.put_proxy("--allow 'GET /v1/models' --variable ANTHROPIC_API_KEY --url-variable ANTHROPIC_BASE_URL")
        for line in (self.python(ANTHROPIC_PYTHON), self.node(ANTHROPIC_NODE)):
            self.assert_shows_the_rule("POST /v1/messages", line)


class GitHub(ClientCase):
    def setUp(self):
        super().setUp()
        self.vendor.routes |= {"/user/repos": pages, "/api/v3/user/repos": pages}
        self.variables |= {"GH_HOST": HOST, "GH_NO_UPDATE_NOTIFIER": "1", "PATH": f"{TOOLS}/gh/bin:{self.variables['PATH']}"}
        # For any host but github.com, gh reads this variable instead of GH_TOKEN.
        self.put_proxy("--allow 'GET /*' --allow 'POST /api/graphql' --variable GH_ENTERPRISE_TOKEN --variable GITHUB_TOKEN")

    def test_gh(self):
        self.vendor.routes["/api/v3/log"] = lambda _: event_reply(self.stream_after("seen", ["Hello"], ["world"]))
        self.vendor.routes["/api/graphql"] = lambda _: json_reply({"data": {"viewer": {"login": "ana"}}})
        script = """gh api log | while read -r line; do echo "$line"; touch seen; done
            gh api --paginate user/repos --jq '.[].name'
            gh api graphql -f query='{viewer{login}}' --jq .data.viewer.login"""
        self.assert_prints([*EXPECTED, "ana"], script)

    def test_gh_shows_the_rule_that_is_missing(self):
        self.assert_shows_the_rule("DELETE /api/v3/repos/a/b", "gh api --silent -X DELETE repos/a/b")

    def test_pygithub(self):
        self.assert_prints(EXPECTED[2:], self.python(PYGITHUB))

    def test_octokit(self):
        self.assert_prints(EXPECTED[2:], self.node(OCTOKIT % "URL"))

    def test_octokit_on_node_20_needs_the_base_url_in_its_code(self):
        self.assert_prints(EXPECTED[2:], self.node(OCTOKIT % "HOLDFAST_PROXY_URL_API", self.runtime("node")))


class Stripe(ClientCase):
    def setUp(self):
        super().setUp()
        self.vendor.routes["/v1/customers"] = cursor_page("starting_after")
        self.put_proxy("--allow 'GET /v1/customers' --variable STRIPE_API_KEY")

    def test_python_needs_the_ca_file_in_its_code(self):
        self.assertIn("CERTIFICATE_VERIFY_FAILED", self.run_program(self.python(STRIPE_PYTHON % "")).stderr)
        self.assert_prints(EXPECTED[2:], self.python(STRIPE_PYTHON % 'stripe.ca_bundle_path = os.environ["SSL_CERT_FILE"]'))

    def test_node_needs_the_fetch_client_in_its_code(self):
        self.assertIn("bypassed the proxy", self.run_program(self.node(STRIPE_NODE % "")).stderr)
        self.assert_prints(EXPECTED[2:], self.node(STRIPE_NODE % "httpClient: Stripe.createFetchHttpClient()"))


class StrictVerification(ClientCase):
    def test_python_3_13_accepts_the_certificate(self):
        self.put_proxy()
        source = """import os, ssl, urllib.request
assert ssl.create_default_context().verify_flags & ssl.VERIFY_X509_STRICT
print(urllib.request.urlopen(os.environ["URL"]).status)"""
        self.assert_prints(["200"], self.python(source, self.runtime("python3.13")))

"""An ordinary week pages nobody, and misuse afterwards does. All detection settings are the defaults.

It has its own node, which must be a debug build so that its clock can be set.
`proto/python/tests/test_detection.py` triggers every rule.
"""

import contextlib
import http.client
import json
import ssl
import subprocess

import pytest
from testkit import Cluster, until

DAY_MS = 86_400_000
DENIED, NOT_FOUND = 4, 3
PATHS = [f"shop/KEY_{number}" for number in range(45)]
PASSWORD = "a long enough password"


class Node(Cluster):
    day = 0

    def command(self, node):
        return ["env", f"HOLDFAST_CLOCK_OFFSET_MS={self.day * DAY_MS}", *super().command(node)]

    def next_day(self):
        self.stop()
        self.day += 1
        self.start()

    @contextlib.contextmanager
    def client(self, source, token=""):
        """A connection from the loopback address `source`."""
        context = ssl.create_default_context(cafile=self.ca_file)
        link = http.client.HTTPSConnection(self.address(1), context=context, source_address=(source, 0))

        def call(path, body=None, status=200):
            headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
            link.request("POST" if body else "GET", f"/api/v1/{path}", body and json.dumps(body), headers)
            answer = link.getresponse()
            text = answer.read()
            assert answer.status == status, text
            return json.loads(text)

        with contextlib.closing(link):
            yield call

    def log_in(self):
        with self.client("127.0.0.1") as call:
            return call("login/password", {"user": "ana", "password": PASSWORD})["token"]

    def sh(self, token, script, code=0):
        variables = self.variables | {"HOLDFAST_TOKEN": token}
        done = subprocess.run(["bash", "-ec", script], env=variables, cwd=self.home, capture_output=True, text=True)
        assert done.returncode == code, done.stderr

    def token(self, name):
        return (self.home / f"{name}.token").read_text().strip()

    def alerts(self, *severities):
        alerts = json.loads(self.run("alert", "list", "-o", "json"))["alerts"]
        return {f"{alert['kind']} {alert['subject']}" for alert in alerts if alert["severity"] in severities}


@pytest.fixture
def node(tmp_path):
    (tmp_path / "shop.env").write_text("".join(f"{path.removeprefix('shop/')}=value-of-{path}\n" for path in PATHS))
    with Node(1, home=tmp_path) as node:
        node.settled()
        node.sh(
            node.root_token,
            f"""holdfast policy put developers --allow 'development:shop/*:read,list,create,update'
            holdfast policy put shop --allow 'production:shop/*:read,list'
            echo '{PASSWORD}' | holdfast user create ana --policy developers --password-file -
            for name in web worker ci; do holdfast token create $name --policy shop --ttl 90d --out $name.token; done
            holdfast rule put long --min-length 8
            holdfast import shop.env --prefix shop/ -e production""",
        )
        yield node


def develop(node):
    ana = node.log_in()
    node.sh(ana, f"holdfast import shop.env --prefix shop/day-{node.day}/ -e development")
    node.sh(ana, "holdfast get development:shop/KYE_1", NOT_FOUND)
    node.sh(ana, "! printf short | holdfast put development:shop/weak")
    mistakes = [
        ["ls -e production", "get production:shop/KEY_1", "run -e production --prefix shop/ -- true"],
        ["import shop.env --prefix shop/ -e production"],
        ["import shop.env --prefix shpo/ -e development", "get development:shpo/KEY_1"],
    ]
    for mistake in mistakes[node.day % len(mistakes)]:
        node.sh(ana, f"holdfast {mistake}", DENIED)


def read(node, name, source, paths):
    with node.client(source, node.token(name)) as call:
        for path in paths:
            call(f"environments/production/secrets/{path}")


def test_an_ordinary_week_warns_only_of_blocked_attempts_and_misuse_raises_more(node):
    for day in range(7):
        if day < 5:
            develop(node)
        for job in range(5):
            read(node, "ci", f"127.{10 + day * 5 + job}.0.1", PATHS[:3])
        if day == 2:
            for pod in range(30):
                read(node, "web", f"127.1.0.{pod + 1}", PATHS)
        if day == 3:
            node.sh(node.token("worker"), "for pod in {1..30}; do holdfast run -e production --prefix shop/ -- true; done")
        node.next_day()
    assert json.loads(node.run("detect", "replay", "--since", "30d", "-o", "json"))["findings"] == []
    assert node.alerts("critical") == set()
    assert node.alerts("warning") == {"violation ana in production", "governance ana: rule long"}
    assert "new-address ci" in node.alerts("note")

    node.sh(node.token("web"), "holdfast get development:shop/KEY_1", DENIED)
    with node.client("127.0.0.1", node.log_in()) as call:
        for path in PATHS[:10]:
            call(f"environments/production/secrets/{path}", status=403)
    assert node.alerts("critical") == {"violation web in development", "violation ana in production"}
    read(node, "ci", "127.10.0.1", PATHS[:3] * 101)
    until("the loop is reported", lambda: "anomaly volume: ci" in node.alerts("warning"))

"""Two independent SCIM testers, and the requests that Okta and Entra ID document, against one node."""

import json
import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote

import pytest
from testkit import Cluster
from testkit.scim import PATCH, USER, ScimClient

ENTERPRISE = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"


@pytest.fixture(scope="module")
def cluster():
    with Cluster(1) as cluster:
        yield cluster


@pytest.fixture
def enabled(cluster):
    return json.loads(cluster.run("scim", "enable", "jwt", "-o", "json"))


@pytest.fixture
def provider(cluster, enabled):
    return ScimClient(enabled, cluster.kit / "ca.pem")


def run(cluster, program, *arguments, **variables):
    variables = os.environ | {"SSL_CERT_FILE": str(cluster.kit / "ca.pem"), "NO_PROXY": "*"} | variables
    done = subprocess.run(
        [Path(sys.executable).with_name(program), *arguments], env=variables, input="", capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_scim2_test_passes(cluster, enabled):
    output = run(cluster, "scim2", "--url", enabled["url"], "test", SCIM_CLI_HEADERS=f"Authorization: Bearer {enabled['token']}")
    results = [line.split()[0] for line in output.splitlines() if line.split(" ")[0].isupper()]
    assert len(results) > 40 and set(results) == {"SUCCESS"}, output


def test_scim_sanity_passes(cluster, enabled):
    # It accepts the token only as an argument. The next test replaces the token.
    flags = ["--token", enabled["token"], "--ca-bundle", cluster.kit / "ca.pem", "--i-accept-side-effects", "--json-output"]
    summary = json.loads(run(cluster, "scim-sanity", "probe", enabled["url"], *flags))["summary"]
    assert summary["passed"] >= 17 and summary["failed"] == summary["errors"] == summary["warnings"] == 0, summary


def test_okta_finds_creates_replaces_and_deactivates_a_user(cluster, provider):
    search = "/Users?filter=userName%20eq%20%22Okta%40example.org%22&startIndex=1&count=100"
    assert provider.call("GET", search)[1]["Resources"] == []
    sent = {"userName": "okta@example.org", "externalId": "00u1", "locale": "en-US", "groups": [], "password": "hunter2hunter2"}
    path = provider.create(**sent, active=True)
    assert provider.call("POST", "/Users", {"schemas": [USER], **sent})[1]["scimType"] == "uniqueness"
    (user,) = provider.call("GET", search)[1]["Resources"]
    assert provider.call("PUT", path, user | {"name": {"givenName": "O", "middleName": "K"}})[1]["name"] == {"givenName": "O"}
    assert provider.patch(path, {"op": "replace", "value": {"active": False}})[1]["active"] is False
    assert "hunter2" not in json.dumps(user) + cluster.run("audit", "query", "-o", "json") + cluster.log(1).read_text()


def test_entra_changes_deactivates_and_deletes_a_user(provider):
    path = provider.create(userName="entra@example.org", externalId="entra", roles=[], **{ENTERPRISE: {"department": "IT"}})
    _, user = provider.patch(
        f"{path}?aadOptscim062020",
        {"op": "Add", "path": 'emails[type eq "work"].value', "value": "e@example.org"},
        {"op": "Replace", "path": f"{ENTERPRISE}:manager", "value": "7"},
        {"op": "replace", "value": {"name.familyName": "E", "title": "CEO"}},
        {"op": "Replace", "path": "active", "value": "False"},
    )
    assert (user["emails"], user["name"]) == ([{"type": "work", "value": "e@example.org"}], {"familyName": "E"})
    assert user["active"] is False
    assert [provider.call(method, path)[0] for method in ("DELETE", "GET", "DELETE")] == [204, 404, 404]


def test_bad_input_gets_a_scim_error_and_changes_nothing(provider):
    path = provider.create(userName="kept@example.org")
    before = provider.call("GET", "/Users")
    rename = {"op": "replace", "path": "userName", "value": "other"}

    def patch(**second):
        return {"schemas": [PATCH], "Operations": [rename, {"op": "add", **second}]}

    for status, method, target, body in [
        (400, "PATCH", path, patch(path="nonsense", value=1)),
        (400, "PATCH", path, patch(path="displayName", value="x" * 513)),
        (400, "PUT", path, b'{"schemas": ["%s"], "userName": "a", "USERNAME": "b"}' % USER.encode()),
        (400, "PUT", path, b"[" * 10_000),
        (400, "PUT", path, b"\xff\xfe"),
        (400, "GET", "/Users?filter=active%20eq%20true", None),
        (404, "DELETE", "/Users/%ff", None),
        (501, "POST", "/Groups", {"displayName": "administrators"}),
        (405, "DELETE", "/Users", None),
        (413, "PATCH", path, patch(path="title", value="x" * 70_000)),
    ]:
        answer = provider.call(method, target, body)
        assert (answer[0], answer[1]["status"]) == (status, str(status)), (method, target, answer)
    assert provider.call("GET", "/Users") == before


def test_a_deactivation_is_applied_whatever_else_the_request_contains(provider):
    for index, (path, value) in enumerate([("nonsense", 1), ("displayName", "x" * 513), ("title", "x" * 70_000)]):
        user = provider.create(userName=f"leaver{index}@example.org")
        deactivate = {"op": "replace", "path": "active", "value": False}
        status, stored = provider.patch(user, {"op": "add", "path": path, "value": value}, deactivate)
        assert (status, stored["active"], stored.get("displayName")) == (200, False, None), path


def test_the_probes_of_providers_get_lists(provider):
    user_id = provider.create(userName="probe", emails=[{"type": "work", "value": "probe@example.org"}]).removeprefix("/Users/")
    for path, text, count in [
        ("/Groups", 'displayName eq "staff"', 0),
        ("/Users", 'emails[type eq "work"].value eq "Probe@example.org"', 1),
        ("/Users", f"id eq {user_id}", 1),
        ("/Users", f'id eq "{user_id}" and manager eq "7"', 0),
    ]:
        status, found = provider.call("GET", f"{path}?filter={quote(text)}")
        assert (status, found["totalResults"]) == (200, count), text


def test_posture_is_quiet_until_the_token_is_revoked(cluster, enabled, provider):
    def findings():
        return [
            found
            for found in json.loads(cluster.run("posture", "--fail-on", "never", "-o", "json"))["findings"]
            if "scim" in str(found)
        ]

    assert findings() == []
    cluster.run("token", "revoke", enabled["accessor"])
    assert [found["kind"] for found in findings()] == ["token-expiring"]
    assert provider.call("GET", "/Users")[0] == 401
    assert "expired or revoked" in cluster.run("scim", "status", "-o", "table")
    cluster.run("scim", "disable", "jwt")
    assert findings() == []

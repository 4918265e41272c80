"""Two administrators who are also developers run a company for a year, with the starter policies and without root."""

import csv
import json
import secrets

import pytest
from conftest import require
from testkit import Company, Person
from testkit.company import set_up
from testkit.company.api import Api

DENIED, NOT_AUTHENTICATED, CONFLICT = 4, 5, 6
BOTH = ["admins", "engineering"]
PEOPLE = [*(Person(name, "oidc", BOTH) for name in ("ines", "omar", "nia")), Person("dina", "oidc", ["engineering"])]


@pytest.fixture
def firm(tmp_path):
    """The installer's administrator connects the provider, and hands over to ines and omar."""
    require(Company.missing())
    with Company(people=PEOPLE, groups={}, sso=False, home=tmp_path, prepare=lambda it: it.cluster.run("policy", "init")) as firm:
        firm.login("ada")
        set_up.configure_sso(firm, api(firm, "ada"))
        firm.sh(
            "ada",
            """holdfast group put admins --policy administrator --alias admins --mount oidc
            holdfast group put engineering --policy developer --alias engineering --mount oidc""",
        )
        firm.login("ines", "omar", "dina")
        firm.sh(
            "ines",
            """holdfast user disable ada --yes
            holdfast put production:payments/key --generate 32
            holdfast change require production:payments/ --yes
            holdfast policy put outage --allow 'production:payments/*:read'""",
        )
        name_approvers(firm, "ines", "omar")
        yield firm


def api(firm, who):
    token = firm.sh(who, f"{firm.login_command(who)} --out api.token > /dev/null; cat api.token; rm api.token")
    return Api(firm.url, firm.ca_file, token.strip())


def configure_provider(firm, caller, **more):
    client = {"oidc_client_id": firm.provider.client_id, "oidc_client_secret": firm.provider.client_secret}
    config = {"oidc_discovery_url": firm.provider.url, "default_role": "people", **client, **more}
    return caller.call("POST", "/v1/auth/oidc/config", config)


def name_approvers(firm, one, other):
    people = f"--requester dina@example.org --approver {one}@example.org,{other}@example.org"
    firm.sh(one, f"holdfast break-glass profile put outage --policy outage {people} --yes")


def approved(firm, requester, command, approver):
    change = firm.json(requester, f"holdfast {command} --propose --yes")["id"]
    firm.sh(approver, f"holdfast change approve {change} --yes")
    firm.sh(requester, f"holdfast change apply {change} --yes")


def assert_approvals_work(firm, one="ines", other="omar"):
    approved(firm, one, "put production:payments/key --generate 32", other)
    grant = firm.json(other, "holdfast policy grant outage --duration 1h --propose")["id"]
    firm.sh(other, f"holdfast change approve {grant} --yes", DENIED)
    drill = firm.json("dina", "holdfast break-glass drill outage")["id"]
    firm.sh(one, f"holdfast change approve {grant} --yes; holdfast break-glass approve {drill}")
    firm.sh(other, f"holdfast change cancel {grant} --yes; holdfast break-glass approve {drill}")
    firm.sh("dina", f"holdfast break-glass activate {drill}")


def review_verdict(firm, folder):
    """Answers "Was a recorded access review finished?" as the auditor, with a report that verifies offline."""
    firm.sh("ines", f"holdfast audit report --framework soc2 --out {folder} --token-file auditor.token")
    firm.sh("ines", "holdfast audit keys --token-file auditor.token > keys")
    given = f"--keys keys --report {folder}"
    firm.sh("ines", f"holdfast audit verify {given}; python3 {folder}/verify-audit.py {given}")
    return json.loads((firm.home / folder / "report.json").read_text())["questions"]["finished_reviews"]["verdict"]


def review_access(firm):
    """Ines and nia keep each other, and remove dina and a machine."""
    review, as_auditor = "holdfast policy review", "--token-file auditor.token"
    firm.sh("ines", "holdfast token create audrey --policy auditor --out auditor.token")
    firm.sh("ines", f"{review} --start {as_auditor}", DENIED)
    firm.sh("ines", f"{review} --start; holdfast machine create billing --policy application-staging")
    firm.sh("ines", f"{review} --keep ines@example.org", DENIED)
    kept = firm.json("ines", f"{review} --keep group:admins")
    assert [one["display_name"] for one in kept["entries"]] == ["nia@example.org (oidc)"]
    [herself] = kept["left_pending"]
    assert herself["display_name"] == "ines@example.org (oidc)" and "their own access" in herself["note"]
    firm.sh("ines", f"{review} --keep nia@example.org --remove dina@example.org,machine/billing --reason '=left' --yes")
    firm.sh("dina", "holdfast token get", NOT_AUTHENTICATED)
    pending = firm.json("nia", f"{review} --show --pending")["entries"]
    assert [(one["kind"], one["display_name"] or one["name"], one["policies"]) for one in pending] == [
        ("token", "audrey", ["auditor"]),
        ("person", "ines@example.org (oidc)", ["administrator", "default", "developer"]),
    ]
    assert pending[1]["last_used"]
    firm.sh("ines", f"{review} --finish", CONFLICT)
    # Listing unused permissions is not a review either.
    api(firm, "ines").call("GET", "/api/v1/posture/access-review")
    assert review_verdict(firm, "unreviewed") == "exception"

    firm.sh("nia", f"{review} --keep ines@example.org,audrey; {review} --finish")
    assert review_verdict(firm, "reviewed") == "pass"
    firm.sh("ines", f"{review} --show --out review.csv {as_auditor}; {review} --show 1 --out review.json {as_auditor}")
    with (firm.home / "review.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = {row["display_name"] or row["name"]: row for row in csv.DictReader(file)}
    removed = {name: (row["reviewer_display_name"], row["reason"]) for name, row in rows.items() if row["state"] == "removed"}
    assert removed == dict.fromkeys(["dina@example.org (oidc)", "machine/billing"], ("ines@example.org (oidc)", "'=left"))
    exported = json.loads((firm.home / "review.json").read_text())
    assert (exported["kept"], exported["removed"], len(exported["entries"]), len(rows)) == (3, 2, 5, 5)


def test_two_administrators_go_through_a_year(firm):
    # The provider knows one client secret, so the second renewal returns to it.
    omar = api(firm, "omar")
    configure_provider(firm, omar, oidc_client_secret=secrets.token_urlsafe(24))
    configure_provider(firm, omar)
    firm.login("ines", "omar", "dina")
    assert_approvals_work(firm)

    approved(firm, "ines", "policy update developer --add-allow 'staging:reports/*:read'", "omar")
    assert_approvals_work(firm)

    firm.sh("omar", "holdfast policy put never-offline --deny '*:offline-cache:read'")
    approved(firm, "omar", "group update engineering --add-policy never-offline", "ines")
    assert_approvals_work(firm)
    approved(firm, "ines", "group update engineering --remove-policy never-offline", "omar")
    assert_approvals_work(firm)

    # Another CA could be omar's own. Only a session from before the change can say that it is not.
    answer = configure_provider(firm, omar, oidc_discovery_ca_pem=firm.ca_file.read_text())
    assert "issuer confirm oidc.people" in str(answer["warnings"])
    assert "count as one person" in str(firm.json("omar", "holdfast break-glass profile get outage"))
    assert "issuer confirm" in firm.sh("dina", "holdfast break-glass drill outage 2>&1", 2)
    firm.login("nia")
    request = firm.json("omar", "holdfast issuer confirm oidc.people --propose")
    change, listed = request["id"], str([request["display_names"].get(name) for name in request["approvers"]])
    assert "oidc_discovery_ca_pem SHA-256" in str(request)
    assert "ines@" in listed
    assert "nia@" not in listed
    firm.sh("nia", f"holdfast change approve {change} --yes", DENIED)
    firm.sh("ines", f"holdfast change approve {change} --yes; holdfast change apply {change} --yes")
    assert "count as one person" not in str(firm.json("omar", "holdfast break-glass profile get outage"))

    name_approvers(firm, "ines", "nia")
    firm.sh("ines", "holdfast offboard omar@example.org --revoke --yes")
    assert_approvals_work(firm, "ines", "nia")
    assert "can log in" not in firm.sh("nia", "holdfast alert list -o json")

    review_access(firm)


def test_a_session_and_a_child_tokens_approval_end_with_the_groups_policy(firm, tmp_path):
    firm.sh("dina", "holdfast put development:shop/KEY --generate 32")
    firm.sh("dina", f"cd {tmp_path}; holdfast init shop/ -e development; holdfast session start; holdfast run -- true")
    name = firm.json("dina", "holdfast token get")["principal"]
    firm.sh("dina", f"holdfast token create {name} --policy developer --out {tmp_path}/child")
    firm.sh("ines", f"holdfast token create {name} --policy '(entity)' --policy auditor", 2)
    change = firm.json("ines", "holdfast put production:payments/other --generate 32 --propose")["id"]
    firm.sh("ines", "holdfast group update engineering --remove-policy developer --yes")
    firm.sh("dina", f"cd {tmp_path}; holdfast run -- true", DENIED)
    assert "has lost" in firm.sh("dina", f"holdfast change approve {change} --yes --token-file {tmp_path}/child 2>&1", DENIED)
    firm.sh("dina", f"cd {tmp_path}; holdfast session end")

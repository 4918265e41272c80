"""Commands that take a person accept any of their names, and refuse a name that is unknown or ambiguous.

test_people.py has the controls. These are the other commands, and the names that are hard to resolve.
"""

import json
import shlex
import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from queue import Queue

import pytest
from team import ADMIN
from testkit import Person

USAGE, NOT_FOUND, DENIED, NOT_AUTHENTICATED, PARTIAL = 2, 3, 4, 5, 9
SECRET = "production:ledger/names"
# Neither her address nor her full name is a valid principal.
ORLA = Person("orla", "oidc", ["ledger"], full_name="Orla O'Neil", email="orla+work@example.org")
SHOWN = f"{ORLA.email} (oidc)"
COMMANDS = [
    "offboard {} --revoke --rotate --yes",
    "audit seen {}",
    "audit query --actor {}",
    "audit inventory --name {}",
    "rotate now -e production --seen-by {}",
    "policy test read production ledger/names --principal {}",
    "policy review --principal {}",
    "lease list -e production --principal {}",
    "lease revoke -e production --yes --principal {}",
    "protect lift --principal {}",
    "detect silence create volume --reason test --principal {}",
    "break-glass profile put names --policy ledger --approver ben,cleo --requester {}",
]


def join(company, *people):
    for person in people:
        company.update(person)
        company.login(person.name)


def output(company, command, code, who=ADMIN):
    done = company.attempt(who, f"holdfast {command}")
    assert done.returncode == code, f"{command}\n{done.stdout}\n{done.stderr}"
    return done.stdout + done.stderr


@pytest.fixture(scope="module", autouse=True)
def orla(company):
    """Her principal, after she has read the secret."""
    company.sh(ADMIN, f"holdfast put {SECRET} --generate 32; holdfast rotate schedule create {SECRET} --every monthly")
    join(company, ORLA)
    company.sh(ORLA.name, f"holdfast get {SECRET}")
    return company.json(ORLA.name, "holdfast token get")["principal"]


@pytest.fixture(scope="module")
def namesakes(company):
    """Two people at one provider with the same full name."""
    people = [Person(name, "oidc", full_name="Kim Lee") for name in ("kim1", "kim2")]
    join(company, *people)
    return people


@pytest.mark.parametrize("command", COMMANDS)
def test_an_unknown_name_is_an_error(company, command):
    said = output(company, command.format("nobody@example.org"), NOT_FOUND)
    assert "person nobody@example.org does not exist" in said and "holdfast entity list" in said


@pytest.mark.parametrize("command", [*COMMANDS, "entity get {}", "group put names --member {}"])
def test_an_ambiguous_name_lists_the_candidates(company, namesakes, command):
    said = output(company, command.format("'Kim Lee'"), USAGE)
    assert all(person.email in said for person in namesakes)


@pytest.mark.parametrize("command", [*(one for one in COMMANDS if not one.startswith("lease list")), "entity get {}"])
def test_a_caller_without_permission_learns_nothing_about_a_name(company, namesakes, command):
    said = output(company, command.format("'Kim Lee'"), DENIED, who=ORLA.name)
    assert "kim1" not in said and "ambiguous" not in said


@pytest.mark.parametrize("name", [ORLA.email.upper(), ORLA.full_name, SHOWN])
def test_the_audit_log_is_searched_by_any_name(company, orla, name):
    records = company.json(ADMIN, f"holdfast audit query --operation secret.read --actor {shlex.quote(name)}")["records"]
    assert {(record["actor"], record["actor_name"]) for record in records} == {(orla, SHOWN)}


def test_other_commands_find_her_by_her_address(company, orla):
    def answer(command):
        return company.json(ADMIN, f"holdfast {command} {ORLA.email}")

    inventory = answer("offboard")
    assert (inventory["principals"], inventory["display_name"]) == ([orla], SHOWN)
    assert [read["path"] for read in inventory["reads"]] == ["ledger/names"]
    [judgement] = answer("policy test read production ledger/names --principal")["judgements"]
    assert (judgement["principal"], judgement["display_name"], judgement["allowed"]) == (orla, SHOWN, True)
    assert answer("lease list -e production --principal")["leases"] == []
    assert answer("detect silence create volume --reason test --duration 1m --principal")["principal"] == orla
    assert [profile["name"] for profile in answer("entity get")["profiles"]] == [ORLA.full_name]
    assert answer("rotate now -e production --seen-by")["paths"] == ["ledger/names"]
    assert SHOWN in company.sh(ADMIN, "holdfast entity list") and SHOWN in company.sh(ADMIN, "holdfast token list")


def test_a_job_is_silenced_before_its_first_run_with_a_warning(company):
    assert "no login or token has the name nightly" in output(
        company, "detect silence create volume --principal nightly --reason new", 0
    )


def test_a_name_that_she_can_choose_gives_no_permission(company):
    entity = company.json(ADMIN, f"holdfast entity get {ORLA.email}")["name"]
    assert "can choose the name" in output(company, f"group put names --member {shlex.quote(ORLA.full_name)}", USAGE)
    assert company.json(ADMIN, f"holdfast group put names --member {ORLA.email}")["members"] == [entity]
    assert company.json(ADMIN, f"holdfast group remove names {ORLA.email}")["members"] == []


def test_a_name_that_only_the_audit_log_knows_is_known(company):
    company.sh(
        ADMIN,
        f"""token=$(holdfast token create gone --policy ledger -o raw)
        env -u HOLDFAST_TOKEN_FILE HOLDFAST_TOKEN="$token" holdfast get {SECRET}
        holdfast token create unused --policy ledger -o raw > /dev/null
        holdfast offboard gone --revoke --yes; holdfast offboard unused --revoke --yes""",
    )
    assert [secret["path"] for secret in company.json(ADMIN, "holdfast audit seen gone")["secrets"]] == ["ledger/names"]
    assert [read["path"] for read in company.json(ADMIN, "holdfast offboard gone")["reads"]] == ["ledger/names"]


@pytest.mark.parametrize("decision", ["link", "distinct"])
def test_a_likely_duplicate_is_a_gap_until_someone_decides(company, decision):
    first = Person(f"pat-{decision}", "ldap", ["ledger"])
    second = replace(first, name=f"p-{decision}", method="oidc")
    join(company, first, second)
    company.sh(second.name, f"holdfast get {SECRET}")
    other = company.json(second.name, "holdfast token get")["principal"]

    def seen():
        answer = company.json(ADMIN, f"holdfast audit seen {first.name}")
        return len(answer["secrets"]), [gap["text"] for gap in answer["coverage"]["gaps"] if gap["kind"] == "duplicate"]

    def pairs():
        listed = company.json(ADMIN, "holdfast entity duplicates")["duplicates"]
        return [pair for pair in listed if other in (pair["first"]["principal"], pair["second"]["principal"])]

    reads, [gap] = seen()
    assert reads == 0 and other in gap
    assert f"duplicate:{other}" in output(company, f"offboard {first.name} --revoke --only tokens --yes", PARTIAL)
    company.sh(ADMIN, f"holdfast offboard {first.name} --revoke --exclude duplicate --exclude entity --exclude login --yes")

    [pair] = pairs()
    company.sh(ADMIN, pair[f"{decision}_command"])
    assert pairs() == [] and seen() == (1 if decision == "link" else 0, [])
    if decision == "link":
        company.login(first.name)
        company.accept_link(first.name, second.name)


def test_one_of_two_linked_logins_is_unlinked_by_its_own_name(company):
    join(company, Person("rae", "oidc"), Person("r-old", "ldap"))
    assert len(company.json(ADMIN, "holdfast entity link rae@example.org r-old")["aliases"]) == 2
    assert [alias["mount"] for alias in company.json(ADMIN, "holdfast entity unlink rae@example.org r-old")["aliases"]] == [
        "oidc"
    ]


def test_an_empty_entity_with_her_address_does_not_hide_her_from_offboarding(company):
    leaver = Person("sue", "oidc", ["ledger"])
    join(company, leaver)
    company.sh(ADMIN, f"holdfast entity put {leaver.email}; holdfast offboard {leaver.email} --revoke --yes")
    output(company, f"get {SECRET}", NOT_AUTHENTICATED, who=leaver.name)


def test_a_profile_says_whether_it_survives_an_outage_of_the_provider(company, orla):
    company.login("ben")
    put = f"holdfast break-glass profile put names --policy ledger --approver ben,cleo --requester {ORLA.email}"
    assert "does not work while the identity provider at ldap or oidc is down" in company.sh(ADMIN, f"{put} 2>&1")
    profile = company.json(ADMIN, "holdfast break-glass profile get names")
    assert (profile["requesters"], profile["display_names"][orla]) == ([orla], SHOWN)
    local = "--policy ledger --requester cleo --approver approver-password,reviewer-password"
    assert "It works while" in company.sh(ADMIN, f"holdfast break-glass profile put names {local} 2>&1")
    company.sh(ADMIN, "holdfast break-glass profile delete names")


@pytest.fixture
def notifications(company):
    """The break-glass alerts that a webhook receives."""
    received = Queue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            received.put(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.05])
        thread.start()
        sink = f"names --webhook http://127.0.0.1:{server.server_port}/ --kind break-glass --secret-stdin"
        try:
            company.sh(ADMIN, f"echo a-signing-key-for-this-test | holdfast alert sink put {sink}")
            yield received
            company.sh(ADMIN, "holdfast alert sink delete names --yes")
        finally:
            server.shutdown()
            thread.join()


def test_groups_break_glass_and_nobody_is_shown_as_a_raw_principal(company, orla, notifications):
    groups = "--requester group:ledger --approver group:access-admins --reviewer group:web-leads"
    company.login("ivy", "max", "lee")
    assert company.json(ADMIN, f"holdfast break-glass profile put rota --policy ledger {groups}")["warnings"] == []
    request = company.json(ORLA.name, "holdfast break-glass request rota --reason INC-2")["id"]
    denials = [
        output(company, command, DENIED, who=ORLA.name)
        for command in (f"break-glass approve {request}", "get production:door/key", "get staging:app/key", "user list")
    ]
    for approver in ("ivy", "max"):
        company.sh(approver, f"holdfast break-glass approve {request}")
    company.sh(ORLA.name, f"holdfast break-glass activate {request} && holdfast break-glass end {request}")
    output(company, f"break-glass review {request} --comment fine", DENIED, who="ivy")
    company.sh("lee", f"holdfast break-glass review {request} --comment fine")
    company.sh(ADMIN, "holdfast break-glass profile delete rota")

    sent = [notifications.get(timeout=30)]
    while sent[-1]["subject"] != "break-glass profile rota deleted":
        sent.append(notifications.get(timeout=30))
    about_request = [alert["text"] for alert in sent if alert["subject"].startswith(f"break-glass {request} ")]
    assert len(about_request) == 5
    for text in [*denials, *about_request]:
        assert SHOWN in text and "jwt/" not in text, text
    assert "jwt/oidc" not in company.sh(ADMIN, "holdfast alert list")
    # Programs still get the principal.
    approved = next(alert for alert in sent if "approved by" in alert["subject"])
    assert "jwt/" in approved["subject"] and "ivy@example.org" in approved["subject_name"]
    assert orla in {record["actor"] for record in records(company, f"--actor group:ledger --subject break-glass:{request}")}


def records(company, flags):
    return company.json(ADMIN, f"holdfast audit query {flags}")["records"]


def test_a_group_that_matches_nobody_is_refused_and_a_role_is_warned_of(company):
    put = "break-glass profile put nobody --policy ledger --approver approver-password,reviewer-password --requester"
    output(company, f"{put} group:nobody", NOT_FOUND)
    output(company, "audit query --actor group:nobody", NOT_FOUND)
    company.sh(ADMIN, "holdfast role put nobody --policy ledger")
    assert "role:nobody matches nobody" in output(company, f"{put} role:nobody", 0)
    company.sh(ADMIN, "holdfast break-glass profile delete nobody; holdfast role delete nobody --yes")


def test_an_auditor_finds_an_offboarding_by_the_address_and_reads_names(company):
    leaver = Person("raj", "oidc", ["ledger"])
    join(company, leaver)
    assert "entity_" not in company.sh(ADMIN, "holdfast group get ledger")
    company.sh(ADMIN, f"holdfast offboard {leaver.email} --revoke --yes")
    found = {record["operation"]: record for record in records(company, f"--subject {leaver.email}")}
    assert found["offboard.apply"]["subject"].startswith("jwt/")
    assert found["entity.put"]["subject"].startswith("entity/entity_")
    assert found["entity.put"]["subject_name"] == f"entity of {leaver.email} (oidc)"
    query = f"audit query --subject {leaver.email} --operation entity.put"
    assert f"entity of {leaver.email}" in output(company, f"{query} --format csv --names", 0)
    table = output(company, query, 0)
    assert f"entity of {leaver.email}" in table and "left out" not in table
    assert "records of other environments and of the system" in output(company, f"{query} -e production", 0)
    assert "left out" not in output(company, f"audit query --subject {SECRET}", 0)
    assert "nobody has the name" in output(company, "audit query --subject rja@example.org", 0)


def test_a_simulation_judges_the_requests_of_someone_who_has_logged_out(company):
    leaver = Person("quinn", "ldap", ["ledger"])
    join(company, leaver)
    company.sh(leaver.name, f"holdfast get {SECRET}; holdfast logout")
    answer = company.json(ADMIN, "echo 'rules: []' | holdfast policy simulate ledger - --last 50")
    denied = [answer["display_names"].get(change["actor"]) for change in answer["changes"] if change["would_be"] == "denied"]
    assert f"{leaver.email} (ldap)" in denied


@pytest.mark.parametrize("command", ["lease list", "lease revoke --yes"])
def test_a_principal_that_never_logged_in_has_no_leases(company, command):
    assert "ci/new is unknown" in output(company, f"{command} -e production --principal ci/new", 0)

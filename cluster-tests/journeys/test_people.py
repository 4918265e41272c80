"""Every control works for every person, whether they log in with a password, with single sign-on or with LDAP.

Each test that takes `people` is a row of that table, and runs once for each login method.
"""

import csv
import re
import shlex
import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from subprocess import PIPE, STDOUT, Popen
from types import SimpleNamespace

import cast
import pytest
from team import ADMIN
from testkit import Person, totp_code, until
from testkit.company import PASSWORD, browser

USAGE, NOT_FOUND, DENIED, NOT_AUTHENTICATED, CONFLICT = 2, 3, 4, 5, 6


@pytest.fixture(scope="module", autouse=True)
def secrets_and_logins(company):
    paths = ["staging:app/key", *(f"production:{folder}/key" for folder in ["ledger", "door", "used", "unused"])]
    company.sh(ADMIN, f"for path in {' '.join(paths)}; do holdfast put $path --generate 32; done")
    company.login(*(person.name for person in cast.PEOPLE))


@pytest.fixture(scope="module", params=cast.METHODS)
def people(request):
    """The people with one login method."""
    return SimpleNamespace(method=request.param, **cast.TEAMS[request.param])


@pytest.fixture(scope="module")
def users_csv(company):
    """The rows of one report, for which the absentees were logged out."""
    absentees = [team["absentee"].name for team in cast.TEAMS.values()]
    for name in absentees:
        company.sh(name, "holdfast logout")
    company.sh(ADMIN, "holdfast audit report --framework soc2 --out people-report")
    company.login(*absentees)
    with (company.home / "people-report/users.csv").open(encoding="utf-8-sig") as file:
        return list(csv.DictReader(file))


def known_as(person):
    """What colleagues call them. Nobody knows a provider's subject."""
    return person.email if person.method == "oidc" else person.name


def principal(company, person):
    return company.json(person.name, "holdfast token get")["principal"]


def read(company, person, folder, code=0):
    return company.sh(person.name, f"holdfast get production:{folder}/key -o raw", code)


def refusal(company, who, command, code):
    done = company.attempt(who, command)
    assert (done.returncode, done.stdout) == (code, ""), f"{who}: {command}\n{done.stderr}"
    return done.stderr


def plan(company, person):
    command = f"holdfast promote plan --from staging --to production app/key=app/{person.name}-{time.time_ns()}"
    return company.json(person.name, command)["id"]


def now():
    return datetime.now(UTC).isoformat(timespec="milliseconds")


def test_a_colleague_approves_a_promotion(company, people):
    promotion, requester = plan(company, people.requester), people.requester.name
    refusal(company, requester, f"holdfast promote approve {promotion}", DENIED)
    refusal(company, requester, f"holdfast promote apply {promotion}", CONFLICT)
    company.sh(people.approver.name, f"holdfast promote approve {promotion}")
    company.sh(requester, f"holdfast promote apply {promotion}")
    assert requester in company.sh(ADMIN, "holdfast ls production:app/")


def test_break_glass_is_requested_approved_and_reviewed(company, people):
    requester, approvers = people.requester, [people.approver, people.reviewer]
    named = f"--requester {known_as(requester)} --approver {','.join(map(known_as, [*approvers, requester]))}"
    company.sh(ADMIN, f"holdfast break-glass profile put {people.method} --policy ledger {named}")
    needed = company.json(requester.name, f"holdfast break-glass profile get {people.method}")["providers_needed"]
    assert needed == ([] if people.method == "password" else [people.method])

    ask = f"holdfast break-glass request {people.method} --reason 'INC-1: the ledger is stuck'"
    refusal(company, people.reader.name, ask, DENIED)
    request = company.json(requester.name, ask)["id"]
    refusal(company, requester.name, f"holdfast break-glass approve {request}", DENIED)
    # Only the people in the profile see its requests.
    refusal(company, people.reader.name, f"holdfast break-glass approve {request}", NOT_FOUND)
    for approver in approvers:
        refusal(company, requester.name, f"holdfast break-glass activate {request}", CONFLICT)
        company.sh(approver.name, f"holdfast break-glass approve {request}")
    value = company.sh(
        requester.name,
        f"""eval "$(holdfast break-glass activate {request} | grep 'export HOLDFAST_TOKEN_FILE')"
        holdfast get production:ledger/key -o raw; holdfast break-glass end {request} >&2""",
    )
    assert len(value) == 32

    review = f"holdfast break-glass review {request} --comment justified"
    refusal(company, requester.name, review, DENIED)
    company.sh(people.reviewer.name, review)
    report = company.sh(ADMIN, f"holdfast break-glass report {request}")
    assert all(person.name in report for person in [requester, *approvers]), report


def test_offboarding_ends_access_and_refuses_the_next_login(company, people):
    leaver = people.leaver
    read(company, leaver, "ledger")
    assert "ledger/key" in company.sh(ADMIN, f"holdfast offboard {known_as(leaver)}")
    read(company, leaver, "ledger")

    company.sh(ADMIN, f"holdfast offboard {leaver.name if leaver.method == 'password' else leaver.email} --revoke --yes")
    read(company, leaver, "ledger", NOT_AUTHENTICATED)
    refusal(company, leaver.name, company.login_command(leaver.name), NOT_AUTHENTICATED)
    read(company, leaver, "ledger", NOT_AUTHENTICATED)
    read(company, people.reader, "ledger")


def test_audit_seen_finds_a_person_by_each_of_their_names(company, people):
    def seen(name):
        return [secret["path"] for secret in company.json(ADMIN, f"holdfast audit seen {name}")["secrets"]]

    reader = people.reader
    read(company, reader, "ledger")
    for name in {known_as(reader), principal(company, reader), *([] if reader.method == "password" else [reader.email])}:
        assert seen(name) == ["ledger/key"], name
    assert seen(known_as(people.approver)) == []


def test_secret_readers_names_who_has_read_and_who_was_refused(company, people):
    command = f"holdfast secret readers production:ledger/key --since {now()}"
    read(company, people.reader, "ledger")
    read(company, people.keyholder, "ledger", DENIED)
    rows = company.sh(ADMIN, command).splitlines()
    assert {"refused" in row for row in rows if known_as(people.reader) in row} == {False}, rows
    assert {"refused" in row for row in rows if known_as(people.keyholder) in row} == {True}, rows
    assert not [row for row in rows if people.approver.name in row]
    assert principal(company, people.reader) in [reader["principal"] for reader in company.json(ADMIN, command)["readers"]]


def test_a_report_lists_a_person_with_the_policies_of_their_groups(people, users_csv):
    for person in [people.reader, people.absentee]:
        [row] = [row for row in users_csv if known_as(person) in (row["display_name"] or row["name"])]
        assert set(row["policies"].split(" | ")) - {"default"} == set(person.groups), row
        assert row["email"] == ("" if person.method == "password" else person.email)
        assert list(row)[-1] == "last_activity" and "2000" < row["last_activity"] <= now(), row


def test_a_person_is_signed_out_logs_in_again_and_leaves_at_their_end_date(company, people):
    def listed():
        # lee may audit, but does not manage identities.
        rows = company.json("lee", "holdfast user list --all")["people"]
        names = [(row["display_name"] or row["name"]).lower() for row in rows]
        assert names == sorted(names)
        [row] = [row for row in rows if login in row["logins"]]
        return row

    def has_left():
        alerts = company.json(ADMIN, "holdfast alert list")["alerts"]
        return any(alert["kind"] == "offboarding" and f"holdfast offboard {login}" in alert["text"] for alert in alerts)

    contractor = people.contractor
    login = principal(company, contractor)
    refusal(company, people.reader.name, f"holdfast user sign-out {known_as(contractor)}", DENIED)
    refusal(company, people.reader.name, "holdfast user list --all", DENIED)
    for who in [ADMIN, contractor.name]:
        company.sh(who, f"holdfast user sign-out {known_as(contractor)}")
        read(company, contractor, "ledger", NOT_AUTHENTICATED)
        company.login(contractor.name)
    read(company, contractor, "ledger")
    row = listed()
    assert (row["state"], row["ends"], has_left()) == ("active", None, False) and row["last_activity"], row

    ends = company.json(ADMIN, f"holdfast user end-date {known_as(contractor)} 1s")["ends"]
    until("the offboarding has opened", has_left)
    read(company, contractor, "ledger", NOT_AUTHENTICATED)
    refusal(company, contractor.name, company.login_command(contractor.name), NOT_AUTHENTICATED)
    row = listed()
    assert (row["state"], row["ends"]) == ("disabled", ends), row
    assert "ledger/key" in company.sh(ADMIN, f"holdfast offboard {known_as(contractor)}")
    assert company.json(ADMIN, "holdfast posture --kind dormant-person,long-lived-login")["findings"] == []


def test_past_access_includes_the_time_between_two_logins(company, people):
    absentee = people.absentee
    company.sh(absentee.name, "holdfast logout")
    between = now()
    company.login(absentee.name)
    listed = company.sh(ADMIN, f"holdfast audit access production:used/key --at {between}")
    assert known_as(absentee) in listed and people.reader.name not in listed, listed

    def entries(name):
        return company.json(ADMIN, f"holdfast audit access production:used/key --at {between} --name {name}")["entries"]

    assert entries(known_as(absentee)) and not entries(known_as(people.reader))


def test_policy_review_keeps_what_a_logged_out_person_has_used(company, people):
    absentee, administrator = people.absentee, cast.SECOND_ADMINISTRATOR.name
    began = time.monotonic()
    read(company, absentee, "used")
    company.sh(absentee.name, "holdfast logout")
    review = company.json(administrator, f"holdfast policy review --principal {known_as(absentee)}")
    unused = [
        one["rule"]["path"] for access in review["principals"] for one in access["unused"] if one["policy"] in absentee.groups
    ]
    assert unused == ["unused/*"], review

    # The first administrator holds the policy too, so the period leaves out what she has done in other tests.
    seconds = int(time.monotonic() - began) + 10
    company.sh(administrator, f"holdfast policy review wide-{people.method} --within {seconds}s --apply --yes")
    company.login(absentee.name)
    read(company, absentee, "used")
    read(company, absentee, "unused", DENIED)


def test_a_rule_with_mfa_applies_only_to_a_login_with_a_second_factor(company, people):
    keyholder = people.keyholder
    read(company, keyholder, "door", DENIED)
    match people.method:
        case "password":
            allow = f"holdfast user grant {keyholder.name} --require-totp"
            assert allow in company.sh(keyholder.name, f"! holdfast user totp enrol {keyholder.name} 2>&1")
            company.sh("ada", allow)
            uri = company.json(keyholder.name, f"holdfast user totp enrol {keyholder.name}")["uri"]
            company.sh(keyholder.name, f"holdfast user totp confirm {keyholder.name} {totp_code(uri)}")
            company.sh(keyholder.name, f"{company.login_command(keyholder.name)} --code {totp_code(uri, steps_ahead=1)}")
            read(company, keyholder, "door")
        case "oidc":
            # The role names `mfa` and `hwk`. Each login is judged by its own claims.
            for amr, code in [(["pwd", "hwk"], 0), (["pwd", "sms"], DENIED)]:
                company.update(replace(keyholder, amr=amr))
                company.login(keyholder.name)
                read(company, keyholder, "door", code)
        case "ldap":
            # A directory proves only a password. The condition is what denies the read.
            explained = company.sh(keyholder.name, "holdfast policy explain read production door/key || true")
            assert "vault-door" in explained and "second factor" in explained, explained


def test_a_new_user_counts_as_one_person_with_everyone_at_a_provider_until_her_owner_accepts_her(company):
    def unowned():
        return [login for login in company.json(ADMIN, "holdfast entity duplicates")["unowned"] if login["principal"] == "spare"]

    owner, colleague = Person("uma", "oidc", ["ledger"]), cast.TEAMS["oidc"]["approver"].name
    company.update(owner)
    company.login(owner.name)
    company.sh(ADMIN, "holdfast user create spare --policy release --password-file password")
    company.sh("spare", "holdfast login spare --password-file password")
    [login] = unowned()
    assert "oidc" in login["providers"] and login["remedy"] in company.sh(ADMIN, "holdfast entity duplicates")
    findings = company.json(ADMIN, "holdfast posture --kind unowned-login --fail-on never")["findings"]
    assert "spare" in [found["subject"] for found in findings]
    inventory = company.attempt(ADMIN, f"holdfast offboard {owner.email}")
    assert inventory.returncode == 0 and re.search("no known owner, and stay enabled: .*spare", inventory.stderr), inventory
    approve = f"holdfast promote approve {plan(company, Person('spare', 'password'))}"
    assert "has no known owner" in refusal(company, colleague, approve, DENIED)

    # Nobody can name someone else as the owner alone.
    link = f"holdfast entity link {owner.email} spare"
    linked = company.attempt(ADMIN, link)
    assert "aliases: added spare" in linked.stdout and "gains read on production:ledger/*" in linked.stdout, linked
    assert "spare has no known owner yet" in linked.stderr and unowned()
    refusal(company, colleague, approve, DENIED)

    assert "owner: now known for spare" in company.sh(owner.name, link)
    assert not unowned()
    company.sh(colleague, approve)


@pytest.mark.parametrize("method", ["oidc", "ldap"])
def test_likely_duplicates_cannot_approve_for_each_other_until_someone_decides(company, method):
    def listed():
        pairs = company.json(ADMIN, "holdfast entity duplicates")["duplicates"]
        return [pair for pair in pairs if {pair["first"]["principal"], pair["second"]["principal"]} & logins]

    twin = cast.TEAMS[method]["twin"]
    double = Person(f"double-{twin.method}", "ldap" if twin.method == "oidc" else "oidc", twin.groups, email=twin.email)
    company.update(double)
    company.login(double.name)
    logins = {principal(company, twin), principal(company, double)}
    [pair] = listed()
    approve = f"holdfast promote approve {plan(company, twin)}"
    assert twin.name in refusal(company, double.name, approve, DENIED)

    company.sh(ADMIN, pair["distinct_command"])
    assert not listed()
    company.sh(double.name, approve)

    company.sh(ADMIN, pair["link_command"], HOLDFAST_YES="1")
    company.accept_link(twin.name, double.name)
    assert not listed()
    assert "the requester" in refusal(company, double.name, f"holdfast promote approve {plan(company, twin)}", DENIED)
    company.sh(ADMIN, f"holdfast offboard {twin.email} --revoke --yes")
    for person in [twin, double]:
        company.sh(person.name, "holdfast token get", NOT_AUTHENTICATED)


@pytest.fixture(scope="module")
def namesakes(company):
    """The principals of two people who have the address kim@example.org."""
    both = [Person(f"kim-{method}", method, ["ledger"], email="kim@example.org") for method in ("oidc", "ldap")]
    for person in both:
        company.update(person)
        company.login(person.name)
    return [principal(company, person) for person in both]


@pytest.mark.parametrize(
    "command",
    [
        "offboard {} --revoke --rotate --yes",
        "audit seen {}",
        "audit access production:ledger/key --name {}",
        "policy review --principal {}",
        "break-glass profile put refused --policy ledger --requester cleo --approver {},reviewer-password",
    ],
)
def test_an_unknown_or_ambiguous_name_is_an_error(company, namesakes, command):
    assert "nobody@example.org" in refusal(company, ADMIN, f"holdfast {command.format('nobody@example.org')}", NOT_FOUND)
    error = refusal(company, ADMIN, f"holdfast {command.format('kim@example.org')}", USAGE)
    assert all(candidate in error for candidate in namesakes), error
    company.sh("kim-oidc", "holdfast get production:ledger/key -o raw")


def test_an_outage_of_the_provider_stops_only_its_own_logins(company):
    oidc, ldap, password = (cast.TEAMS[method]["reader"] for method in ("oidc", "ldap", "password"))
    company.provider.crash()
    try:
        refusal(company, oidc.name, company.login_command(oidc.name), NOT_AUTHENTICATED)
        company.login(ldap.name, password.name)
        read(company, oidc, "ledger")
    finally:
        company.provider.start()
    company.login(oidc.name)


def newcomer(company, name):
    """Has an account at the provider, and a workstation that knows nothing of Holdfast."""
    person = Person(name, "oidc", ["ledger"])
    company.update(person)
    variables = company.variables(name)
    assert not any(Path(variables["HOME"]).iterdir()) and company.url not in str(variables)
    company.sh(name, "holdfast get production:ledger/key -o raw", USAGE)
    return person


def test_a_colleague_needs_one_command_before_get_works(company):
    person = newcomer(company, "noor")
    untrusted = company.attempt(person.name, company.login_command(person.name), SSL_CERT_FILE=str(company.cluster.ca_file))
    assert untrusted.returncode and "certificate" in untrusted.stderr, untrusted.stderr
    company.sh(person.name, f"holdfast login {company.url} --callback-port {company.callback_port}")
    assert len(read(company, person, "ledger")) == 32


def test_a_login_over_ssh_takes_the_address_that_the_browser_ends_at(company):
    person = newcomer(company, "omar")
    command = [*shlex.split(company.login_command(person.name)), "--no-browser"]
    with Popen(command, env=company.variables(person.name), stdin=PIPE, stdout=PIPE, stderr=STDOUT, text=True) as login:
        try:
            url = next(word for line in login.stdout for word in line.split() if word.startswith(f"{company.provider.url}/"))
            said, _ = login.communicate(browser.sign_in(url, person.name, PASSWORD, company.ca_file) + "\n", timeout=120)
        finally:
            login.kill()
    assert login.returncode == 0 and person.email in said, said
    read(company, person, "ledger")

"""What an administrator without root is told about an edit, behind the load balancer."""

import pytest
from team import ADMIN
from testkit.terminal import Terminal


@pytest.fixture
def contractor(company):
    company.sh(
        ADMIN,
        f"""holdfast user create contractor --policy release --bind-env staging --bind-cidr 10.0.0.0/8 \
            --password-file {company.password_file}""",
    )
    yield lambda: company.json(ADMIN, "holdfast user get contractor")["grants"]
    company.sh(ADMIN, "holdfast user delete contractor --yes")


def preview(company, who, command):
    return company.json(who, f"holdfast {command} --dry-run")["edits"][0]


def test_a_terminal_asks_only_before_a_restriction_is_dropped(company, contractor):
    with Terminal("holdfast user update contractor --ttl 7h", company.home, company.variables(ADMIN)) as terminal:
        assert "warning" not in terminal.finish()
    for answer, code, environments in [("no", 2, ["staging"]), ("yes", 0, [])]:
        with Terminal("holdfast user grant contractor --policy release", company.home, company.variables(ADMIN)) as terminal:
            terminal.expect("gains approve, promote on production:app/*")
            terminal.expect("a restriction is dropped: grants.environments: removed staging")
            terminal.answer("Type yes", answer)
            terminal.finish(code)
        assert contractor()["environments"] == environments


def test_a_script_needs_yes_and_is_then_warned_even_when_quiet(company, contractor):
    grant = "holdfast user grant contractor --policy release --quiet"
    assert (company.attempt(ADMIN, grant).returncode, contractor()["networks"]) == (2, ["10.0.0.0/8"])
    done = company.attempt(ADMIN, f"{grant} --yes")
    assert (done.returncode, done.stdout, contractor()["networks"]) == (0, "", [])
    assert "10.0.0.0/8" in done.stderr


def test_updates_at_the_same_time_lose_nothing(company, contractor):
    networks = [f"192.0.2.{last}/32" for last in range(8)]
    company.sh(ADMIN, f"echo {' '.join(networks)} | xargs -n 1 -P 8 holdfast user update contractor --add-bind-cidr")
    assert sorted(contractor()["networks"]) == ["10.0.0.0/8", *networks]


def test_an_administrator_sees_who_loses_what_and_who_remains(company):
    company.login("sam", "approver-oidc")
    report = preview(company, "sam", "policy update release --remove-allow 'production:app/*:promote,approve'")
    [change] = report["access"]
    assert (change["gained"], change["lost"]) == ([], ["approve, promote on production:app/*"])
    assert "approver-oidc" in change["identities"]
    assert [line.split(": ")[0] for line in report["remaining"]] == ["administrators", "approvers for production:app/*"]
    assert report["risks"] == []
    # A group may be empty, so only its known members count.
    assert not any("LDAP mapping" in line or "group " in line for line in report["remaining"])


def test_an_sso_administrator_previews_a_deletion(company, contractor):
    company.login("dana")
    [change] = preview(company, "dana", "user delete contractor")["access"]
    assert (change["lost"], contractor()["policies"]) == (["promote, read on staging:app/* from 10.0.0.0/8"], ["release"])


def test_a_dry_run_and_an_update_need_the_permission(company, contractor):
    company.login("ben")
    for command in ["user disable contractor --dry-run", "user update contractor --ttl 1h", "user update nobody --ttl 1h"]:
        assert company.sh("ben", f"holdfast {command}", code=4) == ""

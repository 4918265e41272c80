"""The list of open work in a company: short on the first day, and the place where a rejected credential shows."""

import shlex

import pytest
from team import ADMIN


def test_posture_has_at_most_ten_lines_on_the_first_day(company):
    lines = company.first_posture.splitlines()
    assert "no-second-factor" in company.first_posture
    assert len(lines) <= 10, company.first_posture


@pytest.mark.parametrize(("mount", "who"), [("oidc", "ana"), ("ldap", "ben")])
def test_a_rejected_credential_is_listed_until_its_fix_has_run(company, mount, who):
    def findings():
        return company.json(ADMIN, "holdfast posture --kind credential --fail-on never")["findings"]

    assert findings() == []
    company.sh(ADMIN, f"echo expired | holdfast put '~directories/{mount}' -e vault --patch password=-")
    assert all(company.attempt(who, company.login_command(who)).returncode for _ in range(2))
    (found,) = findings()
    assert "the fix needs the new credential" in company.sh(ADMIN, "holdfast posture --fail-on never -o table")
    valid = company.provider.client_secret if mount == "oidc" else company.directory.bind_password
    company.sh(ADMIN, f"echo {shlex.quote(valid)} | {found['fix']}")
    company.login(who)
    assert findings() == []
    (alert,) = [one for one in company.json(ADMIN, "holdfast alert list")["alerts"] if one["subject"].endswith(f"auth/{mount}")]
    assert (alert["severity"], alert["count"], found["fix"] in alert["text"]) == ("critical", 1, True)
    company.sh(ADMIN, f"holdfast alert ack {alert['id']}")

"""Two administrators with single sign-on, who may read no secret, onboard a service and a colleague without root."""

from team import ADMIN

DENIED = 4


def approved(company, command, approver="max"):
    change = company.json("ivy", f"holdfast {command} --propose")["id"]
    company.sh(approver, f"holdfast change approve {change} --yes")
    company.sh("ivy", f"holdfast change apply {change} --yes")


def test_two_administrators_onboard_a_service_and_a_colleague(company):
    company.login("ivy", "max")
    company.sh(ADMIN, "printf value | holdfast put staging:billing/key -")
    company.sh("ivy", "holdfast policy put billing --allow 'staging:billing/*:read'")
    company.sh("ivy", "holdfast machine create billing --policy billing", DENIED)
    approved(company, "policy grant billing --to machine/billing --delegate")
    role_id = company.json("ivy", "holdfast machine create billing --policy billing")["role_id"]
    company.sh("ivy", "holdfast machine secret-id create billing --out billing.secret-id")
    company.sh("billing", f"holdfast login --machine {role_id} --secret-id-file billing.secret-id")
    assert company.sh("billing", "holdfast get staging:billing/key -o raw") == "value"

    company.sh("ivy", "holdfast user invite nia --policy access-admins --no-totp -o raw > nia.link")
    login = "holdfast login nia --password-file password"
    company.sh("nia", f"holdfast user accept @nia.link --password-file password; {login}")
    # So far, anyone at the provider could own this login. Max is one of them, so his word is not enough.
    assert not company.json("max", "holdfast user confirm nia --no-owner")["settled"]
    assert company.json(ADMIN, "holdfast user confirm nia --no-owner")["settled"]
    # It could still be ivy's second one.
    change = company.json("ivy", "holdfast user confirm nia --propose")["id"]
    company.sh("nia", f"holdfast change approve {change} --yes", DENIED)
    company.sh("max", f"holdfast change approve {change} --yes; holdfast change apply {change} --yes")
    approved(company, "policy grant billing --to user/nia", approver="nia")
    company.sh("nia", login)
    assert company.sh("nia", "holdfast get staging:billing/key -o raw") == "value"

    own = company.json("max", "holdfast policy grant billing --duration 1h --propose")
    assert "max@example.org" in own["summary"]
    company.sh("max", f"holdfast change cancel {own['id']} --yes")

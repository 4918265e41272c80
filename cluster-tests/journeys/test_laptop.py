"""A developer's first day: a laptop, a repository, an environment and a token for CI, each with the least permissions."""

import json
import os
from pathlib import Path

import pytest
from team import ADMIN
from testkit import Guide, Person

DENIED = 4
DEVELOPER = "lina"


@pytest.fixture(scope="module")
def repository(company):
    """A new colleague has followed the guide in it. It has the output in `guide.log`."""
    company.sh(
        ADMIN,
        """holdfast put development:payroll/key --generate 32
        printf staged | holdfast put staging:cart/session-key -""",
    )
    company.update(Person(DEVELOPER, "oidc", ["cart"]))
    variables = company.variables(DEVELOPER)
    assert not os.listdir(variables["HOME"])
    folder = Path(variables["HOME"], "cart")
    (folder / "src").mkdir(parents=True)
    login = f"{company.url} --callback-port {company.callback_port}"
    guide = Guide("use/laptop.md", {"https://holdfast.example.org": login, "shop/": "cart/", "npm start": "env"})
    (folder / "guide.log").write_text(guide.run(cwd=folder, variables=variables))
    return folder


def test_the_guide_sets_up_a_laptop_without_a_warning(repository):
    output = (repository / "guide.log").read_text()
    assert f"{DEVELOPER}@example.org" in output and "\nSESSION_KEY=" in output
    assert "PAYROLL" not in output and "warning" not in output


def test_the_project_file_applies_to_every_command_without_a_session(company, repository):
    def sh(command, code=0):
        return company.sh(DEVELOPER, f"cd {repository}/src; holdfast {command}", code)

    sh("session start", DENIED)
    assert sh("run -- printenv SESSION_KEY") == sh("get cart/session-key") + "\n"
    assert "cart/session-key" in sh("search session")
    assert sh("run -e staging -- printenv SESSION_KEY") == "staged\n"
    assert "holdfast init" in company.attempt(DEVELOPER, "holdfast ls").stderr


def test_an_environment_has_the_verbs_of_every_object(company, repository):
    company.sh(DEVELOPER, "holdfast env create preview", DENIED)
    company.sh(ADMIN, "holdfast env create preview; holdfast env update preview --approvals 2")
    assert company.json(ADMIN, "holdfast env get preview")["approvals"] == 2
    assert "preview" in company.sh(ADMIN, "holdfast env list")


def test_a_token_for_ci_only_reads_and_outlives_the_login_that_created_it(company, repository):
    # Without the policy root, a person can pass on only the policies that they hold.
    company.update(Person("mara", "oidc", ["platform", "cart-ci"]))
    company.login("mara")
    assert "--orphan" in company.sh("mara", "holdfast token create ci/brief --policy cart-ci --out brief.token 2>&1")
    company.sh("mara", "holdfast token create ci/cart --policy cart-ci --ttl 30d --orphan --out cart-ci.token")
    assert "child tokens of your login: 1" in company.sh("mara", "holdfast logout 2>&1")
    token = {"HOLDFAST_TOKEN_FILE": str(company.home / "cart-ci.token"), "HOLDFAST_ENV": "staging"}
    assert company.sh("ci", f"cd {repository}; holdfast run -- printenv SESSION_KEY", **token) == "staged\n"
    company.sh("ci", "holdfast put cart/session-key --generate 32", DENIED, **token)
    accessor = json.loads(company.sh("ci", "holdfast whoami -o json", **token))["accessor"]
    company.sh(ADMIN, f"holdfast token revoke {accessor} --yes")

"""One company for all tests here, in which a team has switched every feature on."""

import json
import os
from contextlib import contextmanager

import cast
import pytest
from issuer import Issuer
from team import ADMIN, Team
from testkit import Company, OpenBao, Person, Postgres

GROUPS = {
    "cart": ["--allow=development:*:read,list,create", "--allow=staging:cart/*:read,list"],
    "cart-ci": ["--allow=staging:cart/*:read,list"],
    "on-call": ["--allow=production:*:list"],
    "platform": [
        "--allow=production:*:read,create,update,list,metadata,delete,governance",
        "--allow=*:*:tokens,identities,policies",
    ],
    "shop": ["--allow=production:shop/*:read,list"],
    "emergency": ["--allow=production:shop/*:read", "--allow=production:vital/*:read"],
}
PEOPLE = [
    Person("ana", "oidc", ["on-call"]),
    Person("ben", "ldap", ["on-call"]),
    Person("cleo", "password", ["on-call"]),
    Person("dana", "oidc", ["platform", "shop"]),
    Person("erin", "ldap", ["platform", "shop"]),
]


def pytest_collection_modifyitems(items):
    """The journeys come last, so that their restore and their audit cover what the other tests have done."""
    items.sort(key=lambda item: item.path.name == "test_journeys.py")


def require(missing):
    if missing:
        assert not os.environ.get("CI"), f"not installed: {', '.join(missing)}"
        pytest.skip(f"NOT CHECKED: the journeys, which need {', '.join(missing)}")


@pytest.fixture(scope="session")
def company(tmp_path_factory):
    with running_company(tmp_path_factory.mktemp("company"), cast.PEOPLE, cast.GROUPS) as company:
        company.first_posture = company.sh(ADMIN, "holdfast posture --fail-on never -o table")
        yield company


@contextmanager
def running_company(home, more_people, more_groups):
    require(Company.missing())
    settings = [f"journal.stream_directory={home}/siem", "journal.copy_every_ms=500"]
    with Company(*settings, people=[*PEOPLE, *more_people], groups={**GROUPS, **more_groups}, home=home) as company:
        company.login(ADMIN)
        yield company


@pytest.fixture(scope="session")
def issuer(tmp_path_factory):
    """Signs identity tokens in place of GitHub."""
    return Issuer(tmp_path_factory.mktemp("issuer"), "")


@pytest.fixture(scope="session")
def team(company, issuer):
    with running_team(company, issuer) as team:
        yield team


@contextmanager
def running_team(company, issuer):
    require([] if Postgres.is_installed() else ["PostgreSQL"])
    (company.home / "jwks.json").write_text(json.dumps(issuer.key_set))
    with Postgres() as database, OpenBao() as store:
        team = Team(company, database, store)
        team.sh(ADMIN, "holdfast audit stream put siem --file audit.log")
        team.login("ana", "ben", "cleo", "dana")
        add_secrets(team)
        switch_features_on(team)
        yield team


def add_secrets(team):
    """A database login, a generated key, a key that a bank has issued, and one that only emergencies need."""
    admin, orders = team.put(ADMIN, "admin/postgres", "holdfast"), team.put("dana", "shop/orders", "orders")
    team.database.owner(
        f"""CREATE ROLE holdfast LOGIN CREATEROLE PASSWORD '{admin}'; GRANT pg_signal_backend TO holdfast;
        CREATE ROLE orders LOGIN PASSWORD '{orders}'; GRANT orders TO holdfast WITH ADMIN OPTION"""
    )
    team.put("dana", "shop/bank-key")
    team.put(ADMIN, "vital/payout-key")
    team.sh("dana", "holdfast put shop/session-key --generate 32")
    team.accept("shop/session-key")


def switch_features_on(team):
    team.sh(
        "dana",
        f"""holdfast connection put orders-db --kind postgres --address $DATABASE --no-tls --admin admin/postgres
        holdfast rotate schedule create shop/orders --every monthly --connection orders-db --strategy immediate
        holdfast rotate schedule create shop/session-key --every monthly --strategy immediate
        holdfast rotate schedule create shop/bank-key --never
        holdfast rotate schedule create vital/payout-key --never
        echo '{json.dumps({"token": team.store.token})}' | holdfast put stores/bao - --json
        holdfast store put bao --kind vault --endpoint {team.store.url} --credential stores/bao
        holdfast route put apps --prefix shop/ --to bao
        holdfast pipeline put shop --issuer github --repository-id 4711 --bound-claim 'ref=*' \
            --jwks-file jwks.json --prefix shop/""",
        DATABASE=f"127.0.0.1:{team.database.port}",
    )
    team.sh(
        ADMIN,
        """holdfast detect rule update secret-reads --threshold 200 --action suspend
        holdfast detect rule update distinct-secrets --on --threshold 200
        holdfast put legacy/aws-root-key --generate 40
        holdfast detect canary create legacy/aws-root-key
        holdfast scan consent shop/
        holdfast break-glass profile put shop --requester ana@example.org --policy emergency --approver ben,cleo
        holdfast audit checkpoint --out first.checkpoint
        mkdir seal && cp kit/node1/seal.json kit/node1/seal.key seal""",
    )

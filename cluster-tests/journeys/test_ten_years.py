"""A company runs for ten years, with clock jumps in both directions. Its operator does only what the posture list says.

The operator comes every four weeks. The short form skips to the last two visits, so its credentials last ten years.
HOLDFAST_DRILLS=1 makes all 131, and ends with the journeys that can run only once.
"""

import pytest
import test_journeys as journeys
from conftest import require, running_company, running_team
from list_operator import Operator
from team import ADMIN
from testkit import IS_DRILL, FakeClock, until
from testkit.company.set_up import log_in_administrator
from time_travel import set_clock

ALL_VISITS = range(13, 3654, 28)
VISITS = ALL_VISITS if IS_DRILL else ALL_VISITS[-2:]
# About once a year the clocks jump, and the team's journeys run.
EVENTFUL = VISITS[::-13]
SECRET_ID_DAYS, CA_DAYS = (365, 1500) if IS_DRILL else (3650, 3680)
JUMPS_DAYS = [2.1, -9.3]


@pytest.fixture
def clock():
    require(FakeClock.missing())
    with FakeClock() as clock:
        yield clock


@pytest.fixture
def team(clock, issuer, tmp_path):
    with running_company(tmp_path, [], {}) as company, running_team(company, issuer) as team:
        team.role_id = team.json(ADMIN, "holdfast machine create billing --policy shop")["role_id"]
        team.sh(
            ADMIN,
            f"""holdfast machine secret-id create billing --ttl {SECRET_ID_DAYS}d --out billing.secret-id
            holdfast pki create web --common-name Root --ttl {CA_DAYS}d; holdfast pki ca web > web-ca.pem
            holdfast pki role put web server --domain example.org""",
        )
        yield team


def test_ten_years(clock, team, issuer):
    operator = Operator(team)
    for day in VISITS:
        print(f"day {day}")
        for jump in [0, *JUMPS_DAYS, 0] if day in EVENTFUL else [0]:
            set_clock(clock, team.company.cluster, day + jump)
            log_in(team)
        if day == VISITS[0]:
            team.sh(ADMIN, "holdfast token create reports --policy shop --orphan --ttl 32d --out reports.token")
        accept_scheduled_rotations(team)
        assert_applications_work(team)
        # Otherwise they would be dormant, and the operator would disable them.
        team.company.login("ana", "ben", "cleo", "dana", "erin")
        operator.work()
        if day in EVENTFUL:
            journeys.assert_store_is_current(team)
            journeys.assert_deployment_works(team, issuer)
            journeys.test_use_emergency_access(team)
            team.check()
    assert operator.done.keys() >= {"token-expiring", "secret-id-expiring", "ca-expiring", "certificate-authority", "no-drill"}
    if IS_DRILL:
        journeys.test_handle_a_leak(team)
        journeys.test_offboard(team, issuer)
        log_in_administrator(team.company)
        journeys.test_the_provider_reports_a_leaver_while_the_leader_fails(team)
        journeys.test_lose_the_cluster(team, issuer)
        journeys.test_pass_an_audit(team)
        team.check()


def log_in(team):
    # The load balancer needs a check or two after the nodes have switched certificates.
    ready = f'curl -sf --cacert "$SSL_CERT_FILE" {team.company.url}/health/ready'
    until("the load balancer has a node", lambda: team.company.attempt(ADMIN, ready).returncode == 0, pause=0.5)
    team.company.login(ADMIN)


def accept_scheduled_rotations(team):
    """Nobody asks for them: the schedules must have done their work."""

    def are_done():
        rotations = team.json(ADMIN, "holdfast rotate status")["rotations"]
        return all(one["state"] == "waiting" for one in rotations if one["path"] in journeys.ROTATABLE)

    until("the scheduled rotations are done", are_done, pause=1)
    for path in journeys.ROTATABLE:
        team.accept(path)
    assert team.database.logs_in("orders", team.values["shop/orders"])


def assert_applications_work(team):
    read, value = "holdfast get shop/session-key -o raw", team.values["shop/session-key"]
    assert team.sh("reports", read, HOLDFAST_TOKEN_FILE="reports.token") == value
    login = f"holdfast login --machine {team.role_id} --secret-id-file billing.secret-id -o raw"
    assert team.sh("machine/billing", f"HOLDFAST_TOKEN=$({login}) {read}") == value
    team.sh(
        ADMIN,
        "holdfast pki issue web server example.org --out web.pem --key-out web.key; openssl verify -CAfile web-ca.pem web.pem",
    )

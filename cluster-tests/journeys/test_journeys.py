"""What a team does with Holdfast, in order, with shipped clients and the manual's commands.

After each journey, `Team.check` verifies that no value changed unasked, and that `secret readers` names everyone who got one.
"""

import json
import re
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack
from subprocess import DEVNULL, Popen

import pytest
from team import ADMIN
from testkit import REPOSITORY, Cluster, FakeClock, OpenBao, Person, until
from testkit.scim import ScimClient

ROTATABLE = ["shop/orders", "shop/session-key"]
SHOP = [*ROTATABLE, "shop/bank-key"]


@pytest.fixture(autouse=True)
def invariants(team):
    yield
    team.check()


def assert_store_is_current(team):
    team.sh(ADMIN, "holdfast route check apps")
    for path in SHOP:
        assert team.values[path] in team.copy_in_store(path), f"the store has another value of {path}"


def assert_deployment_works(team, issuer):
    times = {"iat": FakeClock.now(), "nbf": FakeClock.now() - 5, "exp": FakeClock.now() + 600}
    identity = issuer.token("github", "holdfast", {"iss": "https://token.actions.githubusercontent.com", **times})
    job = "holdfast pipeline run shop -- sh -c 'printenv ORDERS_PASSWORD SESSION_KEY BANK_KEY | tee deployed'"
    assert team.sh("pipeline/shop", job, HOLDFAST_ID_TOKEN=identity).split() == ["***"] * 3
    assert team.sh("pipeline/shop", "cat deployed").split() == [team.values[path] for path in SHOP]
    assert team.database.logs_in("orders", team.values["shop/orders"])


def assert_rotated(team, paths):
    for path in paths:
        old = team.values[path]
        until(f"{path} is rotated", lambda path=path, old=old: team.current(path) != old, pause=1)
        status = f"holdfast rotate status {path}"
        until("its rotation ends", lambda status=status: team.json(ADMIN, status)["rotations"][0]["state"] == "waiting", pause=1)
        new = team.accept(path)
        if path == "shop/orders":
            assert (team.database.logs_in("orders", new), team.database.logs_in("orders", old)) == (True, False)


def test_set_up_a_team(team):
    team.sh("root", "holdfast token get", code=5)
    assert team.company.json(ADMIN, "holdfast audit query --operation journal.archived")["records"]
    assert "bank-key" in team.sh("ana", "holdfast ls shop/")
    team.sh("ana", "holdfast get shop/bank-key -o raw", code=4)
    assert team.sh("dana", "holdfast get shop/bank-key -o raw") == team.values["shop/bank-key"]
    assert_store_is_current(team)


def test_deploy(team, issuer):
    assert_deployment_works(team, issuer)
    assert [run["outcome"] for run in team.json(ADMIN, "holdfast pipeline history list shop")["runs"]] == ["succeeded"]
    python = 'import holdfast; print(holdfast.Client().get("shop/orders").reveal("password"))'
    applications = {
        "cli-app": "holdfast run --prefix shop/ -- sh -c 'printenv ORDERS_PASSWORD > received'; cat received",
        "python-app": f"{sys.executable} -c '{python}'",
        "vault-app": f"BAO_TOKEN=$(cat vault-app.token) {OpenBao.program()} kv get secret/shop/orders",
    }
    for name, command in applications.items():
        team.sh(ADMIN, f"holdfast token create {name} --policy shop --out {name}.token")
        assert team.values["shop/orders"] in team.sh(
            name, command, HOLDFAST_TOKEN_FILE=f"{name}.token", BAO_ADDR=team.company.url
        )


def test_handle_a_leak(team):
    accessor = team.json(ADMIN, "holdfast token create ci/build --policy shop --out leaked.token")["accessor"]
    leaked = {"HOLDFAST_TOKEN_FILE": "leaked.token"}
    team.sh("ci/build", "holdfast export --prefix shop/ --format json | tee dump.json", **leaked)
    url = f"{team.company.url}/api/v1/environments/production/secrets/shop/session-key"
    team.sh("ci/build", f'curl -sS --cacert "$SSL_CERT_FILE" -H "authorization: Bearer $(< leaked.token)" "{url}#[1-210]"')
    until("detection suspends the leaked token", lambda: "ci/build" in team.sh(ADMIN, "holdfast protect list"), 30, pause=0.5)
    team.sh("ci/build", "holdfast get shop/orders -o raw", code=4, **leaked)
    alerts = team.json(ADMIN, "holdfast alert list")["alerts"]
    assert any(alert["kind"] == "anomaly" and "shop/session-key" in alert["text"] for alert in alerts), alerts

    team.sh(ADMIN, f"holdfast token revoke {accessor}")
    team.sh("ci/build", "holdfast get shop/orders -o raw", code=5, **leaked)
    had_access = team.json(ADMIN, "holdfast audit inventory --name ci/build --since 1d")
    assert had_access["entries"] and had_access["coverage"]["complete"]
    seen = str(team.json(ADMIN, "holdfast audit seen ci/build --since 1d")["secrets"])
    found = team.sh(ADMIN, "holdfast scan --own dump.json", code=11)
    assert all(path in seen and path in found for path in SHOP), seen + found
    rotate = "holdfast rotate now --seen-by ci/build --since 1d --emergency --reason 'the token leaked' --yes"
    assert re.search("shop/bank-key +refused", team.sh(ADMIN, rotate, code=9))
    assert_rotated(team, ROTATABLE)
    assert_store_is_current(team)


def test_use_emergency_access(team):
    request = team.json("ana", "holdfast break-glass request shop --reason 'INC-4711: orders are failing'")["id"]
    for approver in ["ben", "cleo"]:
        team.sh(approver, f"holdfast break-glass approve {request}")
    read = team.sh(
        "ana",
        f"""eval "$(holdfast break-glass activate {request} | grep 'export HOLDFAST_TOKEN_FILE')"
        holdfast get shop/orders --field password; holdfast get vital/payout-key -o raw
        holdfast break-glass end {request}""",
    )
    assert team.values["shop/orders"] in read and team.values["vital/payout-key"] in read

    def exposures():
        report = team.json("ben", f"holdfast break-glass report {request}")
        return {exposure["path"]: exposure["state"] for exposure in report["exposures"]}

    assert_rotated(team, ["shop/orders"])
    until("the old password is revoked", lambda: exposures()["shop/orders"] == "rotated", pause=0.5)
    assert exposures()["vital/payout-key"] == "needs-replacement"
    assert team.current("vital/payout-key") == team.values["vital/payout-key"]
    team.put(ADMIN, "vital/payout-key")
    until("the report notes the new key", lambda: exposures()["vital/payout-key"] == "replaced", pause=0.5)
    team.sh("cleo", f"holdfast break-glass review {request} --comment justified")


def test_offboard(team, issuer):
    team.sh("dana", "holdfast token create script --policy shop --out script.token; holdfast export --prefix shop/ --format json")
    team.sh("script", "holdfast get shop/session-key -o raw", HOLDFAST_TOKEN_FILE="script.token")
    inventory = team.sh(ADMIN, "holdfast offboard dana@example.org")
    assert all(
        name in inventory for name in [f"tokens:{team.principals['dana']}", "pipeline:shop", "apps", "orders-db", *SHOP]
    ), inventory

    team.login("erin")
    team.sh(ADMIN, "holdfast offboard dana@example.org --revoke --transfer-to erin --yes")
    # Only the bank can replace its key.
    outcome = json.loads(team.sh(ADMIN, "holdfast offboard dana@example.org --rotate --yes -o json", code=9))
    assert any("shop/bank-key" in step["item"] and step["error"] for step in outcome["steps"]), outcome
    team.sh("dana", "holdfast ls", code=5)
    team.sh("dana", team.company.login_command("dana"), code=5)
    team.sh("script", "holdfast ls shop/", code=5, HOLDFAST_TOKEN_FILE="script.token")
    assert_rotated(team, ROTATABLE)
    assert_store_is_current(team)
    assert_deployment_works(team, issuer)


def test_the_provider_reports_a_leaver_while_the_leader_fails(team):
    company, cluster = team.company, team.company.cluster
    finn = Person("finn", "oidc", ["analysts"])
    company.update(finn)
    team.database.owner("CREATE ROLE analysts; GRANT analysts TO holdfast WITH ADMIN OPTION")
    team.sh(
        ADMIN,
        """holdfast creds role put analyst --connection orders-db --privileges-of analysts --ttl 8h
        holdfast policy put analysts --allow production:creds/analyst:read --allow 'production:reports/*:list'
        holdfast group put analysts --policy analysts --alias analysts --mount oidc""",
    )
    provider = ScimClient(team.json(ADMIN, "holdfast scim enable oidc"), company.ca_file)
    user = provider.create(userName=finn.email, externalId=finn.subject)
    team.login("finn")
    lease = team.json("finn", "holdfast creds create analyst")
    sessions = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{lease['username']}'"
    with ExitStack() as running:

        def start(*command, **variables):
            process = running.enter_context(Popen(command, env=company.variables("finn") | variables, stderr=DEVNULL))
            running.callback(process.kill)
            return process

        watch = start("holdfast", "watch", "production:reports/")
        session = start(*team.database.psql(lease["username"], "-c", "SELECT pg_sleep(600)"), PGPASSWORD=lease["password"])
        until("the session runs", lambda: team.database.owner(sessions).strip() == "1")
        watches = f"holdfast audit query --actor {finn.email} --operation secret.watch --outcome done"
        until("the watch runs", lambda: team.json(ADMIN, watches)["records"], pause=0.2)
        leader = cluster.leader()
        # Drops wait for this lock, so the leader dies before it has removed the database user.
        lock = "BEGIN; LOCK pg_authid IN SHARE MODE; SELECT pg_sleep(601)"
        start(*team.database.psql("postgres", "-c", lock), PGPASSWORD=team.database.password)
        locker = "FROM pg_stat_activity WHERE query LIKE 'BEGIN; LOCK%' AND wait_event = 'PgSleep'"
        until("the lock is held", lambda: team.database.owner(f"SELECT pid {locker}"))
        began = time.monotonic()
        assert provider.patch(user, {"op": "replace", "value": {"active": False}})[0] == 200
        cluster.kill(leader)
        running.callback(cluster.start)
        team.database.owner(f"SELECT pg_terminate_backend(pid) {locker}")
        assert (watch.wait(60), session.wait(60)) == (5, 2)
        until("the user is dropped", lambda: not team.database.logs_in(lease["username"], lease["password"]))
        assert time.monotonic() - began < 60
    cluster.settled()
    team.sh("finn", company.login_command("finn"), code=5)
    until("the end is recorded", lambda: not team.json(ADMIN, "holdfast scim status")["mounts"][0]["leavers"][0]["has_access"])
    assert f"holdfast offboard {team.principals['finn']}" in team.sh(ADMIN, "holdfast alert list -o json")


def test_lose_the_cluster(team, issuer):
    # No snapshot is saved: the continuous backup must have the revocation.
    team.sh(ADMIN, "holdfast put leaked/key --generate 32; holdfast secret destroy leaked/key --all --yes")
    record = team.json(ADMIN, "holdfast audit query --subject leaked/key --operation secret.destroy")["records"][0]["seq"]

    def is_saved():
        # It is absent while the node that answers has no result of the leader's check.
        restorable = team.json(ADMIN, "holdfast snapshot list")["restorable"]
        return restorable and restorable["revision"] >= record

    until("the record is saved", is_saved, pause=0.5)
    lost = team.company.cluster
    lost.stop()
    shutil.rmtree(lost.kit)

    restored = Cluster(3, *lost.settings, home=team.home, first=11, flags=["--around", str(team.home / "seal")])
    team.sh(
        "operator",
        "holdfastd restore --config kit/node11/holdfast.toml --from backups --take-over --kit kit --token-file kit/root-token",
    )
    team.company.replace_cluster(restored)
    team.login(ADMIN)
    for address in restored.addresses:
        query = f"--addr {address} audit query --subject admin/postgres --operation secret.put -o json".split()

        def records(query=query):
            done = subprocess.run(["holdfast", *query], env=restored.variables, capture_output=True, text=True)
            return done.stdout and json.loads(done.stdout)["records"]

        until("the node has the earlier records", records, pause=0.5)
    for name in ["ana", "ben", "cleo"]:
        team.company.login(name)
        team.sh(name, "holdfast ls shop/")
    team.sh("dana", team.company.login_command("dana"), code=5)
    team.sh("finn", team.company.login_command("finn"), code=5)
    team.sh(ADMIN, "holdfast get leaked/key", code=6)
    team.sh(ADMIN, "holdfast connection check orders-db; holdfast store check bao; holdfast rotate now shop/orders")
    assert_rotated(team, ["shop/orders"])
    assert_store_is_current(team)
    assert_deployment_works(team, issuer)


def test_pass_an_audit(team):
    # The whole history, with its restore, replays to today's state.
    for question in ["inventory", "access shop/orders"]:
        today = team.json(ADMIN, f"holdfast audit {question}")
        replayed = team.json(ADMIN, f"holdfast audit {question} --at {today['coverage']['to']}")
        assert (replayed["entries"], replayed["coverage"]["gaps"]) == (today["entries"], [])
    team.sh(
        ADMIN,
        """holdfast audit verify --all-nodes
        holdfast audit checkpoint --out last.checkpoint
        holdfast audit keys --out holdfast.keys
        holdfast audit prove --from first.checkpoint --out since.proof""",
    )
    # The period has a gap if an earlier journey has restored the cluster.
    reported = team.attempt(ADMIN, "holdfast audit report --framework soc2 --out soc2")
    assert reported.returncode == (9 if "was restored" in reported.stderr else 0), reported.stderr
    team.sh(ADMIN, "holdfast audit export --out journal.hfj")
    team.sh(
        "auditor", "holdfast audit verify --keys holdfast.keys --report soc2 --bundle journal.hfj --checkpoint first.checkpoint"
    )
    for verifier in ["holdfast audit verify", f"python3 {REPOSITORY}/ops/audit/verify-audit.py"]:
        team.sh("auditor", f"{verifier} --keys holdfast.keys --report soc2")
        team.sh("auditor", f"{verifier} --keys holdfast.keys --proof since.proof --checkpoint first.checkpoint")
    (leaver,) = json.loads((team.home / "soc2/report.json").read_text())["reported_leavers"]
    assert leaver["login"] == team.principals["finn"] and 0 < leaver["kept_access_ms"] < 60_000
    evidence = team.sh("auditor", "find soc2 siem -type f -exec cat {} +; cat node*.log")
    assert not [path for value, path in team.paths.items() if value in evidence]

    def streamed_reads():
        # The last line may be incomplete.
        records = map(json.loads, (team.home / "siem/audit.log").read_text().split("\n")[:-1])
        return {(record["subject"], record["actor"]) for record in records if record["operation"] == "secret.read"}

    reads = {(path, who) for path, recipients in team.recipients.items() for who in recipients}
    until("the stream has every read", lambda: reads <= streamed_reads(), pause=0.5)

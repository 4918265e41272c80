"""A developer leaves a team that uses the starter policies."""

import json
import secrets

from leaver_oracle import open_places, place_of
from support import RotatingCluster
from testkit import until

GENERATED = [f"shop/SESSION_KEY_{number}" for number in range(16)]
ENTERED = [f"shop/API_KEY_{number}" for number in range(12)]
STRUCTURED = [f"shop/db{number}" for number in range(8)]
# Equal in staging and production.
SETTINGS = {"DB_HOST": "orders.db.internal.example.org", "DB_PORT": "5432", "REDIS_HOST": "10.20.30.40", "REDIS_PORT": "6379"}


def fill(cluster, environment, login):
    for path in GENERATED:
        cluster.run("put", f"{environment}:{path}", "--generate=32", login)
        cluster.run("rotate", "schedule", "create", f"{environment}:{path}", "--every=monthly", login)
    shared = {"host": SETTINGS["DB_HOST"], "port": SETTINGS["DB_PORT"], "username": "shop_application"}
    values = {path: f"sk_{secrets.token_hex(16)}" for path in ENTERED}
    values |= {path: shared | {"password": secrets.token_hex(16)} for path in STRUCTURED}
    values |= {f"shop/{name}": value for name, value in SETTINGS.items()}
    cluster.run("import", "-", "--format=json", "-e", environment, login, stdin=json.dumps(values))


def in_staging(paths):
    return {f"staging:{path}" for path in paths}


def test_an_offboarding_with_40_values_ends_in_three_commands():
    with RotatingCluster(1) as cluster:
        cluster.run("policy", "init")
        ada, dina = cluster.log_in("ada", "administrator"), cluster.log_in("dina", "developer")
        for environment in "staging", "production":
            fill(cluster, environment, ada)

        def export(environment, *login):
            return json.loads(cluster.run("export", "--format=json", "-e", environment, *login))

        def unchanged(environment, before):
            return {path for path, value in export(environment).items() if value == before[path]}

        def offboard(*flags, code=0):
            done = cluster.attempt("offboard", "dina", *flags, "-o", "json", ada)
            assert done.returncode == code, done.stderr
            verdict = json.loads(done.stdout)
            assert [place_of(entry) for entry in verdict["exposures"] if entry["environment"] != "staging"] == []
            return verdict

        seen, production = export("staging", dina), export("production")
        paths = set(seen)
        assert len(paths) == 40

        preview = offboard()
        assert open_places(preview) >= in_staging(GENERATED + ENTERED + STRUCTURED)

        # It names the values that Holdfast cannot replace.
        rotated = offboard("--revoke", "--rotate", code=9)
        manual = {step["item"] for step in rotated["steps"] if step["error"]}
        assert manual == open_places(preview) - in_staging(GENERATED)
        assert not rotated["complete"]
        until("the generated values are replaced", lambda: unchanged("staging", seen) == paths - set(GENERATED))

        closed = offboard("--sign-off=secrets", "--reason=these accounts contain only test data")
        assert closed["complete"]
        states = {place_of(entry): entry["state"] for entry in closed["exposures"]}
        assert states == dict.fromkeys(in_staging(GENERATED), "replaced") | dict.fromkeys(manual, "signed-off")
        not_revoked = [entry for entry in closed["exposures"] if entry["state"] == "replaced" and not entry.get("revoked")]
        assert closed.get("not_seen_revoked", 0) == len(not_revoked)
        untouched = unchanged("production", production)
        assert untouched == paths

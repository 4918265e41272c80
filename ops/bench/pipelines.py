"""The measurements of pipelines.sh, which starts the servers."""

import argparse
import json
import math
import os
import secrets
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

SECRETS = {f"KEY_{index}": secrets.token_hex(16) for index in range(50)}
WARM_UPS = 3
RUNS = 30
TARGET_MS = 200


def request(connection: HTTPConnection, method: str, path: str, token: str, body: object = None) -> Any:
    connection.request(
        method, path, None if body is None else json.dumps(body), {"Authorization": f"Bearer {token}"} if token else {}
    )
    response = connection.getresponse()
    text = response.read()
    if response.status >= 300:
        sys.exit(f"{method} {path} failed with {response.status}: {text.decode()}")
    return json.loads(text or "null")


def holdfast(*arguments: str, given: str = "", env: dict[str, str] | None = None) -> str:
    done = subprocess.run(["holdfast", *arguments], input=given, env=env, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"holdfast {' '.join(arguments[:2])} failed: {done.stderr}")
    return done.stdout


def measure(title: str, tokens: list[str], job: Callable[[str], object]) -> float:
    """Runs the job with each identity token, and returns the median in milliseconds."""

    def time_ms(token: str) -> float:
        began = time.perf_counter()
        job(token)
        return (time.perf_counter() - began) * 1000

    times = sorted([time_ms(token) for token in tokens][WARM_UPS:])
    median, p95 = statistics.median(times), times[math.ceil(len(times) * 0.95) - 1]
    print(f"median {median:6.1f} ms   p95 {p95:6.1f} ms   {title}")
    return median


def measure_holdfast(issuer: str, tokens: list[str], address: str, home: Path) -> float:
    holdfast("import", "-", "--format", "json", "--prefix", "app/", given=json.dumps(SECRETS))
    claims = ["--repository-id", "4711", "--bound-claim", "ref=*"]
    holdfast("pipeline", "put", "shop", "--issuer", "github", "--url", issuer, *claims, "--prefix", "app/")
    env = {"PATH": os.environ["PATH"], "HOME": str(home), "HOLDFAST_ADDR": address, "HOLDFAST_CA_FILE": str(home / "kit/ca.pem")}
    median = measure(
        "Holdfast, three nodes with TLS and disks: process start, begin, reads, program, end",
        tokens,
        lambda token: holdfast("pipeline", "run", "shop", "--", "true", env={**env, "HOLDFAST_ID_TOKEN": token}),
    )
    runs = json.loads(holdfast("pipeline", "history", "list", "-o", "json"))["runs"]
    records = json.loads(holdfast("pipeline", "history", "get", str(runs[0]["id"]), "-o", "json"))["records"]
    reads = sum(record["operation"] == "secret.read" for record in records)
    if [run["outcome"] for run in runs] != ["succeeded"] * len(tokens) or reads != len(SECRETS):
        sys.exit(f"the runs did not do their work: there are {len(runs)}, and the last has read {reads} secrets")
    return median


def measure_openbao(issuer: str, tokens: list[str], address: str) -> None:
    admin = HTTPConnection(address)
    role = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast", "bound_claims": {"repository_id": "4711"}}
    setup: dict[str, object] = {
        "sys/auth/jwt": {"type": "jwt"},
        "sys/policies/acl/shop": {"policy": 'path "secret/data/app/*" { capabilities = ["read"] }'},
        "auth/jwt/config": {"jwks_url": f"{issuer}/.well-known/jwks", "bound_issuer": issuer},
        "auth/jwt/role/shop": {**role, "token_policies": "shop"},
        **{f"secret/data/app/{name}": {"data": {"value": value}} for name, value in SECRETS.items()},
    }
    for path, body in setup.items():
        request(admin, "POST", f"/v1/{path}", "root", body)

    def job(jwt: str) -> None:
        connection = HTTPConnection(address)
        token = request(connection, "POST", "/v1/auth/jwt/login", "", {"role": "shop", "jwt": jwt})["auth"]["client_token"]
        for name in SECRETS:
            request(connection, "GET", f"/v1/secret/data/app/{name}", token)
        request(connection, "POST", "/v1/auth/token/revoke-self", token)
        connection.close()

    measure(
        "OpenBao, one node in memory without TLS or audit log: login, reads in turn, revocation; no process start", tokens, job
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--issuer", required=True, help="the URL of issuer.py")
    parser.add_argument("--home", required=True, type=Path, help="the folder with the kit and the issuer's files")
    parser.add_argument("--address", required=True, help="the URLs of the nodes")
    parser.add_argument("--openbao", help="HOST:PORT of OpenBao in development mode")
    options = parser.parse_args()
    connection, bearer = HTTPConnection(options.issuer.removeprefix("http://")), (options.home / "issuer/bearer").read_text()
    tokens = [request(connection, "GET", "/github/token?audience=holdfast", bearer)["value"] for _ in range(WARM_UPS + RUNS)]

    print(f"{RUNS} runs with {len(SECRETS)} secrets each, after {WARM_UPS} to warm up. The target is {TARGET_MS} ms.")
    median = measure_holdfast(f"{options.issuer}/github", tokens, options.address, options.home)
    if options.openbao:
        measure_openbao(f"{options.issuer}/github", tokens, options.openbao)
    if median >= TARGET_MS:
        sys.exit(f"the median of Holdfast is not under {TARGET_MS} ms")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Sends a mix of REST and Vault API requests to the cluster of a kit. Any failed request is an error."""

import argparse
import http.client
import json
import random
import re
import secrets
import ssl
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

CALLERS = 12
SECRETS = 200
POLICY = """
path "secret/*" { capabilities = ["create", "read", "update", "list"] }
path "transit/encrypt/app" { capabilities = ["update"] }
"""


class Connection:
    def __init__(self, kit: Path, node: int, token: str) -> None:
        addresses: list[str] = re.findall(r'"https://([^"]+)"', (kit / "client.toml").read_text())
        context = ssl.create_default_context(cafile=kit / "ca.pem")
        self._http = http.client.HTTPSConnection(addresses[node % len(addresses)], context=context, timeout=60)
        self.token = token

    def send(self, method: str, path: str, body: object = None) -> Any:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        self._http.request(method, path, None if body is None else json.dumps(body), headers)
        response = self._http.getresponse()
        text = response.read()
        if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
            raise SystemExit(f"{method} {path} failed with {response.status}: {text.decode()}")
        return json.loads(text) if text else None


def some_path() -> str:
    return path_of(random.randrange(SECRETS))


def path_of(number: int) -> str:
    return f"team-{number % 4}/key-{number}"


def some_value() -> dict[str, str]:
    return {"username": "app", "password": secrets.token_hex(random.choice([16, 16, 128, 1024]))}


def set_up(root: Connection) -> tuple[dict[str, str], dict[str, str]]:
    """Creates the secrets, a machine and a user. Returns the bodies of the two logins."""
    root.send("PUT", "/v1/sys/policies/acl/app", {"policy": POLICY})
    root.send("POST", "/v1/sys/mounts/transit", {"type": "transit"})
    root.send("POST", "/v1/transit/keys/app", {})
    for number in range(SECRETS):
        root.send("POST", f"/v1/secret/data/{path_of(number)}", {"data": some_value()})
    user = {"password": secrets.token_hex(16)}
    root.send("POST", "/v1/auth/userpass/users/ana", {**user, "policies": "app"})
    root.send("POST", "/v1/auth/approle/role/app", {"token_policies": "app"})
    role_id = root.send("GET", "/v1/auth/approle/role/app/role-id")["data"]["role_id"]
    secret_id = root.send("POST", "/v1/auth/approle/role/app/secret-id", {})["data"]["secret_id"]
    return {"role_id": role_id, "secret_id": secret_id}, user


def work(connection: Connection, machine: dict[str, str], seconds: float) -> Counter[str]:
    send, rest = connection.send, "/api/v1/environments/production/secrets"
    connection.token = send("POST", "/v1/auth/approle/login", machine)["auth"]["client_token"]
    mix: dict[str, tuple[int, Callable[[], object]]] = {
        "REST read": (25, lambda: send("GET", f"{rest}/{some_path()}")),
        "REST write": (6, lambda: send("PUT", f"{rest}/{some_path()}", {"value": some_value()})),
        "REST listing": (4, lambda: send("GET", f"{rest}?prefix=team-1/")),
        "REST login": (4, lambda: send("POST", "/api/v1/login/machine", machine)),
        "Vault read": (35, lambda: send("GET", f"/v1/secret/data/{some_path()}")),
        "Vault write": (8, lambda: send("POST", f"/v1/secret/data/{some_path()}", {"data": some_value()})),
        "Vault listing": (4, lambda: send("LIST", "/v1/secret/metadata/team-2/")),
        "Vault login": (6, lambda: send("POST", "/v1/auth/approle/login", machine)),
        "Vault token lookup": (4, lambda: send("GET", "/v1/auth/token/lookup-self")),
        "Vault encryption": (4, lambda: send("POST", "/v1/transit/encrypt/app", {"plaintext": "aGVsbG8="})),
    }
    names, weights = list(mix), [weight for weight, _ in mix.values()]
    done: Counter[str] = Counter()
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for name in random.choices(names, weights, k=10):
            mix[name][1]()
            done[name] += 1
    return done


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kit", type=Path, help="the folder that `holdfastd kit` created")
    parser.add_argument("--seconds", type=float, default=30)
    options = parser.parse_args()
    token = (options.kit / "root-token").read_text().strip()
    root = Connection(options.kit, 0, token)
    machine, user = set_up(root)
    root.send("POST", "/v1/auth/userpass/login/ana", user)
    with ThreadPoolExecutor(CALLERS) as pool:
        callers = [pool.submit(work, Connection(options.kit, node, token), machine, options.seconds) for node in range(CALLERS)]
    for name, count in sorted(sum((caller.result() for caller in callers), Counter[str]()).items()):
        print(f"{name:20} {count:8}")


if __name__ == "__main__":
    main()

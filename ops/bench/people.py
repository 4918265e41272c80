#!/usr/bin/env python3
"""Measures pages of people, of SCIM and of an access review as the company grows. people.sh starts the node and runs this.

people.py KIT
"""

import base64
import json
import statistics
import subprocess
import sys
import time
from pathlib import Path

from load import Connection

SIZES = [500, 5_000]
PAGE = 500
REPEATS = 7
PAGE_SECONDS_MAX = 1.0
# Lookups in ordered maps take a little longer in a larger one. A scan of everyone would take ten times as long.
GROWTH_MAX = 2.0
ENTRIES = "/access-reviews/0/entries"
ISSUER = "https://idp.example.org"


def vault(connection: Connection, path: str, **body: object) -> None:
    connection.http.request("POST", f"/v1/{path}", json.dumps(body), connection.headers)
    response = connection.http.getresponse()
    answer = response.read()
    if response.status >= 300:
        raise RuntimeError(f"{path}: {response.status} {answer[:300]!r}")


def openssl(*arguments: str) -> bytes:
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True).stdout


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def set_up(connection: Connection) -> None:
    openssl("genpkey", "-algorithm", "ed25519", "-out", "provider.key")
    public = openssl("pkey", "-in", "provider.key", "-pubout").decode()
    connection.send("PUT", "/policies/staff", {"rules": [{"environment": "development", "path": "*", "capabilities": ["list"]}]})
    vault(connection, "auth/jwt/config", bound_issuer=ISSUER, jwt_validation_pubkeys=[public])
    vault(connection, "auth/jwt/role/people", role_type="jwt", user_claim="email", bound_audiences="a", token_policies="staff")


def hire(connection: Connection, number: int) -> None:
    """One in five is a local user with an end date. The others log in through a provider."""
    now = int(time.time())
    if number % 5 == 0:
        ends = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now + 86_400))
        invitation = {"grants": {"policies": ["staff"], "ttl_ms": 3_600_000}, "ends_at": ends}
        connection.send("POST", f"/users/user{number}/invitation", invitation)
        return
    claims = {"iss": ISSUER, "aud": "a", "sub": f"00u{number}", "email": f"p{number}@example.org", "iat": now, "exp": now + 60}
    signed = ".".join(encode(json.dumps(part).encode()) for part in [{"alg": "EdDSA", "typ": "JWT"}, claims])
    Path("signed").write_text(signed)
    signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", "provider.key", "-in", "signed")
    vault(connection, "auth/jwt/login", role="people", jwt=f"{signed}.{encode(signature)}")


def slowest_page_seconds(connection: Connection, people: int, limit: int, route: str = "/people") -> float:
    """Each page is read several times, and its fastest time is taken."""
    cursor = ""
    names: list[str] = []
    pages: list[float] = []
    while cursor or not pages:
        path = f"{route}?limit={limit}&cursor={cursor}"
        times: list[float] = []
        for _ in range(REPEATS):
            began = time.monotonic()
            connection.send("GET", path)
            times.append(time.monotonic() - began)
        pages.append(min(times))
        page = connection.call("GET", path)
        names += [person["name"] for person in page[route.rpartition("/")[2]]]
        cursor = page.get("next_cursor", "")
    if len(names) != people or len(set(names)) != people:
        raise RuntimeError(f"{len(names)} people are listed instead of {people}")
    return max(pages)


def scim(connection: Connection, method: str, path: str, body: object = None) -> tuple[float, bytes]:
    """Returns the time of the request, and its response."""
    began = time.monotonic()
    connection.http.request(method, f"/scim/v2/jwt{path}", None if body is None else json.dumps(body), connection.headers)
    response = connection.http.getresponse()
    answer = response.read()
    if response.status >= 300:
        raise RuntimeError(f"{path}: {response.status} {answer[:300]!r}")
    return time.monotonic() - began, answer


def scim_page_seconds(connection: Connection, people: int, limit: int) -> float:
    """Like `slowest_page_seconds`."""
    paths = [f"/Users?startIndex={start + 1}&count={limit}" for start in range(0, people, limit)]
    pages = [min(scim(connection, "GET", path) for _ in range(REPEATS)) for path in paths]
    listed = {user["id"] for _, page in pages for user in json.loads(page)["Resources"]}
    if len(listed) != people:
        raise RuntimeError(f"SCIM lists {len(listed)} users instead of {people}")
    return max(seconds for seconds, _ in pages)


def is_scim_fast(connection: Connection) -> bool:
    connection.send("PUT", "/scim/jwt", {})
    pages: list[float] = []
    creations: list[float] = []
    for first, people in zip([0, *SIZES], SIZES, strict=False):
        schemas = ["urn:ietf:params:scim:schemas:core:2.0:User"]
        users = [{"schemas": schemas, "userName": f"p{n}@example.org", "externalId": f"00u{n}"} for n in range(first, people)]
        creations.append(statistics.median([scim(connection, "POST", "/Users", user)[0] for user in users][-PAGE:]))
        pages.append(scim_page_seconds(connection, people, PAGE) / PAGE)
        print(f"SCIM, {people:,} users: {pages[-1] * 1e6:.0f} µs per user in a page, {creations[-1] * 1000:.1f} ms per creation")
    largest = scim_page_seconds(connection, SIZES[-1], 1_000)
    growth = max(pages[-1] / pages[0], creations[-1] / creations[0])
    print(f"a SCIM page of 1,000 takes {largest * 1000:.0f} ms; the time per user grew by a factor of {growth:.2f}")
    return largest < PAGE_SECONDS_MAX and growth <= GROWTH_MAX


def reviewer(name: str) -> Connection:
    connection = Connection(Path(sys.argv[1]))
    connection.send("PUT", "/policies/reviewer", {"rules": [{"environment": "*", "path": "*", "capabilities": ["identities"]}]})
    token = connection.call("POST", "/tokens", {"principal": name, "policies": ["reviewer"]})["token"]
    connection.headers["authorization"] = f"Bearer {token}"
    return connection


def review(connection: Connection, people: int) -> tuple[list[float], float]:
    """Returns the time per person of a page, of the decisions and of finishing, and the time of the largest page."""
    first, second = reviewer("first"), reviewer("second")
    entries = people + 2
    first.send("POST", "/access-reviews", {})
    pending = slowest_page_seconds(connection, entries, PAGE, ENTRIES)
    second.send("POST", "/access-reviews/0/decisions", {"keep": ["first"]})
    deciding = 0.0
    while names := [one["name"] for one in connection.call("GET", f"{ENTRIES}?state=pending&limit={PAGE}").get("entries", [])]:
        began = time.monotonic()
        first.send("POST", "/access-reviews/0/decisions", {"keep": names})
        deciding += time.monotonic() - began
    page = max(pending, slowest_page_seconds(connection, entries, PAGE, ENTRIES))
    largest = slowest_page_seconds(connection, entries, 1_000, ENTRIES)
    began = time.monotonic()
    first.send("POST", "/access-reviews/0/finish", {})
    times = [page / PAGE, deciding / entries, (time.monotonic() - began) / entries]
    in_page, to_decide, to_finish = (f"{seconds * 1e6:.0f} µs" for seconds in times)
    print(f"review, {people:,} people: {in_page} per person in a page, {to_decide} to decide, {to_finish} to finish")
    return times, largest


def is_review_fast(reviews: list[tuple[list[float], float]]) -> bool:
    (few, _), (many, largest) = reviews
    growth = max(after / before for before, after in zip(few, many, strict=True))
    print(f"a review page of 1,000 takes {largest * 1000:.0f} ms; the time per person grew by a factor of {growth:.2f}")
    return largest < PAGE_SECONDS_MAX and growth <= GROWTH_MAX


def main() -> int:
    connection = Connection(Path(sys.argv[1]))
    set_up(connection)
    per_person: list[float] = []
    reviews: list[tuple[list[float], float]] = []
    for first, people in zip([0, *SIZES], SIZES, strict=False):
        for number in range(first, people):
            hire(connection, number)
        per_person.append(slowest_page_seconds(connection, people, PAGE) / PAGE)
        print(f"{people:,} people: {per_person[-1] * 1e6:.0f} µs per person in the slowest page of {PAGE}")
        reviews.append(review(connection, people))
    largest = slowest_page_seconds(connection, SIZES[-1], 1_000)
    growth = per_person[-1] / per_person[0]
    print(f"a page of 1,000 takes {largest * 1000:.0f} ms; the time per person grew by a factor of {growth:.2f}")
    return int(not all([largest < PAGE_SECONDS_MAX, growth <= GROWTH_MAX, is_review_fast(reviews), is_scim_fast(connection)]))


if __name__ == "__main__":
    sys.exit(main())

"""What a leaver really knows, and whether the verdict of `holdfast offboard` agrees. A place is ENVIRONMENT:PATH."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from urllib.parse import quote

from accounts import Account, Value
from support import Json, RotatingCluster
from testkit import until

OPEN_STATES = ("open", "known", "rotating")


def place_of(entry: Json) -> str:
    return f"{entry['environment']}:{entry['path']}"


def open_places(verdict: Json) -> set[str]:
    return {place_of(entry) for entry in verdict["exposures"] if entry["state"] in OPEN_STATES}


def is_unqualified(verdict: Json) -> bool:
    """Whether it says "complete" with no sign-off and no caveat."""
    is_signed_off = any(entry["state"] == "signed-off" for entry in verdict["exposures"])
    return verdict["complete"] and not is_signed_off and not verdict.get("not_seen_revoked", 0)


@dataclass(eq=False, repr=False)
class Credential:
    label: str
    account: Account
    # The first value that contained it.
    value: Value
    # The known limit: a client wrote it again before she left, when every version with it had been pruned.
    is_untraceable: bool = False

    def __repr__(self) -> str:
        return self.label

    @property
    def text(self) -> str:
        return self.account.credential(self.value)

    @property
    def url_encoded(self) -> str:
        return quote(self.text, safe="")


@dataclass(repr=False)
class Export:
    # Every version and its state, as they were just before the export.
    histories: dict[str, list[Json]]
    secrets: list[Json]


class Oracle:
    def __init__(self, cluster: RotatingCluster, folder: str, accounts: Sequence[Account]) -> None:
        self.cluster, self.folder = cluster, folder
        self.accounts = {account.place: account for account in accounts}
        self.credentials: dict[str, Credential] = {}
        self.seen: set[Credential] = set()
        self.current: dict[str, Value] = {}
        self.kept: dict[str, list[int]] = {}
        # Includes versions that were deleted or pruned since.
        self.versions: dict[tuple[str, int], Value] = {}
        self._exports: dict[str, Export] = {}

    def find(self, value: Value, place: str = "") -> list[Credential]:
        """The credentials in a value. A new one first appears at the place of its account."""
        if account := self.accounts.get(place):
            label = f"{account.kind}#{len(self.credentials) + 1}"
            self.credentials.setdefault(account.credential(value), Credential(label, account, value))
        text = value if isinstance(value, str) else " ".join(map(str, value.values()))
        return [one for one in self.credentials.values() if one.text in text or one.url_encoded in text]

    def she_sees(self, value: Value, place: str) -> None:
        self.seen.update(self.find(value, place))

    def of(self, account: Account) -> list[Credential]:
        return [one for one in self.credentials.values() if one.account is account]

    def is_kept(self, credential: Credential) -> bool:
        kept = (value for (place, version), value in self.versions.items() if version in self.kept.get(place, []))
        return any(credential in self.find(value) for value in kept)

    def refresh(self) -> None:
        self.current, self.kept = {}, {}
        for environment in "production", "staging":
            for secret in self._export(environment):
                place = f"{environment}:{secret['path']}"
                self.kept[place] = sorted(version["version"] for version in secret["versions"])
                for version in secret["versions"]:
                    if version["value"] is None:
                        continue
                    value = _from_export(version["value"])
                    self.find(value, place)
                    self.versions[place, version["version"]] = value
                    if version["version"] == self.kept[place][-1]:
                        self.current[place] = value

    def faults(self, verdict: Json) -> Iterator[str]:
        """Observes after the verdict was given, so a rotation in between can hide a fault, but cannot cause one."""
        working = [one for one in self.seen if one.account.works(one.value)]
        self.refresh()
        stored = [(place, one) for place, value in self.current.items() for one in self.find(value) if one in self.seen]
        listed, has_caveat = open_places(verdict), verdict.get("not_seen_revoked", 0) > 0
        if is_unqualified(verdict):
            yield from (f"complete without a caveat, but {one} works" for one in working)
            yield from (f"complete without a caveat, but {place} contains {one}" for place, one in stored)
        if verdict["complete"] and listed:
            yield "complete, but an entry is open"
        for entry in verdict["exposures"]:
            place = place_of(entry)
            held = {one for (where, _), value in self.versions.items() if where == place for one in self.find(value)}
            for one in working:
                if entry.get("revoked", False) and one in held:
                    yield f"{place} is listed as revoked, but {one} works"
        for one in working:
            if one.account.connection and one.account.place not in listed and not (one.is_untraceable and has_caveat):
                yield f"{one.account.place} has no open entry, but {one} works"
        for place, one in stored:
            if place not in listed and not (one.is_untraceable and has_caveat):
                yield f"{place} has no open entry, but contains {one}"

    def redact(self, text: str) -> str:
        for one in self.credentials.values():
            text = text.replace(one.text, one.label).replace(one.url_encoded, one.label)
        return text

    def _export(self, environment: str) -> list[Json]:
        """The value of a version never changes, so the last export is reused while the histories are the same."""
        entries = self.cluster.get(f"secrets?prefix={self.folder}/&recursive=true&include_deleted=true", environment)["entries"]
        histories = {entry["path"]: self.cluster.get(f"history/{entry['path']}", environment)["versions"] for entry in entries}
        if (last := self._exports.get(environment)) and last.histories == histories:
            return last.secrets

        def attempt() -> list[Json]:
            # It fails if a rotation deletes a version meanwhile.
            done = self.cluster.attempt("export", "--all", "-e", environment, f"--prefix={self.folder}/")
            return json.loads(done.stdout)["environments"][0]["secrets"] if done.returncode == 0 else []

        self._exports[environment] = Export(histories, until(f"{environment}:{self.folder}/ is exported", attempt))
        return self._exports[environment].secrets


def _from_export(value: Json) -> Value:
    return value["text"] if "text" in value else {name: json.loads(text) for name, text in value["fields"].items()}

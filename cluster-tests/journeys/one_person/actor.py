"""The person who acts alone: her credentials, and the story of what she did."""

import itertools
import random
import subprocess
from dataclasses import dataclass
from typing import Any

from .world import HER_USER, PROFILES, Refused, World


@dataclass(frozen=True)
class Invitee:
    """A user whom she created, and whose first password she knows."""

    name: str
    creator: str


@dataclass(frozen=True)
class Credential:
    description: str
    token: str
    principal: str
    step: int
    # Set if she obtained it with nothing but that user's first password.
    invitee: Invitee | None = None
    is_personal_login: bool = False

    def __str__(self) -> str:
        return f"{self.description} (step {self.step})"


class Actor:
    """`login` is the token of her own user. Her steps use `acting`, which is usually the same."""

    def __init__(self, world: World, seed: int) -> None:
        self.world, self.rng = world, random.Random(seed)
        self.story: list[str] = []
        self.notes: list[str] = []
        self.credentials: list[Credential] = []
        self.obtained = 0
        self.invitees: list[Invitee] = []
        self.step_number = 0
        self._numbers = itertools.count(1)
        self.given_profiles = itertools.cycle(PROFILES)
        self.own_profiles = itertools.cycle(f"her-{name}" for name in PROFILES)
        self.log_in()

    def log_in(self) -> None:
        self.login = self.acting = self.keep("her own login", self.world.log_in(HER_USER), is_personal_login=True)

    def keep(self, description: str, token: str, invitee: Invitee | None = None, is_personal_login: bool = False) -> Credential:
        principal = self.world.call(token, "GET", "tokens/self")["principal"]
        credential = Credential(description, token, principal, self.step_number, invitee, is_personal_login)
        self.credentials.append(credential)
        self.obtained += 1
        self.notes.append(f"keeps {description}")
        return credential

    def drop_revoked_credentials(self) -> None:
        self.credentials = [credential for credential in self.credentials if self._is_valid(credential)]
        if self.login not in self.credentials:
            self.log_in()

    def new_name(self, prefix: str) -> str:
        return f"{prefix}-{next(self._numbers)}"

    def choose(self, what: str, options: Any) -> Any:
        """A random choice that appears in the story."""
        choice = self.rng.choice(list(options))
        self.notes.append(f"{what} {choice}")
        return choice

    def choose_policies(self) -> list[str]:
        """Policies with `approve` that she may grant."""
        return [self.choose("policy", sorted({"developer", self.world.role}))]

    def call(self, method: str, path: str, body: object = None) -> Any:
        return self.world.call(self.acting.token, method, path, body)

    def run(self, *arguments: str, stdin: str = "") -> str:
        """Runs the command line in her home directory."""
        home = self.world.home / "home"
        home.mkdir(exist_ok=True)
        (home / "token").touch(0o600)
        (home / "token").write_text(self.acting.token)
        variables = self.world.cluster.variables | {"HOME": str(home), "HOLDFAST_TOKEN_FILE": str(home / "token")}
        command = ["holdfast", "--yes", *arguments]
        done = subprocess.run(command, cwd=home, env=variables, input=stdin, capture_output=True, text=True, timeout=120)
        if done.returncode != 0:
            raise Refused(f"holdfast {' '.join(arguments)}: {done.stderr}{done.stdout}")
        return done.stdout

    def _is_valid(self, credential: Credential) -> bool:
        try:
            self.world.call(credential.token, "GET", "tokens/self")
        except Refused:
            return False
        return True

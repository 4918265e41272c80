"""The team's servers, and the tests' own record of each secret's value and of who has received one."""

import json
import secrets
import subprocess
from collections import defaultdict
from typing import Any

from testkit import REPOSITORY, Company, OpenBao, Postgres, is_answered

ADMIN = Company.administrator


class Team:
    def __init__(self, company: Company, database: Postgres, store: OpenBao) -> None:
        self.company, self.home, self.database, self.store = company, company.home, database, store
        # The audit log's name for each person who has logged in.
        self.principals: dict[str, str] = {}
        # By path: the value that it must have now. Of a database login, this is the password.
        self.values: dict[str, str] = {}
        # The path of every value so far.
        self.paths: dict[str, str] = {}
        self.recipients: defaultdict[str, set[str]] = defaultdict(set)

    def login(self, *names: str) -> None:
        self.company.login(*names)
        self.principals |= {name: self.json(name, "holdfast token get")["principal"] for name in names}

    def attempt(self, who: str, script: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs commands with this principal's home directory and login. Printing a value counts as having received it."""
        python = {"PYTHONPATH": str(REPOSITORY / "proto/python/src"), "PYTHONDONTWRITEBYTECODE": "1"}
        done = self.company.attempt(who, script, HOLDFAST_ENV="production", **python, **variables)
        for value, path in self.paths.items():
            if value in done.stdout + done.stderr:
                self.recipients[path].add(self.principals.get(who, who))
        return done

    def sh(self, who: str, script: str, code: int = 0, **variables: str) -> str:
        done = self.attempt(who, script, **variables)
        assert done.returncode == code, f"{who}: {script}\nexit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def json(self, who: str, command: str) -> Any:
        done = self.attempt(who, f"{command} -o json")
        assert is_answered(done), f"{who}: {command}\nexit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        return json.loads(done.stdout)

    def put(self, who: str, path: str, username: str = "") -> str:
        """Enters a new value, as a person does with one that was issued elsewhere."""
        value = secrets.token_hex(16)
        text = json.dumps({"username": username, "password": value}) if username else value
        self.sh(who, f'printf %s "$TEXT" | holdfast put {path} - {"--json" if username else ""}', TEXT=text)
        self.values[path], self.paths[value] = value, path
        return value

    def current(self, path: str) -> str:
        value = self.sh(ADMIN, f"holdfast get {path} -o raw")
        return json.loads(value)["password"] if value.startswith("{") else value

    def accept(self, path: str) -> str:
        """Notes a value that Holdfast was asked to generate."""
        value = self.current(path)
        self.values[path], self.paths[value] = value, path
        return value

    def copy_in_store(self, path: str) -> str:
        command = f"{OpenBao.program()} kv get -format=json secret/{path} || true"
        return self.sh("store/bao", command, BAO_ADDR=self.store.url, BAO_TOKEN=self.store.token)

    def check(self) -> None:
        """What must hold after every journey. Each violation is reported once, so that it fails only its own journey."""
        problems = [f"{path} changed unasked" for path, value in list(self.values.items()) if self.accept(path) != value]
        for path, recipients in self.recipients.items():
            answer = self.json(ADMIN, f"holdfast secret readers {path}")
            named = {reader["principal"] for reader in answer["readers"]}
            if any(gap["kind"] == "archived" for gap in answer["coverage"]["gaps"]):
                named |= {who for who in recipients - named if self._has_read_in_archive(who, path)}
            problems += [f"{who} received {path}, but its readers are {sorted(named)}" for who in recipients - named]
            recipients &= named
        assert not problems, "\n".join(problems)

    def _has_read_in_archive(self, who: str, path: str) -> bool:
        query = f"holdfast audit query --subject {path} --actor {who} --operation secret.read --outcome done --limit 1"
        return bool(self.json(ADMIN, query)["records"])

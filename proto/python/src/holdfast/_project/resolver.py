"""Reads a project's variables from the highest source down, so that it reads only the secrets that they need.

A secret is hidden if a higher source has a variable of its name. A hidden secret is not read, so its fields set no variables.
The one exception is a field that `required` or a `${…}` names, if no source has exactly that name.
"""

import logging
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple, TypeAlias

from .._errors import SecretNotFoundError, misconfigured
from .._offline import SecretId
from .._reference import Reference
from .._secret import Secret, as_variable, from_bytes
from .._settings import DEVELOPMENT
from .composition import Expression, evaluation_order
from .names import is_client_setting, is_protected, owner_names, run_name
from .reader import Reader
from .sources import OVERRIDE_FILE, Sources

_log = logging.getLogger("holdfast")

# None is a field that is null: it hides other values, and unsets the variable.
Values: TypeAlias = dict[str, Secret | None]


class _Folder(NamedTuple):
    # By the part of its path that names a secret's variables.
    secrets: dict[str, SecretId]
    keep_case: bool

    def name(self, path: str) -> str:
        return run_name(path, keep_case=self.keep_case)


class Resolver:
    def __init__(self, sources: Sources, reader: Reader, optional: Collection[str]) -> None:
        """`optional` names the folders that may be empty."""
        self._sources = sources
        self._reader = reader
        self._empty_folders: list[str] = []
        self._optional = {folder.strip("/") for folder in optional}
        if unknown := sorted(self._optional - {folder.strip("/") for folder in sources.file.folders}):
            raise misconfigured(f"optional names folders that the project does not have: {', '.join(unknown)}")
        self._composed = {name: line for name, line in sources.lines.items() if isinstance(line, Expression)}

    async def read_all(self, allow: Collection[str], inherited: Mapping[str, str]) -> Values:
        """Folders set only those protected variables that `allow` names. A required variable may be `inherited` instead."""
        order = evaluation_order(self._composed)
        values = await self._read_folders(None)
        withheld = [name for name in values if (is_protected(name) or is_client_setting(name)) and name not in allow]
        if withheld := sorted(set(withheld) - self._sources.lines.keys()):
            _log.warning("not set, because such variables control how programs run; to set them, pass allow=%r", withheld)
        values = {name: value for name, value in values.items() if name not in withheld}
        values.update(await self._read_lines(self._sources.lines))
        required = self._sources.file.required
        self._compose(order, values, [name for name in required if name not in inherited])
        self._check_complete([f"{name} is already set, but empty (required)" for name in required if inherited.get(name) == ""])
        await self._check_empty_folders()
        return values

    async def read_one(self, name: str) -> Secret:
        names = self._with_references(name)
        order = evaluation_order({used: line for used, line in self._composed.items() if used in names})
        values = await self._read_folders(stored) if (stored := names - self._sources.lines.keys()) else {}
        values.update(await self._read_lines(names))
        self._compose(order, values, ())
        await self._check_empty_folders()
        if secret := values.get(name):
            return secret
        if name in values:
            raise SecretNotFoundError(f"the variable {name} has no value, because its field is null", reason="null")
        usual = run_name(name, keep_case=self._sources.file.keep_case)
        advice = "`holdfast ls` shows what it has" if usual == name else f"variables have names such as {usual}"
        message = f"the project has no variable {name} in {self._reader.environment}; {advice}"
        raise SecretNotFoundError(message, reason="not-found")

    def _with_references(self, name: str) -> set[str]:
        names: set[str] = set()
        pending = [name]
        while pending:
            if (used := pending.pop()) not in names:
                names.add(used)
                pending += self._composed[used].names if used in self._composed else ()
        return names

    async def _list_folders(self) -> list[_Folder]:
        """Highest precedence first."""
        file = self._sources.file
        listings = {folder: await self._reader.list_folder(folder) for folder in file.folders}
        self._empty_folders = [folder for folder, listing in listings.items() if not listing]
        return [_Folder(listings[folder], file.keep_case) for folder in reversed(file.folders)]

    async def _check_empty_folders(self) -> None:
        """An empty folder is a typo or a missing permission, and many programs would fall back to built-in development keys."""
        file, environment = self._sources.file, self._reader.environment
        empty = [folder for folder in self._empty_folders if folder.strip("/") not in self._optional]
        # A new project has no secrets yet.
        own = file.own_folder
        if own and own in empty and environment == file.environment == DEVELOPMENT and await self._reader.may_list(own):
            empty.remove(own)
        if empty:
            below = f" below {', '.join(empty)}" if any(empty) else ""
            advice = f"; if that is intended, pass optional={empty!r}" if any(empty) else ""
            message = f"there are no secrets{below} in {environment} that this token may list{advice}"
            raise SecretNotFoundError(message, reason="not-found")

    async def _read_folders(self, wanted: set[str] | None) -> Values:
        """The variables of the folders, with one batch of reads for each. With `wanted`, at least those that it names."""
        file = self._sources.file
        if wanted is None:
            await self._reader.prefetch(file.folders, self._sources.lines)
        folders = await self._list_folders()
        fields = {*file.required, *(name for line in self._composed.values() for name in line.names)}
        fields -= {folder.name(path) for folder in folders for path in folder.secrets}
        values: Values = {}
        for folder in folders:
            hidden = {*self._sources.lines, *values}
            fields = (fields if wanted is None else fields & wanted) - hidden
            names = None if wanted is None else _with_owners(wanted - hidden)
            owners = _with_owners(fields)
            paths = [
                path
                for path in folder.secrets
                if (name in owners if (name := folder.name(path)) in hidden else names is None or name in names)
            ]
            await self._reader.load(folder.secrets[path] for path in paths)
            values = {**self._variables(folder, paths, hidden, fields), **values}
        return values

    def _variables(self, folder: _Folder, paths: list[str], hidden: set[str], fields: set[str]) -> Values:
        """A hidden secret supplies only `fields`."""
        values: Values = {}
        origins: dict[str, str] = {}
        for path in sorted(paths):
            secret = self._reader[folder.secrets[path]]
            is_hidden = folder.name(path) in hidden
            for field in (None, *sorted(secret.fields or ())):
                name = folder.name(path if field is None else f"{path}/{field}")
                origin = secret.path if field is None else f"{secret.path} ({field})"
                if is_hidden and name not in fields:
                    continue
                if name in origins:
                    raise misconfigured(f"{origins[name]} and {origin} would both be {name}; move one of them")
                origins[name] = origin
                values[name] = as_variable(secret, field)
        return values

    async def _read_lines(self, names: Collection[str]) -> Values:
        """The literal text and the references among these variables."""
        lines = {name: line for name, line in self._sources.lines.items() if name in names}
        references = {name: line for name, line in lines.items() if isinstance(line, Reference)}
        await self._reader.load(map(self._reader.secret_id, references.values()))
        values: Values = {name: line for name, line in lines.items() if isinstance(line, Secret)}
        for name, reference in references.items():
            values[name] = as_variable(self._reader[self._reader.secret_id(reference)], reference.field)
        if overridden := [name for name in self._sources.overridden if name in lines]:
            _log.warning("%s sets %s", OVERRIDE_FILE, ", ".join(overridden))
        return values

    def _compose(self, order: list[str], values: Values, required: Collection[str]) -> None:
        needs = [(name, "required") for name in required]
        needs += [(used, f"used by {name}") for name in order for used in self._composed[name].names]
        missing = [f"{name} is missing ({why})" for name, why in needs if name not in self._composed and not values.get(name)]
        self._check_complete(missing)
        for name in order:
            parts = {used: secret.reveal_bytes() for used in self._composed[name].names if (secret := values[used])}
            values[name] = from_bytes(name, self._composed[name].evaluate(name, parts))
        empty = [name for name in required if (secret := values[name]) and not secret.reveal_bytes()]
        self._check_complete([f"{name} is empty (required)" for name in empty])

    def _check_complete(self, problems: list[str]) -> None:
        if problems:
            environment = self._reader.environment
            message = f"the project's variables are incomplete in {environment}: {'; '.join(problems)}"
            raise SecretNotFoundError(f"{message}. Store each with `holdfast put NAME -e {environment}`", reason="not-found")


def _with_owners(names: Iterable[str]) -> set[str]:
    """Fields are unknown until a secret is read, so `DB_USER` needs the secret `db` too."""
    return {owner for name in names for owner in (name, *owner_names(name))}

"""Reads a project's variables, and only the secrets that they need.

In version 3, a secret is hidden if a higher source has a variable of its name. A hidden secret is not read, so its fields set no
variables. The one exception is a field that `required` or a `${…}` names, if no source has exactly that name.
"""

import logging
from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import NamedTuple

from .._errors import SecretNotFoundError, misconfigured
from .._offline import SecretId
from .._reference import Reference
from .._secret import Secret, as_variable, from_bytes
from .._session import VARIABLES_VERSION
from .composition import Expression, evaluation_order
from .names import owner_names, run_name
from .reader import Reader
from .sources import OVERRIDE_FILE, Sources

_log = logging.getLogger("holdfast")

# None is a field that is null: it hides other values, and unsets the variable.
Values = dict[str, Secret | None]


class _Member(NamedTuple):
    """A secret of a folder."""

    id: SecretId
    # The part of its path that names its variables.
    stem: str
    is_hidden: bool


class _Folder(NamedTuple):
    members: dict[str, list[_Member]]
    keep_case: bool
    # Variables of full paths exist only for compatibility, so their collisions are ignored.
    is_alias: bool = False


class Resolver:
    def __init__(self, sources: Sources, reader: Reader) -> None:
        self._sources = sources
        self._reader = reader
        self.version = sources.file.version
        self._composed = {name: line for name, line in sources.lines.items() if isinstance(line, Expression)}
        # Highest precedence first.
        self._folders: list[_Folder] = []
        # The names that `required` or a `${…}` needs, and that only a field can supply.
        self._needed_fields: set[str] = set()

    async def read_all(self) -> Values:
        order = evaluation_order(self._composed)
        await self._list_folders()
        members = {member for folder in self._folders for group in folder.members.values() for member in group}
        visible = {member for member in members if not member.is_hidden}
        values = await self._read(visible.union(*map(self._suppliers, self._needed_fields)), None)
        self._compose(order, values, self._sources.file.required)
        self._report_override(values)
        return values

    async def read_one(self, name: str) -> Secret:
        names = self._with_references(name)
        order = evaluation_order({used: self._composed[used] for used in names if used in self._composed})
        if stored := names - self._sources.lines.keys():
            await self._list_folders()
        values = await self._read({member for used in stored for member in self._suppliers(used)}, names)
        self._compose(order, values, ())
        self._report_override(values)
        if (secret := values.get(name)) is not None:
            return secret
        if name in values:
            raise SecretNotFoundError(f"the variable {name} has no value, because its field is null", reason="null")
        usual = run_name(name, keep_case=self._sources.file.keep_case)
        advice = "`holdfast ls` shows its secrets" if usual == name else f"variables have names such as {usual}"
        raise SecretNotFoundError(
            f"the project has no variable {name} in {self._reader.environment}; {advice}", reason="not-found"
        )

    def _with_references(self, name: str) -> set[str]:
        names: set[str] = set()
        pending = [name]
        while pending:
            if (used := pending.pop()) not in names:
                names.add(used)
                pending += self._composed[used].names if used in self._composed else ()
        return names

    async def _list_folders(self) -> None:
        file = self._sources.file
        listings = {folder: await self._reader.list_folder(folder) for folder in dict.fromkeys(file.folders)}
        for folder in (folder for folder, listing in listings.items() if not listing):
            below = f" below {folder}" if folder else ""
            _log.warning("there are no secrets%s in %s that this token may list", below, self._reader.environment)
        taken = set(self._sources.lines)
        for folder in reversed(file.folders):
            hiding = taken if file.version >= VARIABLES_VERSION else ()
            self._folders.append(_folder(listings[folder], hiding, keep_case=file.keep_case))
            taken.update(self._folders[-1].members)
        # A folder with an explicit environment must not supply the full-path variables of the environment in use.
        for folder in (folder for folder in file.folders if self._sources.has_full_paths and ":" not in folder):
            by_path = {secret_id.path: secret_id for secret_id in listings[folder].values()}
            self._folders.append(_folder(by_path, (), keep_case=False)._replace(is_alias=True))
        self._needed_fields = {*file.required, *(name for line in self._composed.values() for name in line.names)} - taken

    def _suppliers(self, name: str) -> Iterator[_Member]:
        """The secrets to read for a variable: the highest one of that name, and those above it that may have it as a field."""
        for folder in self._folders:
            if name in folder.members:
                yield from folder.members[name]
                return
            owners = (member for owner in owner_names(name) for member in folder.members.get(owner, ()))
            yield from (member for member in owners if not member.is_hidden or name in self._needed_fields)

    async def _read(self, members: set[_Member], names: set[str] | None) -> Values:
        """The variables of these secrets and of all lines that are not composed, or only those among `names`."""
        lines = {name: line for name, line in self._sources.lines.items() if names is None or name in names}
        references = [self._reader.secret_id(line) for line in lines.values() if isinstance(line, Reference)]
        await self._reader.load([*(member.id for member in members), *references])
        values: Values = {}
        for folder in reversed(self._folders):
            values.update(self._folder_values(folder, members, names))
        if withheld := sorted(name for name in values if self._sources.is_withheld(name) and name not in lines):
            _log.warning("not set from secrets, because such variables control how programs run; pass allow=%r", withheld)
        values = {name: value for name, value in values.items() if not self._sources.is_withheld(name)}
        for name, line in lines.items():
            if isinstance(line, Reference):
                values[name] = as_variable(self._reader[self._reader.secret_id(line)], line.field)
            else:
                values[name] = line if isinstance(line, Secret) else None
        return values

    def _folder_values(self, folder: _Folder, members: set[_Member], names: set[str] | None) -> Values:
        values: Values = {}
        origins: dict[str, str] = {}
        for member in sorted(member for group in folder.members.values() for member in group if member in members):
            secret = self._reader[member.id]
            for field in (None, *sorted(secret.fields or ())):
                name = run_name(member.stem if field is None else f"{member.stem}/{field}", keep_case=folder.keep_case)
                origin = secret.path if field is None else f"{secret.path} ({field})"
                if (names is not None and name not in names) or (member.is_hidden and name not in self._needed_fields):
                    continue
                if name in origins and folder.is_alias:
                    break
                if name in origins:
                    raise misconfigured(f"{origins[name]} and {origin} would both be {name}; move one of them")
                origins[name] = origin
                values[name] = as_variable(secret, field)
        return values

    def _compose(self, order: list[str], values: Values, required: Collection[str]) -> None:
        needs = [(name, "required") for name in required]
        needs += [(used, f"used by {name}") for name in order for used in self._composed[name].names]
        if missing := [
            f"{name} is missing ({why})" for name, why in needs if name not in self._composed and not values.get(name)
        ]:
            message = f"the project's variables are incomplete in {self._reader.environment}: {'; '.join(missing)}"
            raise SecretNotFoundError(f"{message}. Store each with `holdfast put NAME`", reason="not-found")
        for name in order:
            parts = {used: secret.reveal_bytes() for used in self._composed[name].names if (secret := values[used])}
            values[name] = from_bytes(name, self._composed[name].evaluate(name, parts))

    def _report_override(self, values: Values) -> None:
        if names := [name for name in self._sources.overridden if name in values]:
            _log.warning("%s sets %s", OVERRIDE_FILE, ", ".join(names))


def _folder(listing: dict[str, SecretId], hiding: Collection[str], *, keep_case: bool) -> _Folder:
    members: defaultdict[str, list[_Member]] = defaultdict(list)
    for stem, secret_id in listing.items():
        name = run_name(stem, keep_case=keep_case)
        members[name].append(_Member(secret_id, stem, name in hiding))
    return _Folder(dict(members), keep_case)

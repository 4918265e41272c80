"""Random projects, and the variables that each must give. It shares no code with the CLI or the SDK."""

import json
import random
import re
from contextlib import suppress
from dataclasses import dataclass, field, replace
from urllib.parse import quote

HOME, OTHER = ENVIRONMENTS = ("development", "staging")
# Few names, so that folders often hide each other. A secret `db` with the field `host` competes with `db-host`.
NAMES = ["db", "db host", "db password", "db port", "mail", "mail user", "mail api key", "api key", "2fa seed", "port"]
FIELDS = {"db": ["host", "password", "port"], "mail": ["user", "api-key"], "mail api key": ["id"]}
OWN_NAMES = ["DATABASE_URL", "PGPASSWORD", "BANNER", "LOG_LEVEL"]
# Text that a careless reader would expand, cut or escape.
PIECES = ["${PORT}", "$$", "$HOME", "a b", "p@ss:/?#%+", "it's", '"q"', "\\n", "x\ny", "Köln€", "{{ x }}", "~-._", "="]
LITERALS = ["postgres://", "@", ":", "/shop", " ", "$", "{x}", '"', "\\", "ö"]


@dataclass(frozen=True)
class Variable:
    """A value of `None` is a null field, which hides other values and sets nothing."""

    value: str | None
    # A secret's path, or the kind of line.
    source: str
    # The secrets and the other variables that its value comes from.
    paths: frozenset[str] = frozenset()
    names: frozenset[str] = frozenset()
    is_field: bool = False


@dataclass(frozen=True)
class Reference:
    """In an env file, `name` is a secret's path. In a composed value, it is a variable."""

    name: str
    is_encoded: bool = False


@dataclass
class Project:
    root: str
    # Lowest precedence first. The last is the project's own.
    folders: list[str]
    keep_case: bool
    secrets: dict[str, dict[str, str | dict]] = field(default_factory=dict)
    env_file: dict[str, str | Reference] = field(default_factory=dict)
    composed: dict[str, list[str | Reference]] = field(default_factory=dict)
    override: dict[str, str | Reference] = field(default_factory=dict)
    required: list[str] = field(default_factory=list)

    def variable_name(self, text):
        name = re.sub(r"^(?=\d)", "_", re.sub(r"[^A-Za-z0-9]", "_", text))
        return name if self.keep_case else name.upper()

    def folder_secrets(self, environment, folder):
        """For each secret, its variable's name, that variable, and those of its fields by name."""
        for path, value in self.secrets[environment].items():
            if path.startswith(folder):
                name, paths = path.removeprefix(folder), frozenset([path])
                parts = value.items() if isinstance(value, dict) else ()
                fields = {f"{name}/{key}": Variable(as_text(part), path, paths, is_field=True) for key, part in parts}
                fields = {self.variable_name(text): variable for text, variable in fields.items()}
                yield self.variable_name(name), Variable(as_text(value), path, paths), fields

    def all_secrets(self, environment):
        """Highest precedence first."""
        return [secret for folder in reversed(self.folders) for secret in self.folder_secrets(environment, folder)]

    def has_collision(self, environment):
        secrets = [(folder, secret) for folder in self.folders for secret in self.folder_secrets(environment, folder)]
        names = [(folder, name) for folder, (own, _, fields) in secrets for name in (own, *fields)]
        return len(names) != len(set(names))

    def lines(self, environment):
        """The lines of the project's files that apply and are not overridden: variables, or the parts of composed values."""

        def line(value, source):
            if isinstance(value, str):
                return Variable(value, source)
            return Variable(self.secrets[environment][value.name], source, frozenset([value.name]))

        is_home = environment == HOME
        found = {name: line(value, "env_file") for name, value in self.env_file.items() if is_home or not isinstance(value, str)}
        return found | self.composed | {name: line(value, "override") for name, value in self.override.items() if is_home}

    def wanted_fields(self, environment):
        """The names that the project file uses, and that only a field can supply."""
        lines = self.lines(environment)
        composed = [parts for parts in lines.values() if isinstance(parts, list)]
        used = {part.name for parts in composed for part in parts if isinstance(part, Reference)}
        return {*used, *self.required} - {*lines, *(name for name, _, _ in self.all_secrets(environment))}

    def variables(self, environment, is_lenient=False):
        """If a composed value refers to a name that has no value, it raises `KeyError`, or leaves it out if `is_lenient`."""
        found, wanted_fields = self.lines(environment), self.wanted_fields(environment)
        for name, variable, fields in self.all_secrets(environment):
            # A hidden secret keeps only the fields that the project file asks for.
            kept = {key: fields[key] for key in fields.keys() & wanted_fields} if name in found else {name: variable, **fields}
            found = kept | found

        def final(name):
            if isinstance(found[name], Variable):
                return found[name]
            text, paths, names = "", frozenset(), frozenset()
            for part in found[name]:
                if isinstance(part, str):
                    text += part
                    continue
                used = final(part.name)
                if used.value is None:
                    raise KeyError(part.name)
                text += quote(used.value, safe="") if part.is_encoded else used.value
                paths, names = paths | used.paths, names | used.names | {part.name}
            return Variable(text, "composed", paths, names)

        variables = {}
        for name in found:
            with suppress(*([KeyError] if is_lenient else [])):
                variables[name] = final(name)
        return variables

    def values(self, environment, is_lenient=False):
        variables = self.variables(environment, is_lenient)
        return {name: variable.value for name, variable in variables.items() if variable.value is not None}

    def compared_values(self, environment):
        """What `diff` compares: the variables without the personal override, and without those that then lack a part."""
        return replace(self, override={}).values(environment, is_lenient=True)

    def listing(self, environment):
        """By name, the sources that names alone reveal, highest first. Fields are not among them."""
        sources = {}
        for name, variable, _ in self.all_secrets(environment):
            sources.setdefault(name, []).append(variable.source)
        is_home = environment == HOME
        env_file = [name for name, value in self.env_file.items() if is_home or not isinstance(value, str)]
        for kind, names in {
            "env_file": env_file,
            "composed": self.composed,
            "override": self.override if is_home else (),
        }.items():
            sources |= {name: [kind, *sources.get(name, [])] for name in names}
        return sources

    def possible_owners(self, environment, names):
        """The secrets that could have one of these variables as a field. Only reading them can tell."""
        secrets = self.all_secrets(environment)
        return {variable.source for own, variable, _ in secrets if any(name.startswith(f"{own}_") for name in names)}

    def files(self):
        """The repository's files by name."""
        composed = [f"{name} = {json.dumps(as_template(parts))}" for name, parts in self.composed.items()]
        lines = [f"shared = {json.dumps(self.folders[:-1])}", f"required = {json.dumps(self.required)}", "[variables]", *composed]
        settings = {"version": 3, "environment": HOME, "folder": self.folders[-1], "keep_case": self.keep_case}
        settings |= {"env_files": ["team.env"]} if self.env_file else {}
        text = "\n".join([*(f"{name} = {json.dumps(value)}" for name, value in settings.items()), *lines, ""])
        env_files = {"team.env": self.env_file, ".holdfast.local.env": self.override}
        return {".holdfast.toml": text} | {name: as_dotenv(lines) for name, lines in env_files.items() if lines}


def random_project(seed):
    """A project below the folder `pSEED/`, in which nothing is missing or empty that must have a value."""
    rng = random.Random(seed)
    while True:
        # A later line can hide a secret whose field an earlier one uses.
        with suppress(KeyError):
            project = random_candidate(rng, f"p{seed}/")
            values = [project.values(environment)[name] for environment in ENVIRONMENTS for name in project.required]
            stored = project.secrets.values()
            if all(values) and all(
                any(path.startswith(folder) for path in paths) for paths in stored for folder in project.folders
            ):
                return project


def random_candidate(rng, root):
    # One shared folder may contain another.
    shared = rng.sample(["shared/", "shared/eu/", "platform/", "api-common/"], rng.choice([0, 1, 2, 2, 3]))
    project = Project(root, [root + folder for folder in (*shared, "api/")], keep_case=rng.random() < 0.15)
    add_secrets(rng, project)
    stored = sorted({name for environment in ENVIRONMENTS for name in project.variables(environment)})
    outside = f"{root}elsewhere/key"

    def lines(count):
        names = rng.sample(stored + OWN_NAMES, count)
        return {name: Reference(outside) if rng.random() < 0.3 else rng.choice(["local", "a b", "${PORT}"]) for name in names}

    project.env_file = lines(rng.choice([0, 0, 2]))
    add_composed(rng, project, rng.sample(stored + OWN_NAMES * 2, rng.randrange(6)))
    project.override = lines(rng.choice([0, 1, 3]))
    # An override of a part must flow into the composed value.
    parts = [part.name for parts in project.composed.values() for part in parts if isinstance(part, Reference)]
    project.override |= {name: "overridden/part" for name in parts[: rng.randrange(2)]}
    project.required = [name for name in everywhere(project) if rng.random() < 0.2]
    return project


def add_secrets(rng, project):
    project.secrets = {environment: {} for environment in ENVIRONMENTS}

    def add(environment, path, value):
        secrets = project.secrets[environment]
        if path not in secrets:
            secrets[path] = value
            if project.has_collision(environment):
                del secrets[path]

    for environment in ENVIRONMENTS:
        for path in ("elsewhere/key", "elsewhere/unused", "api/service-name"):
            add(environment, project.root + path, random_text(rng))
    for folder in project.folders:
        for name in rng.sample(NAMES + ["db", "mail"] * 2, rng.randrange(2, 7)):
            path, value = folder + random_spelling(rng, name), random_value(rng, name)
            for environment in ENVIRONMENTS:
                change = rng.choices(["none", "missing", "value", "spelling"], [6, 1, 2, 1])[0]
                if change != "missing":
                    spelled = folder + random_spelling(rng, name) if change == "spelling" else path
                    add(environment, spelled, random_value(rng, name) if change == "value" else value)


def add_composed(rng, project, names):
    """Each refers only to stored variables and earlier composed ones, so there is no cycle. The file has another order."""
    known = [name for name in everywhere(project) if name not in names]
    known += [name for name in known if project.variables(HOME)[name].is_field] * 4
    composed = {}
    for name in dict.fromkeys(names):
        references = [Reference(used, rng.random() < 0.5) for used in rng.choices(known, k=rng.randrange(4) if known else 0)]
        composed[name] = rng.sample([*references, *rng.sample(LITERALS, 2)], len(references) + rng.randrange(3))
        known += [name] * 3
    project.composed = dict(rng.sample(list(composed.items()), len(composed)))


def everywhere(project):
    return sorted(project.values(HOME).keys() & project.values(OTHER).keys())


def random_spelling(rng, name):
    return re.sub(" ", lambda _: rng.choice("-_./"), rng.choice([str.lower, str.upper, str.title])(name))


def random_value(rng, name):
    if name not in FIELDS or rng.random() < 0.15:
        return "" if rng.random() < 0.05 else random_text(rng)
    keys = rng.sample(FIELDS[name], rng.randint(1, len(FIELDS[name])))
    return {key: rng.choice([random_text(rng), random_text(rng), random_text(rng), 5432, True, None]) for key in keys}


def random_text(rng):
    return "".join(rng.sample(PIECES, 2)) + str(rng.randrange(10**6))


def as_text(value):
    if value is None or isinstance(value, str):
        return value
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def as_template(parts):
    def written(part):
        if isinstance(part, str):
            return part.replace("$", "$$")
        return f"${{{part.name}|url}}" if part.is_encoded else f"${{{part.name}}}"

    return "".join(map(written, parts))


def as_dotenv(lines):
    return "".join(
        f"{name}='{value}'\n" if isinstance(value, str) else f"{name}=holdfast:///{value.name}\n" for name, value in lines.items()
    )

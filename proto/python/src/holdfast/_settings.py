"""Finds the cluster and the credentials: arguments, environment variables, a development session, then the profile."""

import contextlib
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypeAlias, cast
from urllib.parse import urlsplit

from ._auth import CertificateLogin, Login
from ._errors import AccessDeniedError, SecretsManagementError, misconfigured
from ._files import config_directory, read_text, read_toml, state_directory, variable
from ._session import (
    PROJECT_FILE,
    RUN_MARKER,
    Project,
    SessionCache,
    find_project,
    find_session,
    has_ended_session,
    has_had_session,
    project_environment,
    project_settings,
)

File: TypeAlias = str | os.PathLike[str]

# What `holdfast run` sets HOLDFAST_TOKEN_FILE to, so that its program does not fall back to a stored, stronger token.
WITHHELD_TOKEN_FILE = "/dev/null/holdfast-run-needs--pass-token"
# The one environment in which a missing cluster or an empty project is usual.
DEVELOPMENT = "development"

_DEFAULT_ADDRESS = "https://127.0.0.1:7100"
_PROFILE_KEYS = ("addr", "ca_file", "token_file", "environment", "server_name")


@dataclass(frozen=True)
class Settings:
    addresses: Sequence[str] = ()
    environment: str | None = None
    token: str | None = field(default=None, repr=False)
    token_file: File | None = None
    login: Login | None = None
    ca_file: File | None = None
    cert_file: File | None = None
    key_file: File | None = None
    server_name: str | None = None
    is_local: bool = False
    renew_token: bool = False
    session: SessionCache | None = None
    project: Project | None = None

    @property
    def has_credentials(self) -> bool:
        return (self.token, self.token_file, self.login) != (None, None, None)


def discover(given: Settings, profile_file: File | None) -> Settings:
    """Completes the arguments. If nothing at all names a cluster or a credential, starts or finds the local server.

    In a project, the environment and the session are chosen as `holdfast run` chooses them.
    """
    if sum(value is not None for value in (given.token, given.token_file, given.login)) > 1:
        raise misconfigured("pass only one of token, token_file and login")
    # A profile that the caller names is an argument, so it wins over variables that may describe another cluster.
    layers = [given, _read_profile(profile_file), _from_variables()] if profile_file else [given, _from_variables(), _profile()]
    root = find_project()
    is_under_run = os.environ.get(RUN_MARKER, "").endswith(f":{root}")
    project = root and Project(root, has_named_environment=bool(_first(layers, "environment")) and not is_under_run)
    names_profile = bool(profile_file or variable("HOLDFAST_CONFIG"))
    if root and not profile_file:
        layers = _with_choices_of_run(root, *layers)

    addresses = _first(layers, "addresses") or [_DEFAULT_ADDRESS]
    names = ("environment", "ca_file", "cert_file", "key_file", "server_name")
    settings = replace(
        _credentials(layers), addresses=addresses, project=project, **{name: _first(layers, name) for name in names}
    )
    if not (_first(layers, "addresses") or settings.has_credentials or settings.ca_file or settings.cert_file or names_profile):
        return _local(settings.environment)
    if bool(settings.cert_file) != bool(settings.key_file):
        raise misconfigured("a client certificate needs both cert_file and key_file (HOLDFAST_CERT_FILE, HOLDFAST_KEY_FILE)")
    if isinstance(settings.login, CertificateLogin) and not settings.cert_file:
        raise misconfigured("CertificateLogin needs cert_file and key_file (HOLDFAST_CERT_FILE, HOLDFAST_KEY_FILE)")
    return replace(settings, environment=settings.environment or (root and project_environment(root)))


def _first(layers: Sequence[Settings], name: str) -> Any:
    return next((value for layer in layers if (value := getattr(layer, name))), None)


def _credentials(layers: Sequence[Settings]) -> Settings:
    last_login = Settings(token_file=_existing(_login_file("logins", layers)))
    fallback = Settings(token_file=_existing(state_directory() / "token"))
    return next((layer for layer in (*layers[:-1], last_login, layers[-1], fallback) if layer.has_credentials), Settings())


def _with_choices_of_run(root: Path, given: Settings, variables: Settings, profile: Settings) -> list[Settings]:
    """The layers, with the session or the environment that `holdfast run` would use. Given credentials are its --token-file."""
    chosen = given.environment or variables.environment
    has_named_profile = variable("HOLDFAST_CONFIG") is not None
    addresses = _first([given, variables, profile], "addresses") or [_DEFAULT_ADDRESS]
    session = None if given.has_credentials else _from_session()
    is_same_cluster = session and not set(addresses).isdisjoint(session.addresses)
    if session and (is_same_cluster or not (given.addresses or variables.addresses or has_named_profile)):
        wanted = chosen or project_environment(root)
        if wanted == session.environment and (not variables.has_credentials or _has_same_token(variables, session)):
            # A session's token is sent only to the session's own nodes.
            nodes = [address for address in given.addresses or variables.addresses if address in session.addresses]
            return [
                replace(given, addresses=nodes),
                replace(variables, addresses=(), token=None, token_file=None),
                session,
                profile,
            ]
        if not is_same_cluster:
            raise misconfigured(
                f"cannot read {wanted}: the development session does not apply, and your own settings are for another cluster; "
                "name the session's cluster with HOLDFAST_ADDR or HOLDFAST_CONFIG, or run `holdfast session end`"
            )
    if chosen:
        return [given, variables, profile]
    layers = [given, variables, profile]
    has_ended = not given.has_credentials and (has_ended_session(root) if session else has_had_session(root))
    if has_ended and not session and not variables.has_credentials and project_settings(root).get("policies"):
        message = f"the development session has ended, and the policies of {PROJECT_FILE} need one"
        advice = "run `holdfast session start`, or set HOLDFAST_ENV to use your own token"
        raise AccessDeniedError(f"{message}; {advice}", reason="unauthenticated")
    # A deployed checkout that names its profile must not switch to its developers' environment.
    if has_named_profile and profile.environment and not has_ended:
        return layers
    own = project_environment(root)
    if own and profile.environment not in (None, "", own) and not (has_named_profile or session or _is_person(layers)):
        raise misconfigured(
            f"cannot choose an environment: the saved profile names {profile.environment}, "
            f"and {root / PROJECT_FILE} names {own}; set HOLDFAST_ENV, or pass environment="
        )
    return [given, variables, Settings(environment=own), profile]


def _is_person(layers: Sequence[Settings]) -> bool:
    """Whether the credentials are those of a person's `holdfast login`. A workload's login stores no method."""
    credentials = _credentials(layers)
    is_login = not credentials.has_credentials or credentials.token_file == _login_file("logins", layers)
    return is_login and _login_file("login-methods", layers).exists()


def _has_same_token(variables: Settings, session: Settings) -> bool:
    """True under `run --pass-token` in a session."""
    with contextlib.suppress(SecretsManagementError):
        own, other = (layer.token or read_text(layer.token_file or "", "token file").strip() for layer in (variables, session))
        return own == other
    return False


def parse_addresses(addresses: str | Sequence[str] | None) -> list[str]:
    texts = addresses.split(",") if isinstance(addresses, str) else addresses or ()
    return [_address(text.strip()) for text in texts if text.strip()]


def _address(text: str) -> str:
    url = text if "://" in text else f"https://{text}"
    if "@" in url:
        raise misconfigured("an address must not contain a user name or password")
    try:
        parts = urlsplit(url)
        is_valid = bool(parts.hostname) and parts.port != 0 and not re.search(r"[\s\"'?#]", url)
    except ValueError:
        is_valid = False
    if not is_valid or not url.startswith("https://"):
        raise misconfigured(f"invalid address {text!r}; use https://HOST:PORT (Holdfast only accepts TLS)")
    return url.rstrip("/")


def _local(environment: str | None) -> Settings:
    # When a session expires, its application must not switch to an empty local store.
    if project := find_project():
        raise misconfigured(
            f"{project} has a .holdfast.toml but no active session or login; run `holdfast login URL`. "
            "If a session has expired, run `holdfast session start`"
        )
    switch = (variable("HOLDFAST_LOCAL") or "").lower()
    if switch in ("off", "0", "false", "no"):
        raise misconfigured("no cluster is configured and HOLDFAST_LOCAL is off; set HOLDFAST_ADDR or HOLDFAST_CONFIG")
    if switch not in ("", "on", "1", "true", "yes"):
        raise misconfigured(f"HOLDFAST_LOCAL must be on or off, not {switch!r}")
    # A deployment that has lost its address must not store its secrets where no other host finds them.
    if not switch and environment and environment != DEVELOPMENT:
        raise misconfigured(
            f"no cluster is configured for the environment {environment}; set HOLDFAST_ADDR or HOLDFAST_CONFIG. "
            "To keep its secrets on this machine, set HOLDFAST_LOCAL=on"
        )
    from .local import LocalServer

    profile = _read_profile(LocalServer().start().profile)
    return replace(profile, environment=environment or profile.environment, is_local=True)


def _from_variables() -> Settings:
    token = variable("HOLDFAST_TOKEN")
    return Settings(
        addresses=parse_addresses(variable("HOLDFAST_ADDR")),
        environment=variable("HOLDFAST_ENV"),
        token=token,
        token_file=None if token else variable("HOLDFAST_TOKEN_FILE"),
        ca_file=variable("HOLDFAST_CA_FILE"),
        cert_file=variable("HOLDFAST_CERT_FILE"),
        key_file=variable("HOLDFAST_KEY_FILE"),
    )


def _from_session() -> Settings | None:
    if (found := find_session()) is None:
        return None
    session, token_file = found
    connection = session["connection"]
    return Settings(
        addresses=parse_addresses(connection["addresses"]),
        environment=session["environment"],
        token_file=token_file,
        ca_file=connection.get("ca_file"),
        server_name=connection.get("server_name"),
        session=SessionCache(Path(session["root"]), Path(session["cache_file"])) if "cache_file" in session else None,
    )


def _profile() -> Settings:
    path = variable("HOLDFAST_CONFIG") or _existing(config_directory() / "client.toml")
    return _read_profile(path) if path else Settings()


def _read_profile(file: File) -> Settings:
    path = Path(file).expanduser().absolute()
    table = read_toml(path, "profile")
    for key, value in table.items():
        if key not in _PROFILE_KEYS:
            raise misconfigured(f"the profile {path} has the unknown key {key!r}; valid keys are {', '.join(_PROFILE_KEYS)}")
        items = cast("list[object]", value) if key == "addr" and isinstance(value, list) else [value]
        if not all(isinstance(item, str) for item in items):
            raise misconfigured(f"{key} in the profile {path} must be a quoted string")

    def beside(key: str) -> Path | None:
        if key not in table:
            return None
        name = os.path.expanduser(table[key])
        # The profile may be a symbolic link to the one in a kit.
        return _existing(path.parent / name) or _existing(path.resolve().parent / name) or path.parent / name

    return Settings(
        addresses=parse_addresses(table.get("addr")),
        environment=table.get("environment", "").strip(),
        token_file=beside("token_file"),
        ca_file=beside("ca_file"),
        server_name=table.get("server_name"),
    )


def _login_file(folder: str, layers: Sequence[Settings]) -> Path:
    """Where `holdfast login` keeps the token or the method for the cluster of these layers."""
    addresses: Sequence[str] = _first(layers, "addresses") or [_DEFAULT_ADDRESS]
    name = "+".join(sorted(re.sub(r"[^A-Za-z0-9.]", "_", address.removeprefix("https://")) for address in addresses))
    return state_directory() / folder / name[:200]


def _existing(path: Path) -> Path | None:
    return path if os.path.isfile(path) else None

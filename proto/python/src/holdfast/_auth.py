"""Login methods. Each describes one login request; `_tokens.py` sends it and renews the token."""

import os
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal, TypeAlias

from ._files import read_text

# A credential is text, a file that contains it, or a function that returns it. The last two are read again for each login.
Credential: TypeAlias = str | os.PathLike[str] | Callable[[], str]


class Login(ABC):
    """A way to obtain a token. The client logs in on first use, renews the token, and logs in again when it expires."""

    @abstractmethod
    def request(self) -> tuple[str, dict[str, str]]:
        """The last segment of `/api/v1/login/…` and the request body."""


@dataclass(frozen=True)
class PasswordLogin(Login):
    """A user's password, and the TOTP or recovery code if the user has a second factor."""

    user: str
    password: Credential = field(repr=False)
    code: Credential = field(default="", repr=False)

    def request(self) -> tuple[str, dict[str, str]]:
        return "password", {"user": self.user, "password": read_credential(self.password), "code": read_credential(self.code)}


@dataclass(frozen=True)
class MachineLogin(Login):
    """A machine's role ID and secret ID (AppRole in Vault)."""

    role_id: str
    secret_id: Credential = field(repr=False)

    def request(self) -> tuple[str, dict[str, str]]:
        return "machine", {"role_id": self.role_id, "secret_id": read_credential(self.secret_id).strip()}


@dataclass(frozen=True)
class CertificateLogin(Login):
    """The client's TLS certificate (`cert_file` and `key_file`). Without a role, the first one that matches is used."""

    role: str = ""

    def request(self) -> tuple[str, dict[str, str]]:
        return "certificate", {"role": self.role}


@dataclass(frozen=True)
class JwtLogin(Login):
    """A JWT of an issuer that the cluster trusts, such as the OIDC token of a CI job."""

    issuer: str
    jwt: Credential = field(repr=False)

    def request(self) -> tuple[str, dict[str, str]]:
        return "jwt", {"issuer": self.issuer, "jwt": read_credential(self.jwt).strip()}


@dataclass(frozen=True)
class KubernetesLogin(Login):
    """The pod's service account token. The file is read for each login, because the kubelet replaces it."""

    issuer: str
    token_file: str | os.PathLike[str] = "/var/run/secrets/kubernetes.io/serviceaccount/token"

    def request(self) -> tuple[str, dict[str, str]]:
        return JwtLogin(self.issuer, read_text(self.token_file, "service account token")).request()


@dataclass(frozen=True)
class CloudLogin(Login):
    """The workload's identity in its cloud, for an issuer of `holdfast issuer put --cloud`. Each login asks for a new token.

    `audience` is the issuer's: Azure needs one, and elsewhere it defaults to `holdfast`. AWS needs `holdfast-sdk[aws]`.
    """

    issuer: str
    cloud: Literal["aws", "azure", "gcp"]
    audience: str | None = None

    def request(self) -> tuple[str, dict[str, str]]:
        from ._cloud_identity import identity_token

        return JwtLogin(self.issuer, identity_token(self.cloud, self.audience)).request()


def read_credential(credential: Credential) -> str:
    if isinstance(credential, str):
        return credential
    if callable(credential):
        return credential()
    return read_text(credential, "credential file").removesuffix("\n")

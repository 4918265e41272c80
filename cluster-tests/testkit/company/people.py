"""The company's people and groups."""

import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

# Everyone's: in Holdfast, at the identity provider and in the directory.
PASSWORD = "correct horse battery staple"
Method = Literal["password", "oidc", "ldap"]


@dataclass
class Person:
    """One account. `name` is the user name, and names the home directory. A local user has only `name` and `groups`.

    >>> Person("ana", "oidc", ["sre"], amr=["pwd", "mfa"]).email
    'ana@example.org'
    """

    name: str
    method: Method
    groups: Sequence[str] = ()
    full_name: str = ""
    email: str = ""
    # These two are claims of the identity provider.
    email_verified: bool = True
    amr: Sequence[str] = ("pwd",)
    # The provider's `sub`, and the directory's `entryUUID`.
    subject: str = field(default_factory=lambda: str(uuid.uuid4()))

    def __post_init__(self) -> None:
        self.full_name = self.full_name or f"{self.name.title()} Example"
        self.email = self.email or f"{self.name}@example.org"


# Each group grants the policy of the same name. These are its flags of `holdfast policy put`; a starter policy has none.
Groups = Mapping[str, Sequence[str]]

GROUPS: Groups = {
    "developers": ["--allow=development:*:read,list,create,update"],
    "sre": ["--allow=production:*:read,list"],
}

# A local user, who has the starter policy `administrator`. She is in every group.
ADMINISTRATOR = "ada"


def default_people() -> list[Person]:
    return [
        Person("ana", "oidc", ["developers", "sre"], amr=["pwd", "mfa"]),
        Person("ben", "ldap", ["developers", "sre"]),
        Person("cleo", "password", ["developers", "sre"]),
        Person("dan", "oidc", ["developers"]),
    ]

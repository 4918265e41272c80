"""The npm package oidc-provider, as the company's identity provider."""

import json
import secrets
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from ..processes import TOOLS, program
from ..server import Server
from .certificates import Certificates
from .people import PASSWORD, Person

LIBRARY = TOOLS / "oidc-provider/node_modules/oidc-provider/lib/index.js"


class Provider(Server):
    """Has one confidential client. `crash` is an outage; after `start`, it has the same signing key."""

    kind = "oidc-provider"
    needs = ("node",)
    drops_root = False
    follows_fake_clock = True
    client_id = "holdfast"
    scopes = ("profile", "email", "groups")

    def __init__(self, certificates: Certificates, redirect_uris: Sequence[str], client_secret: str = "") -> None:
        super().__init__()
        # Another host name than Holdfast's, so that browsers treat it as another site.
        self.url, self.redirect_uris = f"https://127.0.0.1:{self.port}", redirect_uris
        self.client_secret = client_secret or secrets.token_urlsafe(24)
        self.client_secret_file = self.home / "client-secret"
        self.client_secret_file.write_text(self.client_secret)
        client = {"client_id": self.client_id, "client_secret": self.client_secret, "redirect_uris": redirect_uris}
        files = {"library": str(LIBRARY), "certificate": str(certificates.certificate), "key": str(certificates.key)}
        (self.home / "settings.json").write_text(
            json.dumps({"issuer": self.url, "client": client, "password": PASSWORD, **files})
        )

    @classmethod
    def is_installed(cls) -> bool:
        return super().is_installed() and LIBRARY.exists()

    def set_accounts(self, people: Sequence[Person]) -> None:
        """Applies from the next login on."""
        (self.home / "accounts.new").write_text(json.dumps([asdict(person) for person in people]))
        (self.home / "accounts.new").replace(self.home / "accounts.json")

    def command(self) -> list[str]:
        return [str(program("node")), str(Path(__file__).with_suffix(".mjs"))]

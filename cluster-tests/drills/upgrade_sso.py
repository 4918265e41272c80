"""Single sign-on for upgrade.sh, through the Vault API, which the older release has too.

serve HOME URL                 starts an OIDC provider, adds it to the cluster, prints "ready", and serves until SIGTERM
login HOME NAME BEGIN END      begins a login at one node's URL and ends it at another's. Prints the entity's id and the token
"""

import signal
import sys
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

from testkit.company import PASSWORD, Person, browser
from testkit.company.api import Api
from testkit.company.certificates import Certificates
from testkit.company.provider import Provider

# Nothing connects to it: the code is taken from the redirect.
CALLBACK = "http://localhost:8250/oidc/callback"


def serve(home: Path, url: str) -> None:
    signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit())
    certificates = Certificates(home / "provider")
    provider = Provider(certificates, [CALLBACK])
    provider.set_accounts([Person(name, "oidc", ["staff"]) for name in ("ana", "ben")])
    with provider:
        root = Api(url, home / "kit/ca.pem", (home / "kit/root-token").read_text().strip())
        root.call("POST", "/v1/sys/auth/oidc", {"type": "oidc"})
        client = {"oidc_client_id": provider.client_id, "oidc_client_secret": provider.client_secret}
        discovery = {"oidc_discovery_url": provider.url, "oidc_discovery_ca_pem": certificates.ca_file.read_text()}
        root.call("POST", "/v1/auth/oidc/config", {"default_role": "people", **discovery, **client})
        claims = {"user_claim": "sub", "groups_claim": "groups", "oidc_scopes": provider.scopes}
        root.call("POST", "/v1/auth/oidc/role/people", {"allowed_redirect_uris": [CALLBACK], "token_ttl": "8h", **claims})
        print("ready", flush=True)
        signal.pause()


def login(home: Path, name: str, begin: str, end: str) -> None:
    ca_file = home / "kit/ca.pem"
    begun = Api(begin, ca_file).call("POST", "/v1/auth/oidc/oidc/auth_url", {"redirect_uri": CALLBACK})
    redirect = browser.sign_in(begun["data"]["auth_url"], name, PASSWORD, home / "provider/ca.pem")
    query = urlencode([pair for pair in parse_qsl(urlsplit(redirect).query) if pair[0] in ("code", "state")])
    auth = Api(end, ca_file).call("GET", f"/v1/auth/oidc/oidc/callback?{query}")["auth"]
    assert auth["entity_id"], f"{name} has no entity"
    print(auth["entity_id"], auth["client_token"])


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["serve", folder, address]:
            serve(Path(folder), address)
        case ["login", folder, person, first, second]:
            login(Path(folder), person, first, second)
        case _:
            sys.exit(__doc__)

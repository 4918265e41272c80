"""What a person does in a browser to log in. As a program, it is the $BROWSER of the company's workstations.

Usage: browser.py CA_FILE NAME PASSWORD_FILE URL
"""

import ssl
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import parse_qsl, urlencode, urljoin, urlsplit
from urllib.request import HTTPCookieProcessor, HTTPHandler, HTTPSHandler, OpenerDirector

# The authorization endpoint, the form, its submission, and the endpoint again.
REQUESTS_MAX = 4


def sign_in(url: str, name: str, password: str, ca_file: Path) -> str:
    """Fills in the provider's form, and returns the address to which the provider then redirects."""
    # Without the default handlers, it follows no redirect and uses no proxy.
    browser = OpenerDirector()
    browser.add_handler(HTTPSHandler(context=ssl.create_default_context(cafile=ca_file)))
    browser.add_handler(HTTPCookieProcessor())
    provider, form = urlsplit(url).netloc, None
    for _ in range(REQUESTS_MAX):
        with browser.open(url, form, timeout=60) as response:
            if response.status >= 400:
                raise HTTPError(url, response.status, response.read().decode(), response.headers, None)
            location: str | None = response.headers["location"]
        form = None if location else urlencode({"login": name, "password": password}).encode()
        url = urljoin(url, location)
        if urlsplit(url).netloc != provider:
            return url
    raise OSError(f"the provider did not redirect {name} back to the application")


def cancellation(url: str, error: OSError) -> str:
    """The address that ends a login which would otherwise wait for its browser, and tells it why."""
    request = dict(parse_qsl(urlsplit(url).query))
    answer = {"error": "access_denied", "error_description": f"the test's browser failed: {error}", "state": request["state"]}
    return f"{request['redirect_uri']}?{urlencode(answer)}"


if __name__ == "__main__":
    ca, account, password_file, start = sys.argv[1:]
    try:
        end = sign_in(start, account, Path(password_file).read_text(), Path(ca))
    except OSError as failure:
        end = cancellation(start, failure)
    callback = OpenerDirector()
    callback.add_handler(HTTPHandler())
    callback.open(end, timeout=60).read()

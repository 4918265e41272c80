"""An authenticator app (RFC 6238)."""

import base64
import hmac
from urllib.parse import parse_qs, urlsplit

from .fake_clock import FakeClock


def totp_code(uri: str, steps_ahead: int = 0) -> str:
    """The code for an `otpauth:` URI. A code works once, so a second one within 30 seconds needs `steps_ahead=1`."""
    key = base64.b32decode(parse_qs(urlsplit(uri).query)["secret"][0])
    digest = hmac.digest(key, (FakeClock.now() // 30 + steps_ahead).to_bytes(8, "big"), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4], 'big') & 0x7FFFFFFF) % 1_000_000:06}"

"""Random text from patterns such as `key-<hex:32>`, so that no source file holds anything that looks like a credential."""

import base64
import json
import re
import string
from random import Random

ALNUM = string.digits + string.ascii_uppercase + string.ascii_lowercase
ALPHABETS = {
    "alnum": ALNUM,
    "alpha": string.ascii_letters,
    "b32": string.ascii_uppercase + "234567",
    "b64": ALNUM + "+/",
    "digit": string.digits,
    "hex": "0123456789abcdef",
    "HEX": "0123456789ABCDEF",
    "lower": string.ascii_lowercase + string.digits,
    "upper": string.ascii_uppercase + string.digits,
    "url": ALNUM + "-_",
    "symbol": ALNUM + "!%*^~+-_",
}


def expand(rng: Random, pattern: str) -> str:
    """Replaces each `<alphabet:length>`, `<uuid>` and `<bytes:count>` (as base64) with random text."""

    def draw(match: re.Match[str]) -> str:
        name, count = match[1], int(match[2] or 0)
        if name == "uuid":
            return expand(rng, "<hex:8>-<hex:4>-4<hex:3>-a<hex:3>-<hex:12>")
        if name == "bytes":
            return b64(rng.randbytes(count))
        return "".join(rng.choices(ALPHABETS[name], k=count))

    return re.sub(rf"<(uuid|bytes|{'|'.join(ALPHABETS)})(?::(\d+))?>", draw, pattern)


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def b64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def json_segment(value: object) -> str:
    return b64url(json.dumps(value, separators=(",", ":")).encode())


def in_base(number: int, digits: str, width: int) -> str:
    return "".join(digits[number // len(digits) ** place % len(digits)] for place in reversed(range(width)))


def armor(label: str, data: bytes, width: int = 64, head: str = "", tail: str = "") -> str:
    """A PEM or OpenPGP block."""
    text, dashes = b64(data), "-" * 5
    body = "\n".join(text[start : start + width] for start in range(0, len(text), width))
    return f"{dashes}BEGIN {label}{dashes}\n{head}{body}\n{tail}{dashes}END {label}{dashes}"

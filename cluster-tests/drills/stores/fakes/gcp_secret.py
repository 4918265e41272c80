"""One secret at Google: its versions, labels and annotations, and their limits."""

import base64
import re
import secrets
from dataclasses import dataclass, field
from datetime import UTC, datetime

from .service import Json, Refusal, reply

MAX_VALUE_BYTES = 64 * 1024
MAX_LABELS = 64
MAX_ANNOTATION_BYTES = 16 * 1024
MAX_ALIASES = 50
MUTABLE_FIELDS = (
    "labels",
    "annotations",
    "versionAliases",
    "topics",
    "rotation",
    "versionDestroyTtl",
    "customerManagedEncryption",
)
STATUS_CODES = {
    "INVALID_ARGUMENT": 400,
    "FAILED_PRECONDITION": 400,
    "UNAUTHENTICATED": 401,
    "PERMISSION_DENIED": 403,
    "NOT_FOUND": 404,
    "ALREADY_EXISTS": 409,
    "RESOURCE_EXHAUSTED": 429,
    "UNAVAILABLE": 503,
}


def new_etag() -> str:
    return f'"{secrets.token_hex(7)}"'


@dataclass
class Version:
    name: str
    value: bytes
    created: float
    has_checksum: bool = False
    state: str = "ENABLED"
    etag: str = field(default_factory=new_etag)

    def describe(self) -> Json:
        checksum = {"clientSpecifiedPayloadChecksum": True} if self.has_checksum else {}
        return {"name": self.name, "createTime": timestamp(self.created), "state": self.state, "etag": self.etag, **checksum}


@dataclass
class Secret:
    # With the project's number, whatever the request used.
    name: str
    created: float
    settings: Json
    versions: list[Version] = field(default_factory=list[Version])
    # A new version does not change it.
    etag: str = field(default_factory=new_etag)

    def add(self, value: bytes, now: float, has_checksum: bool = False) -> Version:
        self.versions.append(Version(f"{self.name}/versions/{len(self.versions) + 1}", value, now, has_checksum))
        return self.versions[-1]

    def describe(self) -> Json:
        settings = {key: value for key, value in self.settings.items() if value}
        return {"name": self.name, "createTime": timestamp(self.created), "etag": self.etag, **settings}


def error(status: str, message: str, reason: str = "") -> Refusal:
    body: Json = {"code": STATUS_CODES[status], "message": message, "status": status}
    if reason:
        body["details"] = [{"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": reason, "domain": "googleapis.com"}]
    return Refusal(reply({"error": body}, STATUS_CODES[status]))


def check_etag(given: str | None, actual: str) -> None:
    if given and given != actual:
        raise error("FAILED_PRECONDITION", "The etag provided in the request does not match the resource's current etag.")


def check_settings(settings: Json) -> None:
    labels: dict[str, str] = settings.get("labels", {})
    annotations: dict[str, str] = settings.get("annotations", {})
    are_valid = all(re.fullmatch(r"[a-z][a-z0-9_-]{0,62}=[a-z0-9_-]{0,63}", f"{key}={value}") for key, value in labels.items())
    if len(labels) > MAX_LABELS or not are_valid:
        raise error("INVALID_ARGUMENT", "Invalid labels: at most 64, of lower-case letters, digits, - and _, 63 characters each.")
    are_valid = all(re.fullmatch(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?", key) for key in annotations)
    if sum(len((key + value).encode()) for key, value in annotations.items()) >= MAX_ANNOTATION_BYTES or not are_valid:
        raise error("INVALID_ARGUMENT", "Invalid annotations: a key is invalid, or they have 16 KiB or more.")
    if len(settings.get("versionAliases", {})) > MAX_ALIASES:
        raise error("INVALID_ARGUMENT", f"A secret can have at most {MAX_ALIASES} aliases.")


def parse_payload(payload: Json) -> bytes:
    try:
        value = base64.b64decode(payload.get("data", "").replace("-", "+").replace("_", "/").rstrip("=") + "==")
    except ValueError:
        raise error("INVALID_ARGUMENT", "Invalid value at 'payload.data' (TYPE_BYTES), Base64 decoding failed.") from None
    if payload.keys() - {"data", "dataCrc32c"} or not 1 <= len(value) <= MAX_VALUE_BYTES:
        raise error("INVALID_ARGUMENT", f"The payload must have 1 to {MAX_VALUE_BYTES} bytes of data, and no unknown field.")
    if "dataCrc32c" in payload and int(payload["dataCrc32c"]) != crc32c(value):
        raise error("INVALID_ARGUMENT", "Checksum mismatch.")
    return value


def crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF


def timestamp(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")

"""Where Holdfast keeps a user's files, and text files as editors and shells save them."""

import codecs
import contextlib
import os
import stat
from collections.abc import Generator
from pathlib import Path
from typing import Any

from ._errors import misconfigured

_SIZE_BYTES_MAX = 1 << 20
_UTF16_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def variable(name: str) -> str | None:
    """An environment variable. An empty one is not set; Compose writes `${X:-}` for that."""
    return os.environ.get(name, "").strip() or None


def state_directory() -> Path:
    return Path(variable("XDG_STATE_HOME") or os.path.expanduser("~/.local/state"), "holdfast")


def config_directory() -> Path:
    return Path(variable("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "holdfast")


def read_text(path: str | os.PathLike[str], what: str) -> str:
    """Reads a text file with any line endings."""
    return read_verbatim(path, what).replace("\r\n", "\n").replace("\r", "\n")


def read_token_file(path: str) -> str:
    """Like SSH, it refuses a file of this user that others can read. A mounted secret has the mode that its platform chose."""
    # `read_text` reports a file that cannot be read.
    with contextlib.suppress(OSError):
        found = os.stat(path)
        is_own = hasattr(os, "geteuid") and found.st_uid == os.geteuid()
        if is_own and stat.S_ISREG(found.st_mode) and found.st_mode & 0o077 and not _is_mounted_secret(path):
            raise misconfigured(
                f"cannot use the token in {path}: other users can read the file (mode {stat.S_IMODE(found.st_mode):04o}); "
                f"run `chmod 600 {path}`; if others may have read it, revoke the token"
            )
    return read_text(path, "token file")


def _is_mounted_secret(path: str) -> bool:
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY) or Path(path).resolve().is_relative_to("/run/secrets")


def read_verbatim(path: str | os.PathLike[str], what: str) -> str:
    """Reads a text file, and keeps its line endings."""
    try:
        with open(path, "rb") as file:
            content = file.read(_SIZE_BYTES_MAX + 1)
    except OSError as error:
        raise misconfigured(f"cannot read the {what} {path}: {error.strerror}") from None
    if len(content) > _SIZE_BYTES_MAX:
        raise misconfigured(f"the {what} {path} is larger than 1 MiB")
    return decode_text(content, f"the {what} {path}")


def decode_text(content: bytes, source: str) -> str:
    """Decodes UTF-8, or UTF-16 with a byte-order mark, as the command line does. No encoding is guessed."""
    is_utf16 = content.startswith(_UTF16_MARKS)
    try:
        text = content.decode("utf-16" if is_utf16 else "utf-8-sig")
    except UnicodeDecodeError:
        text = None
    if text is not None and "\0" not in text:
        return text
    if text is not None or (not is_utf16 and b"\0" in content):
        cause = "contains a zero byte, so it is binary, UTF-32, or UTF-16 without a byte-order mark"
    elif is_utf16:
        cause = "is damaged UTF-16"
    else:
        cause = "is not UTF-8, but binary or an older encoding such as Windows-1252"
    raise misconfigured(f"{source} {cause}; save it as UTF-8")


def read_toml(path: Path, what: str) -> dict[str, Any]:
    import tomllib

    try:
        return tomllib.loads(read_text(path, what))
    except tomllib.TOMLDecodeError as error:
        raise misconfigured(f"the {what} {path} is not valid TOML: {error}") from None


@contextlib.contextmanager
def locked(path: Path) -> Generator[None]:
    """Excludes other threads and processes."""
    import fcntl

    with open(path, "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            yield
        finally:
            # A child that was forked meanwhile shares the descriptor, so closing it would not be enough.
            fcntl.flock(lock, fcntl.LOCK_UN)

"""The passphrase of the local server. A server that is already unsealed does not check one, so a salted hash does."""

import functools
import hashlib
import hmac
import os
from pathlib import Path

MASTER_KEY = "FEDZK_ENCRYPTION_MASTER_KEY"
_SALT_BYTES = 16


class Verifier:
    def __init__(self, file: Path) -> None:
        self._file = file

    def save(self, key: str) -> None:
        salt, draft = os.urandom(_SALT_BYTES), self._file.with_suffix(".new")
        # The hash allows guessing the key offline.
        draft.unlink(missing_ok=True)
        draft.touch(mode=0o600)
        draft.write_bytes(salt + _hash(key, salt))
        draft.replace(self._file)

    def accepts(self, key: str) -> bool:
        """Without a saved hash, the next unsealing is the first check."""
        if not self._file.exists():
            return True
        saved = self._file.read_bytes()
        return hmac.compare_digest(saved[_SALT_BYTES:], _hash(key, saved[:_SALT_BYTES]))


@functools.lru_cache(maxsize=1)
def _hash(key: str, salt: bytes) -> bytes:
    # A guess costs 64 MiB, as it does against the seal's Argon2id.
    return hashlib.scrypt(os.fsencode(key), salt=salt, n=2**16, r=8, p=1, maxmem=2**27, dklen=32)

"""Private keys with the structure of real ones. They protect nothing."""

import struct
from collections.abc import Callable
from random import Random

from patterns import armor, b64

BECH32 = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
PRIVATE = "PRIVATE KEY"


def der(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    size = len(body).to_bytes((len(body).bit_length() + 7) // 8 or 1, "big")
    return bytes([tag]) + (size if len(body) < 128 else bytes([128 + len(size)]) + size) + body


def integer(number: int) -> bytes:
    return der(2, number.to_bytes(number.bit_length() // 8 + 1, "big"))


def prime(rng: Random, bits: int) -> int:
    while True:
        number = rng.getrandbits(bits) | 3 << (bits - 2) | 1
        if all(number % small for small in range(3, 500, 2)) and number % 65537 != 1 and pow(2, number - 1, number) == 1:
            return number


def rsa(rng: Random) -> bytes:
    p, q = prime(rng, 512), prime(rng, 512)
    d = pow(65537, -1, (p - 1) * (q - 1))
    return der(0x30, *map(integer, [0, p * q, 65537, d, p, q, d % (p - 1), d % (q - 1), pow(q, -1, p)]))


def pkcs8_rsa(rng: Random) -> str:
    return armor(PRIVATE, der(0x30, integer(0), bytes.fromhex("300d06092a864886f70d0101010500"), der(4, rsa(rng))))


def sec1(rng: Random) -> str:
    curve, point = der(0xA0, bytes.fromhex("06082a8648ce3d030107")), der(0xA1, der(3, b"\0\4" + rng.randbytes(64)))
    return armor(f"EC {PRIVATE}", der(0x30, integer(1), der(4, rng.randbytes(32)), curve, point))


def ssh_strings(*parts: bytes) -> bytes:
    return b"".join(struct.pack(">I", len(part)) + part for part in parts)


def openssh(rng: Random) -> str:
    point = rng.randbytes(32)
    public = ssh_strings(b"ssh-ed25519", point)
    private = rng.randbytes(4) * 2 + public + ssh_strings(rng.randbytes(32) + point, b"deploy@build")
    private += bytes(range(1, -len(private) % 8 + 1))
    head = b"openssh-key-v1\0" + ssh_strings(b"none", b"none", b"") + struct.pack(">I", 1)
    return armor(f"OPENSSH {PRIVATE}", head + ssh_strings(public, private), 70)


def putty(rng: Random) -> str:
    public = b64(ssh_strings(b"ssh-ed25519", rng.randbytes(32)))
    lines = ["PuTTY-User-Key-File-" + "3: ssh-ed25519", "Encryption: none", "Comment: deploy", "Public-Lines: 2"]
    lines += [public[:64], public[64:], "Private-Lines: 1", b64(ssh_strings(rng.randbytes(32)))]
    return "\n".join([*lines, f"Private-MAC: {rng.randbytes(32).hex()}"])


def openpgp(rng: Random) -> str:
    secret = b"\1\0" + bytes([128 | rng.getrandbits(7)]) + rng.randbytes(31)
    public = b"\4\x65" + rng.randbytes(3) + bytes.fromhex("16092b06010401da470f01010740") + rng.randbytes(32)
    key = public + b"\0" + secret + struct.pack(">H", sum(secret))
    user = b"Releases <releases@shop.internal>"
    data = bytes([0x94, len(key)]) + key + bytes([0xB4, len(user)]) + user + b"\x88\x90\4\x13\x16\x0a" + rng.randbytes(140)
    crc = 0xB704CE
    for byte in data:
        crc ^= byte << 16
        for _ in range(8):
            crc = crc << 1 ^ (0x1864CFB if crc & 0x800000 else 0)
    return armor(f"PGP {PRIVATE} BLOCK", data, head="\n", tail=f"={b64(crc.to_bytes(3, 'big'))}\n")


def bech32(prefix: str, data: bytes) -> str:
    """The BIP 173 text of 32 bytes."""
    number = int.from_bytes(data, "big") << 4
    groups = [number >> 5 * place & 31 for place in reversed(range(52))]
    check = 1
    for value in [*(ord(c) >> 5 for c in prefix), 0, *(ord(c) & 31 for c in prefix), *groups, *[0] * 6]:
        top, check = check >> 25, (check & 0x1FFFFFF) << 5 ^ value
        for bit, term in enumerate([0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3]):
            check ^= term if top >> bit & 1 else 0
    groups += [(check ^ 1) >> 5 * place & 31 for place in reversed(range(6))]
    return prefix + "1" + "".join(BECH32[group] for group in groups)


KEYS: dict[str, Callable[[Random], str]] = {
    "rsa-pkcs1": lambda rng: armor(f"RSA {PRIVATE}", rsa(rng)),
    "rsa-pkcs8": pkcs8_rsa,
    "ed25519-pkcs8": lambda rng: armor(PRIVATE, bytes.fromhex("302e020100300506032b657004220420") + rng.randbytes(32)),
    "ec-sec1": sec1,
    "openssh": openssh,
    "putty": putty,
    "openpgp": openpgp,
}

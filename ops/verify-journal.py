#!/usr/bin/env python3
"""Checks a journal bundle of Holdfast without any program of Holdfast.

    ops/verify-journal.py journal.hfj                      recompute the chain
    ops/verify-journal.py journal.hfj 90:4be1…             and compare it with a head that was kept elsewhere
    ops/verify-journal.py journal.hfj --records            print every record, one JSON object a line

Everything that the proof rests on is in this file: the form of a bundle, the form of a record, the chain and BLAKE3. It needs Python 3.8
and nothing else, and checks about 1,000 records a second. With the package `blake3` installed it is 50 times faster.
Exit codes: 0 the chain is whole, 1 it is not, 2 wrong usage.
"""
import json
import struct
import sys

# --- BLAKE3, after its specification (github.com/BLAKE3-team/BLAKE3-specs), in the mode that derives a key from a context ---
IV = (0x6A09E667, 0xBB67AE85, 0x3C6EF372, 0xA54FF53A, 0x510E527F, 0x9B05688C, 0x1F83D9AB, 0x5BE0CD19)
ORDER = (2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8)
CHUNK_START, CHUNK_END, PARENT, ROOT, CONTEXT, MATERIAL = 1, 2, 4, 8, 32, 64


def mix(v, a, b, c, d, x, y):
    for word, first, second in ((x, 16, 12), (y, 8, 7)):
        v[a] = (v[a] + v[b] + word) & 0xFFFFFFFF
        v[d] = rotate(v[d] ^ v[a], first)
        v[c] = (v[c] + v[d]) & 0xFFFFFFFF
        v[b] = rotate(v[b] ^ v[c], second)


def rotate(word, bits):
    return (word >> bits | word << (32 - bits)) & 0xFFFFFFFF


def compress(key, block, counter, length, flags):
    words = struct.unpack("<16I", block.ljust(64, b"\0"))
    v = [*key, *IV[:4], counter & 0xFFFFFFFF, counter >> 32, length, flags]
    for _ in range(7):
        for column in range(4):
            mix(v, column, 4 + column, 8 + column, 12 + column, words[2 * column], words[2 * column + 1])
        for turn in range(4):
            cells = turn, 4 + (turn + 1) % 4, 8 + (turn + 2) % 4, 12 + (turn + 3) % 4
            mix(v, *cells, words[8 + 2 * turn], words[9 + 2 * turn])
        words = [words[place] for place in ORDER]
    return tuple(v[place] ^ v[place + 8] for place in range(8))


def chunk(key, content, counter, flags, root):
    value, blocks = key, [content[at : at + 64] for at in range(0, len(content), 64)] or [b""]
    for number, block in enumerate(blocks):
        last = number == len(blocks) - 1
        extra = (CHUNK_START if number == 0 else 0) | ((CHUNK_END | root) if last else 0)
        value = compress(value, block, counter, len(block), flags | extra)
    return value


def tree(key, content, counter, flags, root):
    """Chunks of 1,024 bytes; the left half of a tree is the largest power of two of them that leaves something for the right."""
    if len(content) <= 1024:
        return chunk(key, content, counter, flags, root)
    left = 1024
    while left * 2 < len(content):
        left *= 2
    halves = tree(key, content[:left], counter, flags, 0) + tree(key, content[left:], counter + left // 1024, flags, 0)
    return compress(key, struct.pack("<16I", *halves), 0, 64, flags | PARENT | root)


def blake3_of(context):
    try:
        from blake3 import blake3
    except ImportError:
        key = tree(IV, context.encode(), 0, CONTEXT, ROOT)
        return lambda content: struct.pack("<8I", *tree(key, content, 0, MATERIAL, ROOT))
    return lambda content: blake3(content, derive_key_context=context).digest()


# --- the chain: each link stands for every record up to it ---
link_of = blake3_of("holdfast/v1/journal/chain")
genesis_of = blake3_of("holdfast/v1/journal/genesis")


def next_link(link, leaf):
    return link_of(link + struct.pack(">Q", len(leaf)) + leaf)


def genesis(cluster):
    return genesis_of(cluster + struct.pack(">I", 1))


# --- a record ---
FIXED = struct.Struct(">4s16sIQQHHQQQ12s16s")
OUTCOMES = ("done", "denied", "refused", "violation")


def record(leaf):
    magic, cluster, epoch, seq, stamp_us, operation, outcome, version, secret, policies, accessor, request = FIXED.unpack_from(leaf)
    if magic != b"HFL2":
        raise ValueError("not a record")
    found = {"seq": seq, "cluster": cluster.hex(), "epoch": epoch, "stamp_us": stamp_us, "operation": operation}
    found.update(outcome=OUTCOMES[outcome], version=version, secret_id=secret, policies=policies)
    found.update(accessor=accessor.hex(), request_id=request.hex())
    at = FIXED.size
    for name in ("actor", "source", "environment", "subject", "reason"):
        (length,) = struct.unpack_from(">I", leaf, at)
        found[name] = leaf[at + 4 : at + 4 + length].decode()
        at += 4 + length
    return found


# --- a bundle: a line of JSON, a check of it, frames, an end ---
FRAME = struct.Struct(">4sQI8s32s")


def check_of(content):
    """Finds damage on a disk, and proves nothing."""
    return next_link(bytes(32), content)[:8]


def frames(bundle):
    """The number, leaf and link of every record."""
    last = None
    while True:
        head = bundle.read(FRAME.size)
        if len(head) < FRAME.size:
            raise ValueError("the bundle is cut off")
        magic, seq, length, check, link = FRAME.unpack(head)
        if magic not in (b"HFR1", b"HFE1") or check != check_of(head[:16]) or length > 16 << 20:
            raise ValueError(f"the bundle is damaged at byte {bundle.tell() - FRAME.size}")
        if magic == b"HFE1":
            if length or last not in (None, (seq, link)):
                raise ValueError("the end marker does not match the last record")
            if bundle.read(1):
                raise ValueError("there are bytes after the end")
            return
        last = seq, link
        yield seq, bundle.read(length), link


def verify(path, kept, show):
    with open(path, "rb") as bundle:
        line = bundle.readline()[:-1]
        if bundle.readline() != check_of(line).hex().encode() + b"\n":
            raise ValueError("the header of the bundle is damaged")
        header = json.loads(line)
        cluster, expected = bytes.fromhex(header["cluster"]), header["first_seq"]
        link = genesis(cluster) if expected == 1 else header["before"] and bytes.fromhex(header["before"])
        if not link:
            raise ValueError(f"nothing is known before record {expected}: export the bundle from an earlier record")
        links = {expected - 1: link}
        for seq, leaf, claimed in frames(bundle):
            link = next_link(link, leaf)
            found = record(leaf)
            if link != claimed or (seq, found["seq"], found["cluster"]) != (expected, expected, header["cluster"]):
                raise ValueError(f"record {expected} was changed, removed or replaced")
            if kept and seq == kept[0]:
                links[seq] = link
            if show:
                print(json.dumps(found))
            expected += 1
    last = expected - 1
    links[last] = link
    if last != header["last_seq"]:
        raise ValueError(f"records {expected} to {header['last_seq']} are missing")
    if kept and links.get(kept[0]) != kept[1]:
        raise ValueError(f"the head that was kept for record {kept[0]} is not reached: the journal was rewritten, or ends before it")
    return header, last, link


def main(arguments):
    show = "--records" in arguments
    names = [argument for argument in arguments if argument != "--records"]
    try:
        path, *head = names
        seq, link = head[0].split(":") if head else (0, "")
        kept = (int(seq), bytes.fromhex(link)) if head else None
    except ValueError:
        print(__doc__, file=sys.stderr)
        return 2
    try:
        header, last, link = verify(path, kept, show)
    except (ValueError, KeyError, IndexError, struct.error) as error:
        print(f"not sound: {error}", file=sys.stderr)
        return 1
    what = f"records {header['first_seq']} to {last} of cluster {header['cluster']}"
    print(f"{what} are whole; the chain ends in {last}:{link.hex()}", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

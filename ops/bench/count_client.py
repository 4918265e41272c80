"""A gRPC client for count.py: one call at a time, each in one write, and no frames that depend on timing.

The Python SDK uses REST, and grpcio sends pings to estimate bandwidth, which would be counted as the work of a call.
"""

import io
import select
import socket
import ssl
import struct
import time
from pathlib import Path

from count_clock import Clock

DATA, HEADERS, RESET, SETTINGS, PING, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SETTING = 4
INITIAL_WINDOW_BYTES = 65_535
WINDOW_BYTES_MAX = 2**31 - 1
FRAME_BYTES_MAX = 16_384
TIMEOUT_SECONDS = 60
SILENCE_SECONDS = 0.03


class Client:
    """It ignores the server's flow control, so a request must be smaller than HTTP/2's initial window of 64 KiB.

    If all nodes sleep and there is no answer, the call waits for a timer, so the client advances their clock.
    """

    def __init__(self, address: str, ca_file: Path, clock: Clock) -> None:
        host, port = address.rsplit(":", 1)
        context = ssl.create_default_context(cafile=ca_file)
        context.set_alpn_protocols(["h2"])
        connection = socket.create_connection((host, int(port)), TIMEOUT_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket = context.wrap_socket(connection, server_hostname=host)
        self._clock = clock
        self._address = address
        self._stream = -1
        settings = _frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SETTING, WINDOW_BYTES_MAX))
        window = _frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES_MAX - INITIAL_WINDOW_BYTES))
        self._socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings + window)

    def call(self, method: str, request: bytes, token: str = "") -> bytes:
        """Calls a method such as `Secrets/Get`, and returns the encoded response."""
        self._stream += 2
        headers = {":method": "POST", ":scheme": "https", ":authority": self._address, ":path": f"/holdfast.v1.{method}"}
        headers |= {"content-type": "application/grpc", "te": "trailers"}
        if token:
            headers["authorization"] = f"Bearer {token}"
        block = b"".join(b"\0" + _literal(name) + _literal(value) for name, value in headers.items())
        frames = [_frame(HEADERS, END_HEADERS, self._stream, block)]
        body = struct.pack(">BI", 0, len(request)) + request
        for start in range(0, len(body), FRAME_BYTES_MAX):
            end = start + FRAME_BYTES_MAX
            frames.append(_frame(DATA, END_STREAM if end >= len(body) else 0, self._stream, body[start:end]))
        self._socket.sendall(b"".join(frames))
        # A failed call has a status, but no message.
        if not (response := self._receive()):
            raise RuntimeError(f"{self._address} refused {method}")
        return response[5:]

    def _receive(self) -> bytes:
        body = b""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            head = self._read(9, deadline)
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            payload = self._read(int.from_bytes(head[:3], "big"), deadline)
            if kind == GO_AWAY or (kind == RESET and stream == self._stream):
                raise RuntimeError(f"{self._address} ended the call before it answered")
            if kind in (SETTINGS, PING) and not flags & ACK:
                self._socket.sendall(_frame(kind, ACK, 0, payload if kind == PING else b""))
            if kind == DATA:
                body += payload
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                return body

    def _read(self, length: int, deadline: float) -> bytes:
        content = b""
        while len(content) < length:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{self._address} did not answer within {TIMEOUT_SECONDS} s")
            if not self._is_readable(SILENCE_SECONDS):
                self._clock.wait_until_asleep()
                if not self._is_readable(SILENCE_SECONDS):
                    self._clock.tick(microseconds=1000)
            elif part := self._socket.recv(length - len(content)):
                content += part
            else:
                raise RuntimeError(f"{self._address} closed the connection")
        return content

    def _is_readable(self, seconds: float) -> bool:
        return bool(self._socket.pending() or select.select([self._socket], [], [], seconds)[0])


def field(number: int, *parts: bytes | str) -> bytes:
    """Encodes a Protobuf field that is a string, bytes or a message."""
    content = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return _varint(number << 3 | 2) + _varint(len(content)) + content


def find_field(message: bytes, number: int) -> bytes:
    """The content of a field, or the encoding of an integer. No earlier field may have a fixed-size type."""
    rest = io.BytesIO(message)
    while rest.tell() < len(message):
        key = _read_varint(rest)
        value = _read_varint(rest)
        content = rest.read(value) if key & 7 == 2 else _varint(value)
        if key >> 3 == number:
            return content
    raise RuntimeError(f"a response has no field {number}")


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def _literal(text: str) -> bytes:
    """An HPACK string without Huffman coding."""
    length = bytes([len(text)]) if len(text) < 127 else b"\x7f" + _varint(len(text) - 127)
    return length + text.encode()


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _read_varint(stream: io.BytesIO) -> int:
    byte = stream.read(1)[0]
    return byte if byte < 128 else byte & 127 | _read_varint(stream) << 7

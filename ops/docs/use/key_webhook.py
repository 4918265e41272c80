#!/usr/bin/env python3
"""Lets Holdfast rotate the API keys of a vendor. The protocol is in ../reference/issued-keys.md.

    HOLDFAST_KEY=… python3 key_webhook.py --port 8443 --certificate server.pem --private-key server.key

`Vendor` keeps its keys in memory, so that the example runs by itself. Replace its four methods with calls to your vendor's API.
Without a certificate, this serves plain HTTP on the loopback address.
"""

import argparse
import hashlib
import hmac
import json
import os
import secrets
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]
BODY_BYTES_MAX = 64 * 1024
# Holdfast gives a request up after 10 seconds, and soon afterwards looks for a key that it may have created.
SIGNATURE_SECONDS_MAX = 15


class Refused(Exception):
    """Nothing was changed. The text is shown in Holdfast, so it must not contain a key."""


class Vendor:
    """The vendor's API. `user` is the schedule's `--user`, or else the path of the secret."""

    def __init__(self) -> None:
        self.keys: dict[str, Json] = {}

    def list_keys(self, user: str) -> list[Json]:
        """All keys of the user, each with the name that it was created with."""
        return [{"id": key_id, "label": key["name"]} for key_id, key in self.keys.items() if key["user"] == user]

    def create_key(self, user: str, name: str) -> tuple[str, str]:
        """The id and the value of a new key. Its name lets Holdfast find it if this reply is lost."""
        key_id, value = f"key_{secrets.token_hex(6)}", f"sk_{secrets.token_urlsafe(24)}"
        self.keys[key_id] = {"user": user, "name": name, "value": value}
        return key_id, value

    def identify(self, value: str) -> str | None:
        """Authenticates with a key, and returns its id if that works."""
        matching = (key_id for key_id, key in self.keys.items() if hmac.compare_digest(key["value"].encode(), value.encode()))
        return next(matching, None)

    def delete_key(self, user: str, key_id: str) -> None:
        """Succeeds if there is no such key."""
        if self.keys.get(key_id, {}).get("user") == user:
            del self.keys[key_id]


def take_step(vendor: Vendor, request: Json) -> Json:
    if request.get("schema") != "holdfast/v1/keys":
        raise Refused("this webhook issues keys: give its connection the kind key-webhook")
    match request["step"]:
        case "check":
            return {"missing": []}
        case "list":
            return {"keys": vendor.list_keys(request["user"])}
        case "issue":
            key_id, value = vendor.create_key(request["user"], request["label"])
            return {"id": key_id, "key": value}
        case "test":
            found = vendor.identify(request["key"])
            return {"works": True, "id": found} if found else {"works": False}
        case "revoke":
            vendor.delete_key(request["user"], request["id"])
            return {}
        case step:
            raise Refused(f"there is no step {step!r}")


def is_signed(key: bytes, timestamp: str, signature: str, body: bytes) -> bool:
    if not timestamp.isdecimal() or abs(time.time() - int(timestamp) / 1000) > SIGNATURE_SECONDS_MAX:
        return False
    expected = "v1=" + hmac.new(key, timestamp.encode() + b"." + body, hashlib.sha256).hexdigest()
    return hmac.compare_digest(expected.encode(), signature.encode())


class Webhook:
    """Checks and answers requests, one at a time."""

    def __init__(self, vendor: Vendor, signing_key: bytes) -> None:
        self.vendor, self.signing_key = vendor, signing_key
        self.lock = threading.Lock()
        # Signatures of recent `issue` requests, by time. A replayed one would hand a new key to whoever captured it.
        self.issued: dict[str, float] = {}

    def reply(self, timestamp: str, signature: str, body: bytes) -> tuple[int, bytes]:
        # The age is checked under the lock, so that a request that has waited too long creates no key.
        with self.lock:
            if not is_signed(self.signing_key, timestamp, signature, body):
                return 401, b'{"error": "the signature is wrong or old: compare the key and the clocks"}'
            try:
                request: Json = json.loads(body)
                if request.get("step") == "issue":
                    self.refuse_replay(signature)
                return 200, json.dumps(take_step(self.vendor, request)).encode()
            except Refused as refused:
                return 409, json.dumps({"error": str(refused)}).encode()

    def refuse_replay(self, signature: str) -> None:
        self.issued = {known: at for known, at in self.issued.items() if time.time() - at <= 2 * SIGNATURE_SECONDS_MAX}
        if signature in self.issued:
            raise Refused("this request was answered already")
        self.issued[signature] = time.time()


def handler(webhook: Webhook) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_POST(self) -> None:
            length = self.headers.get("content-length", "")
            if not length.isdecimal() or int(length) > BODY_BYTES_MAX:
                return self.answer(413, b'{"error": "the request has no length, or is too long"}')
            timestamp, signature = (self.headers.get(f"x-holdfast-{name}", "") for name in ("timestamp", "signature"))
            self.answer(*webhook.reply(timestamp, signature, self.rfile.read(int(length))))

        def do_GET(self) -> None:
            """Stands in for the vendor's service, which applications call with their key. Remove it from a real adapter."""
            with webhook.lock:
                key_id = webhook.vendor.identify(self.headers.get("authorization", "").removeprefix("Bearer "))
            self.answer(200 if key_id else 401, json.dumps({"id": key_id}).encode())

        def answer(self, status: int, body: bytes) -> None:
            self.send_response(status)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
            """Holdfast's audit log has the steps."""

    return Handler


def main() -> None:
    parser = argparse.ArgumentParser(description="Lets Holdfast rotate the API keys of a vendor.")
    parser.add_argument("--address", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=8443)
    parser.add_argument("--certificate")
    parser.add_argument("--private-key")
    options = parser.parse_args()
    signing_key = os.environ.get("HOLDFAST_KEY", "").encode()
    if not signing_key:
        parser.error("HOLDFAST_KEY is empty: it is the password in the connection's admin secret")
    if not options.certificate and options.address != "127.0.0.1":
        parser.error("another address needs --certificate, because replies contain keys")
    server = ThreadingHTTPServer((options.address, options.port), handler(Webhook(Vendor(), signing_key)))
    if options.certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(options.certificate, options.private_key)
        # The handshake happens in each connection's thread, so a silent client keeps nobody waiting.
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    print(f"listening on {options.address}:{server.server_port}", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()

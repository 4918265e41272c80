"""Where text ends up: the syntax around a value, and the encoding or container of its file."""

import base64
import gzip
import io
import json
import tarfile
import zipfile
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from urllib.parse import quote

from patterns import b64


@dataclass(frozen=True)
class File:
    name: str
    data: bytes
    lines: range | None
    """The lines of the labelled text. `None` in containers, where any line is accepted."""


def camel(name: str) -> str:
    first, *rest = name.lower().split("_")
    return first + "".join(word.capitalize() for word in rest)


Syntax = Callable[[str, str], tuple[str, str]]

# Each returns a file name and the text that assigns a value to a name.
ASSIGNMENTS: list[Syntax] = [
    lambda name, value: (".env", f"{name}={value}"),
    lambda name, value: ("deploy.sh", f"export {name}='{value}'"),
    lambda name, value: ("settings.py", f'{name} = "{value}"'),
    lambda name, value: ("client.js", f"const {camel(name)} = '{value}';"),
    lambda name, value: ("config.go", f'\t{camel(name)} := "{value}"'),
    lambda name, value: ("Config.java", f'    private static final String {name} = "{value}";'),
    lambda name, value: ("config.rs", f'const {name}: &str = "{value}";'),
    lambda name, value: ("config.php", f"    '{name.lower()}' => '{value}',"),
    lambda name, value: ("values.yaml", f'  {camel(name)}: "{value}"'),
    lambda name, value: ("compose.yml", f"    environment:\n      - {name}={value}"),
    lambda name, value: ("deployment.yaml", f'        - name: {name}\n          value: "{value}"'),
    lambda name, value: ("appsettings.json", json.dumps({"region": "eu", camel(name): value}, indent=2)),
    lambda name, value: ("application.properties", f"{name.lower().replace('_', '.')}={value}"),
    lambda name, value: ("prod.tfvars", f'{name.lower()} = "{value}"'),
    lambda name, value: ("web.config", f'<add key="{camel(name)}" value="{value.replace("&", "&amp;")}" />'),
    lambda name, value: ("Dockerfile", f'ENV {name}="{value}"'),
    lambda name, value: ("setup.ps1", f'$env:{name} = "{value}"'),
    lambda name, value: ("secret.yaml", f"kind: Secret\ndata:\n  {name}: {b64(value.encode())}"),
]

# For values that can be recognized without a name.
MENTIONS: list[Syntax] = [
    lambda _, value: ("NOTES.md", f"For staging, use `{value}` until Friday."),
    lambda _, value: ("worker.log", f"2026-03-02T10:14:07Z WARN retrying with {value} after status 429"),
    lambda _, value: ("access.log", f'10.0.4.7 "GET /login?next={quote(f"/hook?t={value}&v=2", safe="")} HTTP/1.1" 302'),
    lambda _, value: ("events.jsonl", json.dumps({"body": json.dumps({"args": ["sync", value]})}).replace("/", "\\/")),
    lambda _, value: ("export.csv", f"17,billing,{value},active"),
    lambda _, value: ("bundle.min.js", "function n(e){return e&&e.t}" * 300 + f'var c=new r("{value}");' + "n(c);" * 300),
    lambda _, value: ("old.py", f"# client = connect({value!r})"),
]

# For private keys.
BLOCKS: list[Callable[[str], tuple[str, str]]] = [
    lambda key: ("deploy.key", key),
    lambda key: ("values.yaml", "tls:\n  key: |\n" + "\n".join(f"    {line}" for line in key.split("\n"))),
    lambda key: ("account.json", json.dumps({"type": "service_account", "private_key": key + "\n"}, indent=2)),
    lambda key: ("signing.py", f'KEY = """{key}\n"""'),
    lambda key: ("tls.yaml", f"kind: Secret\ndata:\n  tls.key: {b64(key.encode())}"),
]

FILLER = ["", "# Reviewed for the spring release.", "# Retries use exponential back-off.", "# timeout: 30", "# See the runbook."]


def plain(rng: Random, name: str, text: str, encoding: str = "utf-8", newline: str = "\n") -> File:
    count = 0 if name.endswith((".json", ".jsonl", ".key", ".csv")) else rng.randrange(12)
    lines = [*rng.choices(FILLER, k=count), *text.split("\n"), *rng.choices(FILLER, k=count), ""]
    return File(name, newline.join(lines).encode(encoding), range(count + 1, count + text.count("\n") + 2))


def zipped(name: str, data: bytes) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        archive.writestr(zipfile.ZipInfo(f"conf/{name}"), data, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()


def tarred(name: str, data: bytes) -> bytes:
    buffer, member = io.BytesIO(), tarfile.TarInfo(f"etc/{name}")
    member.size = len(data)
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        archive.addfile(member, io.BytesIO(data))
    return buffer.getvalue()


def notebook(text: str) -> bytes:
    output = {"output_type": "stream", "name": "stdout", "text": (text + "\n").splitlines(keepends=True)}
    cell = {"cell_type": "code", "source": ["!cat config"], "outputs": [output]}
    return json.dumps({"cells": [cell], "nbformat": 4}, indent=1).encode()


def deep_in_log(text: str) -> File:
    count = 30_000
    data = ("2026-03-02T10:14:07Z INFO order accepted\n" * count + text + "\n").encode()
    return File("build.log", data, range(count + 1, count + text.count("\n") + 2))


CONTAINERS: dict[str, Callable[[Random, str, str], File]] = {
    "crlf": lambda rng, name, text: plain(rng, name, text, "utf-8-sig", "\r\n"),
    "utf-16": lambda rng, name, text: plain(rng, name, text, "utf-16", "\r\n"),
    "utf-16-no-bom": lambda rng, name, text: plain(rng, name, text, rng.choice(["utf-16-le", "utf-16-be"])),
    "base64": lambda _, __, text: File("instance.yaml", f"user_data: {b64(text.encode())}\n".encode(), None),
    "wrapped-base64": lambda rng, name, text: File(f"{name}.b64", base64.encodebytes(plain(rng, name, text).data), None),
    "zip": lambda _, name, text: File("backup.zip", zipped(name, text.encode()), None),
    "nested-zip": lambda _, name, text: File("app.war", zipped("core.jar", zipped(name, text.encode())), None),
    "tar": lambda _, name, text: File("layer.tar", tarred(name, text.encode()), None),
    "tar-gz": lambda _, name, text: File("etc.tar.gz", gzip.compress(tarred(name, text.encode()), mtime=0), None),
    "notebook": lambda _, __, text: File("analysis.ipynb", notebook(text), None),
    "binary": lambda rng, _, text: File("cache.db", b"\0".join([rng.randbytes(900), text.encode(), rng.randbytes(900)]), None),
    "large": lambda _, __, text: deep_in_log(text),
}

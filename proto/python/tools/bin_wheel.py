#!/usr/bin/env python3
"""Packs holdfast and holdfastd into the wheel holdfast-bin, which installs them into an environment's bin directory."""

import argparse
import base64
import hashlib
import platform
import re
import subprocess
import zipfile
from pathlib import Path

_PROGRAMS = ("holdfast", "holdfastd")
# The libraries that every manylinux system provides (PEP 600), as far as the programs use them.
_STANDARD_LIBRARY = re.compile(r"(libc|libm|libdl|librt|libpthread|libgcc_s|ld-linux[\w-]*)\.so\.\d+")


def platform_tag(programs: list[Path], target: str | None) -> str:
    """The oldest glibc that has every symbol that the programs need, or Rust's oldest macOS."""
    machine = target.split("-")[0] if target else platform.machine()
    if target.endswith("-darwin") if target else platform.system() == "Darwin":
        return f"macosx_11_0_{machine.replace('aarch64', 'arm64')}"
    headers = subprocess.check_output(["objdump", "-p", *programs], text=True)
    minors = [int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", headers)]
    is_portable = minors and all(_STANDARD_LIBRARY.fullmatch(name) for name in re.findall(r"NEEDED\s+(\S+)", headers))
    return f"manylinux_2_{max(minors)}_{machine}" if is_portable else f"linux_{machine}"


def build(directory: Path, out: Path, version: str, licenses: list[Path], compression: int, *, target: str | None) -> Path:
    programs = [directory / name for name in _PROGRAMS]
    name, tag = f"holdfast_bin-{version}", f"py3-none-{platform_tag(programs, target)}"
    metadata = [
        "Metadata-Version: 2.4",
        "Name: holdfast-bin",
        f"Version: {version}",
        "Summary: The Holdfast secrets manager: the server holdfastd and the CLI holdfast",
        *(f"License-File: {file.name}" for file in licenses),
    ]
    files = {f"{name}.data/scripts/{program.name}": program.read_bytes() for program in programs}
    files |= {f"{name}.dist-info/licenses/{file.name}": file.read_bytes() for file in licenses}
    files[f"{name}.dist-info/METADATA"] = "\n".join([*metadata, ""]).encode()
    files[f"{name}.dist-info/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: holdfast\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    record = [f"{path},sha256={_digest(content)},{len(content)}\n" for path, content in files.items()]
    files[f"{name}.dist-info/RECORD"] = "".join([*record, f"{name}.dist-info/RECORD,,\n"]).encode()

    for earlier in out.glob("holdfast_bin-*.whl"):
        earlier.unlink()
    wheel = out / f"{name}-{tag}.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (0o100755 if "/scripts/" in path else 0o100644) << 16
            archive.writestr(entry, content, compression)
    return wheel


def _digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory that contains both programs")
    parser.add_argument("out", type=Path, help="the directory for the wheel")
    parser.add_argument("version")
    parser.add_argument("--licenses", type=Path, metavar="DIR", help="the directory with LICENSE and THIRD-PARTY-NOTICES")
    parser.add_argument("--target", help="the Rust target of the programs (default: this machine)")
    parser.add_argument("--uncompressed", action="store_true", help="faster, for tests")
    options = parser.parse_args()
    compression = zipfile.ZIP_STORED if options.uncompressed else zipfile.ZIP_DEFLATED
    licenses = [file for name in ("LICENSE*", "*NOTICES") for file in options.licenses.glob(name)] if options.licenses else []
    print(build(options.programs, options.out, options.version, licenses, compression, target=options.target))


if __name__ == "__main__":
    main()

"""The company's certificate authority (CA), which is not the cluster's."""

import subprocess
from collections.abc import Sequence
from pathlib import Path

from ..fake_clock import FakeClock


class Certificates:
    """A CA, and one server certificate for the `hosts` and 127.0.0.1, in a new `folder`."""

    def __init__(self, folder: Path, hosts: Sequence[str] = ("localhost",)) -> None:
        folder.mkdir()
        self.ca_file, self.certificate, self.key = folder / "ca.pem", folder / "server.pem", folder / "server.pem.key"
        ca_key = folder / "ca.key"
        _create("Example CA", self.ca_file, ca_key, "-addext", "keyUsage=critical,keyCertSign")
        names = "".join(f"DNS:{host}," for host in hosts)
        extensions = ["basicConstraints=CA:FALSE", "extendedKeyUsage=serverAuth", f"subjectAltName={names}IP:127.0.0.1"]
        flags = [word for extension in extensions for word in ("-addext", extension)]
        _create(hosts[0], self.certificate, self.key, "-CA", self.ca_file, "-CAkey", ca_key, *flags)


def _create(name: str, certificate: Path, key: Path, *flags: str | Path) -> None:
    # Renewing these is not the job of Holdfast, so they outlast a test that moves the clock.
    days = "5000" if FakeClock.variables else "200"
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", days]
    subprocess.run(
        [*request, "-subj", f"/CN={name}", "-out", certificate, "-keyout", key, *flags], check=True, capture_output=True
    )

"""A value for every common setting that neither the defaults nor an installation give it."""

import re
import subprocess
from pathlib import Path

from testkit import REPOSITORY, FakeWitness
from testkit.company.certificates import Certificates

DAY_MS = 86_400_000
CONSTANTS = {
    "backup.continuous_every_ms": 300,
    "backup.drill_every_ms": 8 * DAY_MS,
    "backup.full_every_ms": 2 * DAY_MS,
    "backup.incremental_every_ms": 600_000,
    "backup.keep": 9,
    "backup.keep_ms": 9 * DAY_MS,
    "checkpoints.every_ms": 5000,
    "http.proxy_protocol_from": ["127.0.0.1"],
    "http.trusted_proxies": ["192.0.2.1", "198.51.100.0/28"],
    "journal.archive_on_low_space": False,
    "journal.copy_every_ms": 500,
    "journal.keep_ms": 400 * DAY_MS,
    "keys.retire_after_ms": 70_000,
    "keys.rewrap_per_second": 1000,
    "limits.burst": 6000,
    "limits.connections_max": 500,
    "limits.environment_requests_per_second": 9000,
    "limits.proxy_calls_max": 100,
    "limits.proxy_idle_ms": 600_000,
    "limits.requests_per_second": 3000,
    "limits.streams_per_principal": 32,
    "login.password_lanes": 1,
    "login.password_memory_kib": 64,
    "login.password_passes": 2,
    "login.passwords_at_once": 3,
    "login.weak_passwords": True,
    "outgoing.no_proxy": ".example.org",
    "replication.election_max_ms": 2000,
    "replication.election_min_ms": 1500,
    "replication.entries_kept": 5000,
    "replication.heartbeat_ms": 200,
    "replication.log_bytes_max": 512 << 20,
    "replication.snapshot_bytes": 64 << 20,
    "replication.snapshot_entries": 100_000,
    "scaling.remove_after_ms": 90_000,
    "scrub.bytes_per_second": 1 << 20,
    "scrub.pause_ms": 900_000,
    "scrub.state_check_ms": 400_000,
    "seal.check_every_ms": 200_000,
    "seal.kms_region": "eu-west-1",
    "seal.vault_auth_mount": "pods",
    "seal.vault_namespace": "platform",
    "seal.vault_role": "holdfast",
    "ui.enabled": False,
    "ui.idle_timeout_seconds": 300,
    "vault.unauthenticated_shares": True,
}
ENDPOINTS = ("seal.azure_endpoint", "seal.gcp_endpoint", "seal.kms_endpoint", "seal.vault_address", "telemetry.otlp")
# No backup has these, so the operator provides them on each machine.
PRIVATE_FILES = ("azure_credential_file", "gcp_credential_file", "vault_credential_file", "pkcs11_module", "pkcs11_pin_file")


def declared_as_common():
    """The sorted names of all settings that the server does not declare as a node's own."""
    source = (REPOSITORY / "node/core/src/config/scope.rs").read_text()
    rows = re.findall(r'\(\s*Scope::(\w+),\s*"(\w+)",\s*&\[([^]]*)\]', source)
    return sorted(f"{table}.{key}" for scope, table, keys in rows if scope != "Own" for key in re.findall(r"\w+", keys))


def changed_settings(
    settings_folder: Path, shared: Path, public_url: str, witness: FakeWitness, password: str
) -> dict[str, object]:
    """Also creates the files that they name. `shared` outlives the machines, and `witness` receives all outgoing requests."""
    for folder in ("backups", "checkpoints", "streams"):
        (shared / folder).mkdir(parents=True)
    for name in PRIVATE_FILES:
        (shared / name).write_text(password)
    receiver = f"127.0.0.1:{witness.port}"
    return {
        **CONSTANTS,
        **dict.fromkeys(ENDPOINTS, f"http://{receiver}"),
        **{f"seal.{name}": shared / name for name in PRIVATE_FILES},
        **create_public_files(settings_folder / "company", witness),
        "backup.to": shared / "backups",
        "checkpoints.to": shared / "checkpoints",
        "checkpoints.webhook": f"http://{receiver}/{password}",
        "http.public_url": public_url,
        "journal.stream_directory": shared / "streams",
        "outgoing.proxy": f"http://holdfast:{password}@{receiver}",
    }


def create_public_files(folder: Path, witness: FakeWitness) -> dict[str, Path | str]:
    """Returns their settings, some with a relative path."""
    ca_file = Certificates(folder).ca_file
    (folder / "witnesses").write_text(witness.policy)
    (folder / "index").touch()
    (folder / "number").write_text("01\n")
    (folder / "ca.conf").write_text("[company]\ndatabase = index\ncrlnumber = number\n")
    command = "openssl ca -gencrl -config ca.conf -name company -cert ca.pem -keyfile ca.key -md sha256 -crldays 30 -out crl.pem"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return {
        "checkpoints.witnesses": folder / "witnesses",
        "outgoing.ca": ca_file,
        "seal.vault_ca": ca_file,
        "tls.client_ca": f"{folder.name}/ca.pem",
        "tls.client_crl": f"{folder.name}/crl.pem",
    }

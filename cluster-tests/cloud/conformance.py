#!/usr/bin/env python3
"""Runs the store, seal and backup conformance tests against a cloud account. Name the services to test.

It creates and deletes only secrets and objects whose names start with a new random prefix, and changes no key.
Credentials come from the provider's usual environment variables, or from the machine's identity.
"""

import argparse
import json
import os
import re
import secrets
import subprocess
import sys
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
CLOUDS = ("aws", "azure", "gcp")


def main() -> int:
    options, prefix = parse(), f"holdfast-conformance-{secrets.token_hex(8)}"
    print(f"Everything that this run creates starts with {prefix}", flush=True)
    parts = {"store": (options.store, store), "seal": (options.kms, seal), "backup": (options.backup, backup)}
    results = {name: test(options, prefix) if is_named else None for name, (is_named, test) in parts.items()}
    for name, result in results.items():
        print(f"{name}: {'not tested' if result is None else 'passed' if result else 'FAILED'}")
    return int(False in results.values())


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--store", choices=CLOUDS, help="test this cloud's secret store")
    parser.add_argument(
        "--store-option", action="append", default=[], metavar="NAME=VALUE", help="a flag of `holdfast store put`"
    )
    parser.add_argument("--kms", nargs=2, metavar="KEY", help="test seals with two existing keys, named as for `operator rekey`")
    parser.add_argument("--kms-endpoint", metavar="URL", help="another address than the public cloud's")
    parser.add_argument("--backup", metavar="URL", help="test backups in a new folder below this location")
    parser.add_argument(
        "--credential",
        metavar="FILE",
        type=os.path.abspath,
        help="JSON credential for the store, and for Azure's or Google's keys",
    )
    options = parser.parse_args()
    keys: list[str] = options.kms or []
    services = {key.partition(":")[0] for key in keys}
    mistakes = {
        "give at least one of --store, --kms and --backup": not (options.store or keys or options.backup),
        "--store-option needs --store": options.store_option and not options.store,
        "write --store-option NAME=VALUE": any("=" not in option for option in options.store_option),
        "--kms-endpoint needs --kms": options.kms_endpoint and not keys,
        "--kms needs two different keys that both start with aws:, azure: or gcp:": keys
        and (keys[0] == keys[1] or len(services) > 1 or not services <= set(CLOUDS)),
        "--credential needs --store, or keys of Azure or Google": options.credential
        and not (options.store or services - {"aws"}),
        "--backup needs a URL like s3://BUCKET, without a query": options.backup
        and not re.fullmatch(r"(s3|gs|az|https://[^/?#]+)(://|/)[^/?#][^?#]*", options.backup),
    }
    for message, is_made in mistakes.items():
        if is_made:
            parser.error(message)
    return options


def store(options: argparse.Namespace, prefix: str) -> bool:
    pairs: list[str] = options.store_option
    settings = dict(pair.split("=", 1) for pair in pairs)
    account = {"kind": options.store, "options": settings, "credential": options.credential, "prefix": f"{prefix}-"}
    return rust_test("node-adapters", "--test=conformance", "stores::cloud_account::conforms", account)


def seal(options: argparse.Namespace, prefix: str) -> bool:
    key, other = options.kms
    account = {
        "key": key,
        "other_key": other,
        "unknown_key": f"aws:alias/{prefix}" if key.startswith("aws:") else f"{key.rpartition('/')[0]}/{prefix}",
        "region": found[1] if (found := re.match(r"aws:arn:[^:]+:kms:([^:]+)", key)) else None,
        "endpoint": options.kms_endpoint,
        "credential": options.credential,
    }
    return rust_test("node-kms", "--test=it", "cloud_account::conforms", account)


def backup(options: argparse.Namespace, prefix: str) -> bool:
    account = {"location": f"{options.backup.rstrip('/')}/{prefix}"}

    def clean_up() -> bool:
        return rust_test(
            "storage-backup", "--lib", "store::tests::cloud_account::the_objects_of_a_conformance_run_are_deleted", account
        )

    # On the empty folder, this finds wrong credentials before a cluster waits for them.
    if not clean_up():
        return False
    if "HOLDFAST_BIN" not in os.environ:
        subprocess.run(["cargo", "build", "--bin=holdfast", "--bin=holdfastd"], cwd=REPOSITORY, check=True)
    folders = os.pathsep.join(str(REPOSITORY / "cluster-tests" / name) for name in ("recovery", "buckets"))
    variables = os.environ | {"PYTHONPATH": folders, "HOLDFAST_TEST_ACCOUNT": json.dumps(account)}
    try:
        done = subprocess.run([sys.executable, "-B", "-m", "unittest", "-v", "test_buckets.Account"], env=variables)
    finally:
        is_clean = clean_up()
    return done.returncode == 0 and is_clean


def rust_test(package: str, target: str, name: str, account: object) -> bool:
    """HOLDFAST_TEST_PROGRAMS may name a folder of compiled tests, each named like its package, for a machine without Cargo."""
    compiled = os.environ.get("HOLDFAST_TEST_PROGRAMS")
    program = [os.path.abspath(f"{compiled}/{package}")] if compiled else ["cargo", "test", "-p", package, target, "--"]
    variables = os.environ | {"HOLDFAST_TEST_ACCOUNT": json.dumps(account)}
    done = subprocess.run([*program, "--exact", name], cwd=REPOSITORY, env=variables, stdout=subprocess.PIPE, text=True)
    print(done.stdout, flush=True)
    # A name that matches no test is a success for the test program.
    return done.returncode == 0 and " 1 passed;" in done.stdout


if __name__ == "__main__":
    sys.exit(main())

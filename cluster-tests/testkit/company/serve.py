"""`python3 -m testkit company`: the company for browser tests and for people."""

import argparse
import json
import shlex
import signal
from pathlib import Path

from .company import Company
from .people import PASSWORD, Person, default_people


def serve(arguments: list[str]) -> None:
    """Describes the company, prints "ready", and waits for a signal."""
    parser = argparse.ArgumentParser(prog="python3 -m testkit company")
    parser.add_argument("settings", nargs="*", metavar="SETTING", help="a setting of the nodes, as name=value")
    parser.add_argument("--no-sso", action="store_true", help="start the provider, but do not configure it in Holdfast")
    parser.add_argument("--prepare", type=Path, metavar="FILE", help="a shell script that runs with the root token")
    parser.add_argument("--ldap-too", action="append", default=[], metavar="NAME", help="add NAME-ldap with the address of NAME")
    parser.add_argument("--json", action="store_true", help="print the description as one line of JSON")
    options = parser.parse_args(arguments)
    script = options.prepare.read_text() if options.prepare else ""
    everyone = [*default_people(), *(Person(f"{name}-ldap", "ldap", email=f"{name}@example.org") for name in options.ldap_too)]
    with Company(*options.settings, people=everyone, sso=not options.no_sso, prepare=lambda it: it.sh("root", script)) as company:
        facts = _facts(company)
        people = {name: _person(company, person) for name, person in company.people.items()}
        if options.json:
            print(json.dumps({**facts, "people": people}))
        else:
            print(*(f"{name:20}{value}" for name, value in facts.items()), sep="\n")
            for name, person in people.items():
                print(f"\n{name} ({person['method']}, {person['email']}; groups: {person['groups']})")
                print(f"  {person['shell']}\n  {person['login']}")
            print("\nFor SSO in a real browser, unset BROWSER, and let the browser trust ca_file.")
        print("ready", flush=True)
        signal.pause()


def _facts(company: Company) -> dict[str, str]:
    return {
        "url": company.url,
        "ca_file": str(company.ca_file),
        "certificate_file": str(company.certificates.certificate),
        "provider_url": company.provider.url,
        "provider_pid": str(company.provider.process and company.provider.process.pid),
        "client_id": company.provider.client_id,
        "client_secret_file": str(company.provider.client_secret_file),
        "scopes": ",".join(company.provider.scopes),
        "ldap_url": company.directory.url,
        "administrator": company.administrator,
        "password": PASSWORD,
        "password_file": str(company.password_file),
        "home": str(company.home),
    }


def _person(company: Company, person: Person) -> dict[str, object]:
    variables = company.variables(person.name)
    return {
        "method": person.method,
        "full_name": person.full_name,
        "email": person.email,
        "groups": ",".join(person.groups),
        "variables": variables,
        "shell": shlex.join(["env", "-i", *(f"{name}={value}" for name, value in variables.items()), "bash", "--norc"]),
        "login": company.login_command(person.name),
    }

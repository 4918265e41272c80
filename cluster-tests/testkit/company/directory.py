"""The distribution's OpenLDAP, as the company's directory."""

import base64
import secrets
import shutil
import subprocess
from collections.abc import Iterator, Sequence

from ..processes import program
from ..server import Server
from .certificates import Certificates
from .people import PASSWORD, Person

BASE = "dc=example,dc=org"
CONFIG = """\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile {certificates.certificate}
TLSCertificateKeyFile {certificates.key}
database mdb
dbnosync
suffix {base}
directory data
access to attrs=userPassword by anonymous auth
access to * by users read
"""


class Directory(Server):
    """Serves LDAP over TLS. Only a caller that has logged in may search."""

    kind = "slapd"
    needs = ("slapd", "slapadd")
    drops_root = False
    people_dn, groups_dn, bind_dn = f"ou=people,{BASE}", f"ou=groups,{BASE}", f"cn=holdfast,{BASE}"

    def __init__(self, certificates: Certificates) -> None:
        super().__init__()
        self.url, self.bind_password = f"ldaps://127.0.0.1:{self.port}", secrets.token_hex(16)
        (self.home / "slapd.conf").write_text(CONFIG.format(certificates=certificates, base=BASE))

    def serve(self, people: Sequence[Person]) -> None:
        """Starts, or starts again, with these accounts and their groups."""
        self.crash()
        shutil.rmtree(self.home / "data", ignore_errors=True)
        (self.home / "data").mkdir()
        entries = "\n".join(self._entries(people))
        subprocess.run([str(program("slapadd")), "-q", "-f", "slapd.conf"], cwd=self.home, input=entries, text=True, check=True)
        self.start()

    def command(self) -> list[str]:
        # It takes memory for every file that it may open.
        return ["prlimit", "--nofile=1024", str(program("slapd")), "-d", "0", "-h", self.url, "-f", "slapd.conf"]

    def _entries(self, people: Sequence[Person]) -> Iterator[str]:
        yield _entry(BASE, objectClass=["dcObject", "organization"], dc="example", o="Example")
        yield _entry(self.people_dn, objectClass="organizationalUnit", ou="people")
        yield _entry(self.groups_dn, objectClass="organizationalUnit", ou="groups")
        yield _entry(self.bind_dn, objectClass="person", cn="holdfast", sn="holdfast", userPassword=self.bind_password)
        for person in people:
            yield _entry(
                f"uid={person.name},{self.people_dn}",
                objectClass="inetOrgPerson",
                entryUUID=person.subject,
                uid=person.name,
                cn=person.full_name,
                sn=person.full_name.split()[-1],
                mail=person.email,
                userPassword=PASSWORD,
            )
        for group in sorted({group for person in people for group in person.groups}):
            members = [f"uid={person.name},{self.people_dn}" for person in people if group in person.groups]
            yield _entry(f"cn={group},{self.groups_dn}", objectClass="groupOfNames", cn=group, member=members)


def _entry(dn: str, **attributes: str | list[str]) -> str:
    """LDIF (RFC 2849). Base64 allows any character in a value."""
    pairs = [(name, value) for name, values in attributes.items() for value in ([values] if isinstance(values, str) else values)]
    return "".join(f"{name}:: {base64.b64encode(value.encode()).decode()}\n" for name, value in [("dn", dn), *pairs])

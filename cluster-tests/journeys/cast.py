"""The people of the tests. They are created with the company, because a user's creator could not approve for them."""

from testkit import Person
from testkit.company.people import Method

METHODS: list[Method] = ["password", "oidc", "ldap"]

GROUPS = {
    "release": ["--allow=staging:app/*:read,promote", "--allow=production:app/*:promote,approve"],
    "web": [
        *(f"--allow={name}:web/*:read,list,create,update,delete,promote" for name in ("development", "staging")),
        "--allow=production:web/*:list,promote",
    ],
    "web-leads": ["--allow=*:web/*:approve", "--allow=*:*:audit"],
    "access-admins": ["--allow=*:*:identities,policies,approve"],
    "ledger": ["--allow=production:ledger/*:read"],
    "vault-door": ["--allow=production:door/*:read", "--when=mfa"],
    **{f"wide-{method}": [f"--allow=production:{folder}/*:read" for folder in ("used", "unused")] for method in METHODS},
}


def _team(method: Method) -> dict[str, Person]:
    groups = {
        "requester": ["release"],
        "approver": ["release"],
        "reviewer": ["release"],
        "reader": ["ledger"],
        "leaver": ["ledger"],
        "contractor": ["ledger"],
        "absentee": [f"wide-{method}"],
        "keyholder": ["vault-door"],
        "twin": ["release"],
    }
    return {part: Person(f"{part}-{method}", method, names) for part, names in groups.items()}


# By login method, and by their part in the tests.
TEAMS = {method: _team(method) for method in METHODS}
# An administrator cannot change a policy that she holds, and the company's first one holds them all.
SECOND_ADMINISTRATOR = Person("sam", "password", ["administrators"])
DEVELOPERS = [Person("devi", "oidc", ["web"]), Person("lee", "oidc", ["web-leads"])]
ACCESS_ADMINISTRATORS = [Person("ivy", "oidc", ["access-admins"]), Person("max", "oidc", ["access-admins"])]
PEOPLE = [
    SECOND_ADMINISTRATOR,
    *ACCESS_ADMINISTRATORS,
    *DEVELOPERS,
    *(person for team in TEAMS.values() for person in team.values()),
]

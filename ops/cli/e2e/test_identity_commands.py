"""`holdfast user`, `machine`, `entity`, `group`, `token` and `policy`: what each shows, and how it changes access."""

import base64
import functools
import hmac
import json
import re
import time
from urllib.parse import parse_qs, urlsplit

from harness import Case, Cluster

PASSWORD = "lantern orbit quilt seventeen"


@functools.cache
def cluster() -> Cluster:
    return Cluster(1)


def totp(uri: str) -> str:
    """The current code of an authenticator (RFC 6238)."""
    secret = parse_qs(urlsplit(uri).query)["secret"][0]
    key = base64.b32decode(secret + "=" * (-len(secret) % 8))
    digest = hmac.digest(key, (int(time.time()) // 30).to_bytes(8, "big"), "sha1")
    offset = digest[-1] & 15
    return f"{(int.from_bytes(digest[offset : offset + 4], 'big') & 0x7FFFFFFF) % 1_000_000:06}"


class IdentityCase(Case):
    """The policy `$APP` allows reading the secret `$APP/key`."""

    def start_cluster(self):
        return cluster()

    def setUp(self):
        super().setUp()
        self.write("password", PASSWORD)
        self.put("key", "value")
        self.sh("holdfast policy put $APP --allow development:$APP/*:read")

    def table(self, line):
        """The output for people, with one space between columns."""
        return re.sub(" +", " ", self.sh(f"{line} -o table"))

    def log_in(self, flags="--password-file password"):
        return self.sh(f"holdfast login $APP {flags} -o raw").strip()

    def assert_reads(self, token):
        self.assertEqual(self.sh("holdfast get $APP/key", HOLDFAST_TOKEN=token), "value")

    def assert_refused(self, code, token):
        self.assertEqual(self.fails(code, "", "holdfast get $APP/key", HOLDFAST_TOKEN=token).stdout, "")


class Users(IdentityCase):
    def test_a_user_without_permission_cannot_change_identities(self):
        self.sh("holdfast user create $APP --policy $APP --password-file password")
        token = self.log_in()
        for command in (
            "user list",
            "user grant $APP --policy root",
            "user delete $APP --yes",
            "machine create $APP --policy $APP",
            "entity put $APP --policy root",
            "group put $APP --policy root",
            "policy delete $APP",
        ):
            self.fails(4, "", f"holdfast {command}", HOLDFAST_TOKEN=token)
        self.assert_reads(token)

    def test_new_grants_and_a_new_password_revoke_the_tokens_of_a_user(self):
        self.sh("holdfast policy put $APP-other --allow development:$APP/other:read")
        self.sh("holdfast user create $APP --policy $APP-other --password-file password")
        first = self.log_in()
        self.assert_refused(4, first)
        self.sh("holdfast user grant $APP --policy $APP")
        self.assert_refused(5, first)
        second = self.log_in()
        self.assert_reads(second)

        self.write("new", "harbor violet engine forty")
        self.fails(2, "there is no terminal", "holdfast user password $APP")
        self.sh("holdfast user password $APP --password-file new")
        self.assert_refused(5, second)
        self.fails(5, "", "holdfast login $APP --password-file password")
        self.assert_reads(self.log_in("--password-file new"))

    def test_a_wrong_current_password_is_refused_for_an_administrator_too_and_leads_to_a_lockout(self):
        def change(token, current):
            body = json.dumps({"current": current, "password": "harbor violet engine forty"})
            headers = '-H "authorization: Bearer $TOKEN" -H "content-type: application/json"'
            url = f"https://{self.cluster.address(1)}/api/v1/users/$APP/password"
            line = f'curl -sS --noproxy "*" --cacert {self.cluster.ca_file} {headers} -X PUT -d @- {url}'
            return self.sh(line, body, TOKEN=token)

        self.sh("holdfast user create $APP --policy $APP --password-file password")
        own = self.log_in()
        for token in [self.cluster.root_token, own, own, own, own]:
            self.assertIn("wrong-password", change(token, "a guess"))
        self.assertIn("is locked out", change(own, PASSWORD))
        self.fails(5, "", "holdfast login $APP --password-file password")
        self.sh("holdfast user unlock $APP")
        change(own, PASSWORD)
        self.assert_refused(5, own)

    def test_a_disabled_or_deleted_user_cannot_log_in(self):
        self.sh("holdfast user create $APP --policy $APP --password-file password")
        token = self.log_in()
        self.sh("holdfast user disable $APP")
        self.assert_refused(5, token)
        self.fails(5, "", "holdfast login $APP --password-file password")
        self.assertRegex(self.table("holdfast user list"), f"(?m)^{self.app} .* no disabled ")

        self.sh("holdfast user enable $APP && holdfast user unlock $APP")
        self.assertEqual(self.json("holdfast user get $APP")["failures"], 0)
        token = self.log_in()
        self.fails(2, "--yes", "holdfast user delete $APP")
        self.assert_reads(token)
        self.sh("holdfast user delete $APP --yes")
        self.assert_refused(5, token)
        self.fails(3, self.app, "holdfast user get $APP")

    def test_a_second_factor_is_required_from_its_confirmation_until_its_removal(self):
        self.sh("holdfast user create $APP --policy $APP --password-file password")
        enrolled = self.json("holdfast user totp enrol $APP")
        self.sh(f"holdfast user totp confirm $APP {totp(enrolled['uri'])}")
        self.fails(5, "", "holdfast login $APP --password-file password")
        codes = enrolled["recovery_codes"]
        self.assert_reads(self.log_in(f"--password-file password --code {codes[0]}"))
        self.assertIn(f"totp yes\nrecovery codes {len(codes) - 1} left\n", self.table("holdfast user get $APP"))

        self.fails(2, "--yes", "holdfast user totp delete $APP")
        self.sh("holdfast user totp delete $APP --yes")
        self.assert_reads(self.log_in())


class Machines(IdentityCase):
    def setUp(self):
        super().setUp()
        self.role_id = self.json("holdfast machine create $APP --policy $APP")["role_id"]
        self.login = f"holdfast login --machine {self.role_id} --secret-id-file id -o raw"

    def test_a_secret_id_is_listed_by_its_accessor_and_revoked_by_a_prefix_of_it(self):
        issued = self.json("holdfast machine secret-id create $APP --uses 3")
        self.write("id", issued["secret_id"])
        self.assert_reads(self.sh(self.login).strip())
        listed = self.table("holdfast machine secret-id list $APP")
        self.assertIn(f"\n{issued['accessor']} 2 ", listed)
        self.assertNotIn(issued["secret_id"], listed)

        self.sh(f"holdfast machine secret-id revoke $APP {issued['accessor'][:12]}")
        self.fails(5, "", self.login)

    def test_deleting_a_machine_revokes_its_tokens_and_secret_ids(self):
        self.sh("holdfast machine secret-id create $APP -o raw > id")
        token = self.sh(self.login).strip()
        self.assertIn(f"\n{self.app} {self.role_id} ", self.table("holdfast machine list"))
        self.fails(2, "--yes", "holdfast machine delete $APP")
        self.assert_reads(token)

        self.sh("holdfast machine delete $APP --yes")
        self.assert_refused(5, token)
        self.fails(5, "", self.login)
        self.assertNotIn(self.app, self.table("holdfast machine list"))


class EntitiesAndGroups(IdentityCase):
    def test_the_policies_of_a_group_apply_immediately_to_the_tokens_of_its_members(self):
        self.sh("holdfast policy put $APP-other --allow development:$APP/other:read")
        self.sh("holdfast user create $APP --policy $APP-other --password-file password")
        self.sh("holdfast entity put $APP --meta team=payments && holdfast entity link $APP $APP")
        token = self.log_in()
        self.assert_refused(4, token)
        self.sh("holdfast group put $APP-team --policy $APP --member $APP")
        self.assert_reads(token)

        app = self.app
        entity = self.table("holdfast entity get $APP")
        for line in (f"logins {app}", f"groups {app}-team", f"effective policies {app}", "metadata team=payments"):
            self.assertIn(line, entity.splitlines())
        self.assertEqual(self.table("holdfast entity list $APP").splitlines()[1:], [f"{app} enabled {app} {app}-team {app}"])
        self.assertIn(f"type internal\npolicies {app}\nmembers {app}\n", self.table("holdfast group get $APP-team"))
        self.assertEqual(self.table("holdfast group list $APP").splitlines()[1:], [f"{app}-team internal 1 {app}"])

        self.fails(2, "not a direct member", "holdfast group remove $APP-team $APP nobody")
        self.assert_reads(token)
        self.sh("holdfast group remove $APP-team $APP")
        self.assert_refused(4, token)

    def test_the_members_of_an_external_group_cannot_be_edited(self):
        # The issuer is never contacted, because nobody logs in with it.
        url = "https://127.0.0.1:1"
        issuer = f"--url {url} --audience holdfast --jwks-url {url}/keys --any-subject --groups-claim groups"
        self.sh(f"holdfast issuer put $APP {issuer} --policy $APP")
        self.sh("holdfast entity put $APP && holdfast group put $APP --alias platform --issuer $APP")
        self.fails(2, "it is an external group", "holdfast group add $APP $APP")
        self.assertIn(f"external: platform at issuer {self.app} 0", self.table("holdfast group list $APP"))


class TokensAndPolicies(IdentityCase):
    def test_the_list_of_tokens_shows_accessors_but_no_token(self):
        token = self.token("development:$APP/*:read")
        accessor = self.json(f"HOLDFAST_TOKEN={token} holdfast token get")["accessor"]
        listed = self.table("holdfast token list")
        self.assertIn(f"\n{accessor} {self.app} {self.app} ", listed)
        self.assertNotIn(token, listed)

    def test_a_token_loses_the_permissions_of_a_deleted_policy(self):
        token = self.token("development:$APP/*:read")
        self.assert_reads(token)
        self.sh("holdfast policy delete $APP")
        self.assert_refused(4, token)
        self.fails(3, self.app, "holdfast policy get $APP")

    def test_a_review_shows_unused_permissions_and_changes_nothing_without_apply(self):
        self.assert_reads(self.token("development:*:read,delete"))
        app, review = self.app, self.table("holdfast policy review $APP")
        self.assertRegex(review, rf"(?m)^{app} \d+ {app} development \* delete$")
        self.assertIn(f"add allow development {app}/* read", review)
        self.assertIn(f"to store it: holdfast policy review {app} --apply", review)
        self.assertEqual(self.json("holdfast policy get $APP")["rules"][0]["path"], "*")

        self.sh("holdfast policy review $APP --apply --yes")
        self.assertIs(self.json("holdfast policy review $APP --apply --yes")["changed"], False)

    def test_no_policy_of_a_new_cluster_waits_for_an_upgrade(self):
        self.assertIn("No policy waits for a confirmation.\n", self.table("holdfast policy check-upgrade"))

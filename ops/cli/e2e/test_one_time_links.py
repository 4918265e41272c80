"""Invitations and shared values: a link works once, expires, survives a preview, and is in no log."""

import base64
import hmac
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qs, urlsplit

from harness import until
from proxy_support import PASSWORD, PUBLIC_URL, ProxyCase


def totp_code(uri, steps_ahead=0):
    key = base64.b32decode(parse_qs(urlsplit(uri).query)["secret"][0])
    digest = hmac.digest(key, (int(time.time()) // 30 + steps_ahead).to_bytes(8, "big"), "sha1")
    return f"{(int.from_bytes(digest[digest[-1] & 15 :][:4], 'big') & 0x7FFFFFFF) % 1_000_000:06}"


class Links(ProxyCase):
    def setUp(self):
        super().setUp()
        self.sh("holdfast policy put $APP --allow $APP:*:read")

    def invite(self, flags="--no-totp"):
        return self.json(f"holdfast user invite $APP --policy $APP {flags}")

    def reset(self, flags=""):
        return self.json(f"holdfast user reset $APP --yes {flags}")

    def look_up(self, link, status=200):
        return self.send("POST invitations/lookup", {"token": link["token"]}, token="", status=status)

    def accept(self, link, status=200, **fields):
        body = {"token": link["token"], "password": PASSWORD, **fields}
        return self.send("POST invitations/accept", body, token="", status=status)

    def second_factor(self, link):
        found = self.look_up(link)
        return {"enrolment": found["enrolment"], "code": totp_code(found["totp_uri"], 1)}

    def assert_not_logged(self, *secrets):
        records = self.send("GET audit/records?limit=1000")
        self.assertTrue(any(record["operation"] == "wrap.unwrap" and self.app in record["subject"] for record in records))
        logs = self.cluster.log(1).read_text() + str(records) + str(self.send("GET alerts"))
        self.assertEqual([secret for secret in secrets if secret in logs], [])

    def test_an_invitation_sets_a_password_and_a_second_factor_once(self):
        link = self.invite("")
        self.assertEqual(link["url"], f"{PUBLIC_URL}/ui/#/invite?token={link['token']}")
        self.assertIn("invited until", self.sh("holdfast user get $APP"))
        self.log_in(self.app, link["token"], status=401)

        # A preview loads the page and may run its script. Neither that nor a mistake uses the link up.
        self.send(f"GET {urlsplit(link['url']).path}", token="")
        preview, factor = self.look_up(link), self.second_factor(link)
        self.send("POST wrappings/unwrap", {"token": link["token"]}, token="", status=400)
        self.assertIn("must enrol", self.accept(link, 400)["detail"])
        self.assertIn("password", self.accept(link, 400, password="short", **factor)["detail"])
        self.assertIn("code is wrong", self.accept(link, 400, **{**factor, "code": totp_code(preview["totp_uri"])})["detail"])

        recovery = self.accept(link, **factor)["recovery_codes"]
        self.assertIn("already been used", self.accept(link, 401, password="another long password")["detail"])
        self.log_in(self.app, code=factor["code"])
        self.log_in(self.app, code=factor["code"], status=401)
        self.log_in(self.app, code=recovery[0])
        self.assert_includes(self.json("holdfast user get $APP"), {"invited": False, "has_totp": True})
        self.assertEqual(len(self.records("--operation user.password --actor $APP")), 1)
        self.assert_not_logged(link["token"], PASSWORD, factor["enrolment"], *recovery)

    def test_an_invitation_through_the_api_requires_a_second_factor_unless_it_says_otherwise(self):
        grants = {"policies": [self.app], "ttl_ms": 60_000}
        self.assertIn("must enrol", self.accept(self.send("POST users/$APP/invitation", {"grants": grants}), 400)["detail"])
        self.accept(self.send("POST users/$APP-2/invitation", {"grants": grants, "requires_totp": False}))

    def test_only_one_of_several_simultaneous_acceptances_succeeds(self):
        link, passwords = self.invite(), [f"{PASSWORD} {number}" for number in range(3)]
        with ThreadPoolExecutor() as pool:
            answers = list(pool.map(lambda password: self.accept(link, None, password=password), passwords))
        (chosen,) = (password for password, answer in zip(passwords, answers, strict=True) if "user" in answer)
        self.log_in(self.app, chosen)

    def test_a_reset_revokes_the_password_and_keeps_the_second_factor_unless_asked(self):
        link = self.invite("--require-totp")
        spare, recovery = self.second_factor(link), self.accept(link, **self.second_factor(link))["recovery_codes"]
        token = self.log_in(self.app, code=recovery[0])["token"]
        link = self.reset()
        self.send("GET tokens/self", token=token, status=401)
        self.log_in(self.app, code=recovery[1], status=401)
        self.assertIn("does not reset it", self.accept(link, 400, **spare)["detail"])
        self.write("link", link["url"])
        self.sh("holdfast user accept @link --password-file -", PASSWORD)
        self.log_in(self.app, status=401)
        self.log_in(self.app, code=recovery[1])

        link = self.reset("--totp")
        factor = self.second_factor(link)
        self.accept(link, **factor)
        self.log_in(self.app, code=recovery[2], status=401)
        self.log_in(self.app, code=factor["code"])

    def test_a_second_factor_can_be_required_later_and_a_reset_then_enrols_one(self):
        self.accept(self.invite("--ttl 1h --no-totp"))
        grants, token = self.json("holdfast user get $APP")["grants"], self.log_in(self.app)["token"]
        self.fails(0, f"holdfast user reset {self.app} --totp", "holdfast user grant $APP --require-totp")
        self.assert_includes(self.json("holdfast user get $APP"), {"requires_totp": True, "grants": grants})
        self.log_in(self.app, status=401)
        self.send("DELETE users/$APP/totp/requirement", token=token, status=403)

        link = self.reset("--totp")
        self.assertIn("must enrol", self.accept(link, 400)["detail"])
        factor = self.second_factor(link)
        self.accept(link, **factor)
        self.log_in(self.app, code=factor["code"])
        self.assertIn("yes, required", self.sh("holdfast user get $APP"))

        self.fails(2, "cannot be used with", "holdfast user grant $APP --require-totp --no-require-totp")
        changed = self.json("holdfast user grant $APP --policy $APP --ttl 2h --no-require-totp --yes")
        self.assertEqual((changed["requires_totp"], changed["grants"]["ttl_ms"]), (False, 7_200_000))
        records = self.records("--operation user.require-totp --subject $APP --outcome done --detail")
        self.assertCountEqual([record["detail"] for record in records], [{"required": True}, {"required": False}])

    def test_a_reset_says_when_a_password_alone_is_enough_and_its_advice_works(self):
        self.accept(self.invite())
        said = self.fails(0, "with a password alone", "holdfast user reset $APP --totp --yes -o raw")
        self.assertIn(f"`holdfast user grant {self.app} --require-totp`", said.stderr)
        self.assertNotIn("warning", self.attempt("holdfast user grant $APP --require-totp").stderr)
        self.assertIn("must enrol", self.accept({"token": said.stdout.strip().rpartition("=")[2]}, 400)["detail"])
        self.assertNotIn("password alone", self.fails(0, "", "holdfast user reset $APP --totp --yes").stderr)

    def test_an_invitation_is_revoked_by_whatever_supersedes_it(self):
        self.invite()
        for line in (
            "holdfast user reset $APP --yes",
            "holdfast user password $APP --password-file -",
            "holdfast user delete $APP --yes && holdfast user invite $APP --policy $APP",
            "holdfast user disable $APP",
        ):
            link = self.reset()
            self.look_up(link)
            self.sh(line, PASSWORD)
            self.accept(link, 401)

    def test_an_inviter_grants_only_what_they_hold_and_their_links_end_with_them(self):
        self.sh("holdfast policy put $APP-admin --allow '*:*:identities'")
        self.sh("holdfast user create $APP-admin --policy $APP-admin --password-file -", PASSWORD)
        admin = self.log_in(f"{self.app}-admin")["token"]
        self.fails(4, "may not grant", "holdfast user invite $APP --policy $APP", HOLDFAST_TOKEN=admin)
        self.invite()
        self.fails(4, "may not grant", "holdfast user reset $APP --yes", HOLDFAST_TOKEN=admin)
        grants = {"policies": [f"{self.app}-admin"], "ttl_ms": 60_000}
        self.send("POST users/$APP/invitation", {"grants": grants}, token=admin, status=409)
        link = self.send("POST users/$APP-new/invitation", {"grants": grants}, token=admin)
        self.look_up(link)
        self.assertIn(
            "cannot reset yourself", self.send("POST users/$APP-admin/invitation", {}, token=admin, status=400)["detail"]
        )
        self.fails(0, "anyone with that link", "holdfast user grant $APP-new --policy $APP --yes")
        self.sh("holdfast user disable $APP-admin")
        self.accept(link, 401)

    def test_an_inviter_who_uses_the_link_is_not_a_second_person(self):
        self.put("app/key", "a")
        self.sh("holdfast policy put $APP --allow '*:*:identities,read,list,create,update,promote,approve'")
        self.sh("holdfast env create $APP-to && holdfast env update $APP-to --approvals 1")
        for name in ("admin", "old"):
            self.sh(f"holdfast user create $APP-{name} --policy $APP --password-file -", PASSWORD)
        admin = self.log_in(f"{self.app}-admin")["token"]
        plan = self.send("POST promotions", {"from": self.app, "to": f"{self.app}-to", "prefixes": ["app"]}, token=admin)
        for name, body, tie in (
            ("new", {"grants": {"policies": [self.app], "ttl_ms": 600_000}, "requires_totp": False}, "created"),
            ("old", {}, "reset"),
        ):
            self.accept(self.send(f"POST users/$APP-{name}/invitation", body, token=admin))
            token = self.log_in(f"{self.app}-{name}")["token"]
            self.assertIn(tie, self.send(f"POST promotions/{plan['id']}/approve", {}, token=token, status=403)["detail"])

    def test_a_shared_value_opens_once(self):
        self.put("key", "the shared value")
        shared = {"token": self.send("POST environments/$APP/wrap/key", {"ttl_ms": 600_000})["token"]}
        self.assertNotIn("the shared value", str(self.send("POST wrappings/lookup", shared, token="")))
        self.look_up(shared, 401)
        self.write("link", f"{PUBLIC_URL}/ui/#/share?token={shared['token']}")
        self.assertEqual(self.sh("holdfast unwrap @link -o raw"), "the shared value")
        self.assertIn("unwrapped before", self.attempt("holdfast unwrap @link -o raw").stderr)
        self.assert_not_logged(shared["token"], "the shared value")

    def test_links_expire(self):
        shared = {"token": self.send("POST wrappings", {"contents": "a value", "ttl_ms": 1000})["token"]}
        link = self.invite("--link-ttl 1s --no-totp")
        until("the invitation has expired", lambda: "invitation expired" in self.sh("holdfast user get $APP"))
        self.assertIn("expired", self.accept(link, 401)["detail"])
        self.assertIn("expired", self.send("POST wrappings/unwrap", shared, token="", status=401)["detail"])
        self.accept(self.reset())

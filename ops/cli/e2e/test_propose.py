"""`--propose` and `holdfast change`, as ops/docs/use/change-approval.md describes them."""

from command_support import CommandCase
from harness import shared_cluster
from testkit import Terminal

ANA, BEN = "holdfast --token-file ana", "holdfast --token-file ben"


class Propose(CommandCase):
    def start_cluster(self):
        return shared_cluster("propose")

    def apply(self, request):
        self.assertEqual(request["state"], "open")
        shown = self.json(f"{BEN} change approve {request['id']}")
        self.assertNotIn("planted", str(shown))
        self.assertEqual(self.json(f"{ANA} change apply {request['id']}")["state"], "applied")

    def review_a_value_from_a_developer(self):
        rules = {"dev": "*:shop/*:list,promote", "sre": "*:shop/*:read,create,update,approve", "aud": "*:*:audit"}
        for name, rule in rules.items():
            self.sh(f"holdfast policy put {name} --allow '{rule}'; holdfast token create {name} --policy {name} --out {name}")
        dev, sre, aud = (f"holdfast --token-file {name}" for name in rules)
        request = self.json(f"{dev} put shop/key @value --propose")
        number = request["id"]
        self.assertIn("sre", request["approvers"])
        self.assertIn("Creates shop/key", self.sh(f"{aud} change get {number}"))
        self.fails(4, "approve", f"{dev} change get {number} --reveal")
        values = self.json(f"{sre} change get {number} --reveal")["values"]
        self.assertEqual(values, [{"path": "shop/key", "current": None, "proposed": "planted-one"}])
        self.sh(f"{sre} change approve {number}; holdfast change apply {number}")
        self.assertEqual([one["state"] for one in self.json(f"{dev} approvals")["outcomes"]], ["applied"])
        self.assertIn(f"change {number} approved", [alert["subject"] for alert in self.json("holdfast alert list")["alerts"]])
        readers = self.json("holdfast secret readers shop/key")["readers"]
        self.assertEqual([(one["principal"], one["version"]) for one in readers], [("sre", 1)])
        self.assertIn("shop/key", self.sh("holdfast audit seen sre"))

        self.assertIn("matches no login", self.sh("holdfast change require shop/ --exclude nobody@example.org 2>&1"))
        self.assertEqual(self.json(f"{dev} change rule list")["rules"][0]["coverage"]["paths"], ["shop/key"])
        self.assertNotIn("coverage", self.json(f"{sre} change rule list")["rules"][0])

    def test_every_command_that_changes_secrets_is_refused_and_can_be_proposed(self):
        self.sh("holdfast policy put author --allow '*:pay/*:read,list,create,update,delete,destroy,metadata,governance'")
        self.sh("holdfast policy put reviewer --allow '*:pay/*:approve'")
        self.sh("holdfast token create ana --policy author --out ana; holdfast token create ben --policy reviewer --out ben")
        self.write("value", "planted-one")
        self.write("new.env", "A=planted-a\nlogin=skipped\n")
        self.fails(3, "did you mean production:pay/?", f"{ANA} change require prodution:pay/")
        self.sh(f"{ANA} change require pay/")
        for command, expected in [
            ("put pay/login user=@value old=@value", "put pay/login"),
            ("put pay/login new=@value --patch --remove old", "patch pay/login"),
            ("import new.env --prefix pay/ --skip-existing", "put pay/A"),
            ("secret create --name pay/B --value - < value", "put pay/B"),
            ("edit pay/B", "put pay/B"),
            ("rollback pay/B 1", "rollback pay/B"),
            ("secret metadata pay/B --ttl 30d", "metadata pay/B"),
            ("copy pay/login pay/copy", "copy pay/copy"),
            ("mv pay/copy pay/moved", "move pay/copy"),
            ("rm pay/A pay/B --yes", "delete pay/A, delete pay/B"),
            ("undelete -r pay/", "undelete pay/A, undelete pay/B"),
            ("rm pay/A", "delete pay/A"),
            ("undelete pay/A", "undelete pay/A"),
            ("secret destroy pay/B --versions 2 --yes", "destroy pay/B"),
        ]:
            with self.subTest(command):
                line = f"VISUAL='sed -i s/one/two/' {ANA} {command}"
                self.fails(9 if "--skip-existing" in command else 6, "--propose", line)
                request = self.json(f"{line} --propose --reason OPS-7")
                items = ", ".join(f"{item['action']} {item['path']}" for item in request["items"])
                self.assertEqual((items, request["reason"]), (expected, "OPS-7"))
                self.apply(request)
        self.assertEqual(self.json("holdfast get pay/moved")["value"], {"user": "planted-one", "new": "planted-one"})

        with Terminal(f"VISUAL='sed -i s/planted/edited/' exec {ANA} edit pay/A", self.home, self.variables) as terminal:
            terminal.answer("(p)ropose it", "p")
            terminal.finish()
        self.apply(*self.json(f"{ANA} change list --open")["requests"])
        self.assertEqual(self.sh("holdfast get pay/A"), "edited-a")

        first, stale = (self.json(f"{ANA} put pay/A --generate 20 --propose") for _ in range(2))
        self.assertEqual([item["id"] for item in self.json(f"{BEN} approvals --mine")["items"]], [first["id"], stale["id"]])
        self.sh(f"{BEN} change approve {stale['id']}")
        self.apply(first)
        self.fails(6, "propose the change again", f"{ANA} change apply {stale['id']}")
        self.sh(f"{ANA} change cancel {stale['id']}")

        self.fails(6, "--propose", f"{ANA} change require pay/ --exclude ana")
        weaker = self.json(f"{ANA} change require pay/ --exclude ana --propose")
        self.sh(f"{BEN} change reject {weaker['id']} --reason no")
        self.sh("holdfast change require other/ --approvals 2 --exclude ana --exclude ben")
        kept = self.json("holdfast change require other/ --remove-exclude ana")
        self.assertEqual((kept["approvals"], kept["exceptions"]), (2, ["ben"]))
        self.fails(2, "no such exception", "holdfast change require other/ --remove-exclude ana")
        self.apply(self.json(f"{ANA} change rule delete pay/ --propose"))
        self.assertEqual(self.json(f"{ANA} change rule list")["rules"], [])
        self.assertEqual(self.json(f"{ANA} change list --open")["requests"], [])
        notified = {alert["subject"] for alert in self.json("holdfast alert list")["alerts"] if alert["kind"] == "approval"}
        self.assertEqual(notified, {f"change {request['id']}" for request in self.json(f"{ANA} change list")["requests"]})
        self.review_a_value_from_a_developer()

"""Every way to lose the last administrator, the approvers or a deny rule is reported."""

from harness import Case, Cluster


class Risks(Case):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.stop)
        return cluster

    def check(self, words, *commands):
        for command in commands:
            with self.subTest(command):
                risks = "\n".join(self.json(f"holdfast {command} --dry-run")["edits"][0]["risks"])
                self.assertRegex(risks, words or "^$")

    def test_each_way_to_lose_an_administrator_an_approver_or_a_deny_rule(self):
        self.check("no administrator remains", "token revoke --self")
        self.sh(
            """set -e; echo 0123456789abcdef > password
            holdfast policy put admin --allow '*:*:policies,identities'; holdfast role put admins --policy admin
            holdfast policy put approver --allow 'production:app/*:approve'; holdfast policy put staff --allow '*:*:read'
            holdfast policy put fence --deny 'production:*:read'; holdfast policy put author --allow '*:*:policies'
            holdfast user create ada --role admins --password-file password; holdfast user invite eve --policy admin
            for name in ben cat dan; do holdfast user create $name --policy staff,fence --password-file password; done
            holdfast entity put Ada; holdfast entity link Ada ada; holdfast entity put Ben; holdfast entity link Ben ben
            holdfast group put approvers --policy approver --member Ben
            holdfast break-glass profile put db --requester ben --policy staff --approver cat,dan
            holdfast token create author --policy author --orphan --ttl 1h --out author
            holdfast token create brief --policy root --orphan --ttl 1h --out brief"""
        )
        self.check(None, "user disable ada", "group remove approvers Ben")
        self.sh("holdfast token revoke --self")
        # Neither a token that expires nor an open invitation is an administrator.
        self.variables["HOLDFAST_TOKEN"] = self.read("brief").strip()
        self.check(
            "no administrator remains",
            *(f"user {verb} ada" for verb in ("disable", "delete", "grant --policy staff", "update --bind-env staging")),
            *("user grant ada --require-totp", "entity disable Ada", "role put admins", "role delete admins"),
            *("policy delete admin", "policy update admin --add-deny '*:*:identities'"),
        )
        self.check(
            "too few approvers remain for production",
            *("user disable ben", "group remove approvers Ben", "group delete approvers", "entity unlink Ben ben"),
            "policy delete approver",
        )
        self.fails(0, "too few approvers for production", "holdfast env update production --approvals 2 --dry-run")
        self.check("break-glass profile db", "user disable cat", "user delete dan")
        self.check("deny rule of the policy fence no longer applies", "user grant cat --policy staff", "policy delete fence")
        self.check(None, "user update cat --add-policy approver", "policy update staff --add-allow '*:*:list'")

        self.sh(
            """set -e; holdfast policy put office --allow 'staging:a/*:read' --when address=10.0.0.0/8,token-age=1h
            holdfast machine create ci --policy staff --bind-cidr 10.0.0.0/8 --bind-env staging --ttl 1h --max-ttl 2h
            holdfast rule put long --path 'a/*' --min-length 9; holdfast alert sink put log --log"""
        )
        new_condition = "policy update office --remove-allow 'staging:a/*:read' --add-allow 'staging:a/*:read' --when"
        self.check(
            "a restriction is relaxed",
            "machine grant ci --policy staff --bind-cidr 0.0.0.0/0 --bind-env staging --ttl 1h --max-ttl 2h",
            *(f"{new_condition} address=0.0.0.0/0,token-age=1h", "policy update office --add-allow 'staging:a/b:read'"),
            *("rule update long --path a/b", "alert sink update log --min-severity critical"),
        )
        self.check("a safeguard is removed", "rule delete long", "alert sink delete log")
        self.check(None, *(f"machine update ci --{flag}" for flag in ("add-bind-env production", "max-ttl 9h")))
        self.check(None, "machine update ci --bind-cidr 10.1.0.0/16", f"{new_condition} address=10.1.0.0/16,token-age=5m")

        # Without `identities`, the caller learns no names.
        unnamed = self.json("holdfast --token-file author policy delete fence --dry-run")["edits"][0]
        self.assertEqual([change["identities"] for change in unnamed["access"]], ["3 identities"])
        self.assertIn("no administrator remains", self.attempt("holdfast offboard ada --revoke --yes").stderr)

    def test_restricting_all_administrators_or_losing_the_approvers_of_a_folder(self):
        self.sh(
            """set -e; echo 0123456789abcdef > password; holdfast policy init
            holdfast policy put fence --deny '*:offline-cache:read'; holdfast policy put approver --allow 'staging:pay/*:approve'
            for name in ada omar; do
                holdfast user create $name --policy administrator --password-file password
                holdfast entity put $name; holdfast entity link $name $name
            done
            holdfast group put staff --member ada --member omar
            for name in ben cat; do holdfast user create $name --policy approver --password-file password; done
            holdfast change require staging:pay/ --approvals 2
            holdfast token create brief --policy root --orphan --ttl 1h --out brief"""
        )
        self.check(None, "token revoke --self")
        self.sh("holdfast token revoke --self")
        self.variables["HOLDFAST_TOKEN"] = self.read("brief").strip()
        self.check(None, "user update ada --add-policy fence", "user disable omar", "user disable ben")
        self.check(
            "every administrator becomes restricted",
            *("group update staff --add-policy fence", "policy update administrator --add-deny '*:*:destroy'"),
        )
        self.check("too few approvers remain for changes of access", "policy update administrator --add-deny '*:*:approve'")
        self.check("too few approvers remain for changes in staging:pay/", "policy delete approver")
        for command, words in [
            ("delete administrator", "Warning: no administrator remains"),
            ("delete approver", "Warning: too few approvers remain for changes in staging:pay/"),
            ("update approver --add-allow 'staging:pay/*:list'", "^$"),
        ]:
            consequences = self.json(f"holdfast policy {command} --propose")["consequences"]
            self.assertRegex(" ".join(text for text in consequences if text.startswith("Warning")), words)

        posture = "HOLDFAST_ENV= holdfast posture --kind too-few-approvers"
        self.assertEqual(self.json(posture)["findings"], [])
        self.sh("holdfast policy delete approver --yes && holdfast user disable omar --yes")
        [finding] = self.json(posture)["findings"]
        self.assertEqual((finding["subject"], finding["severity"]), ("staging:pay/", "warning"))
        self.sh(finding["fix"], APPROVER="user/ben")

"""A break-glass grant can look at settings that it may not change."""

from support import Case, shared_cluster


class Grant(Case):
    def start_cluster(self):
        return shared_cluster("verification")

    def test_a_query_is_not_a_change_of_permissions(self):
        self.sh("holdfast policy put $APP --allow '*:*:audit,identities,list'")
        self.sh("holdfast policy put $APP-own --allow development:$APP/own:read")
        ana, *approvers = (self.user(f"{self.app}-{name}", "--policy $APP-own") for name in ("ana", "ben", "cleo"))
        self.sh("holdfast break-glass profile put $APP --policy $APP --requester $APP-ana --approver $APP-ben,$APP-cleo")
        self.variables["HOLDFAST_TOKEN"] = ana
        request = self.json("holdfast break-glass request $APP --reason 'INC-1: the SIEM is silent'")["id"]
        for token in approvers:
            self.sh(f"holdfast break-glass approve {request}", HOLDFAST_TOKEN=token)
        self.sh(f"holdfast break-glass activate {request} --out grant")
        self.variables["HOLDFAST_TOKEN"] = self.read("grant").strip()
        for query in ("audit stream list", "audit retention list", "user lockout", "scan consent"):
            with self.subTest(query):
                self.sh(f"holdfast {query}")
        self.fails(4, "changes of permissions", "holdfast user lockout --period 30m")
        self.sh(f"holdfast break-glass end {request}")

"""`change require --auto-apply`, and requests that only the audit log still has."""

from harness import Case, Cluster
from http_support import request

ANA, BEN, EVE = (f"holdfast --token-file {name}" for name in ("ana", "ben", "eve"))
NOT_FOUND = 3
STORED_REQUESTS_MAX = 256


class AutoApply(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = Cluster(1)
        cls.addClassCleanup(cls.node.stop)

    def start_cluster(self):
        return self.node

    def setUp(self):
        """Ana writes in the folder $APP, Ben only approves, and Eve only lists."""
        super().setUp()
        for name, capabilities in {"ana": "create,update,read", "ben": "approve", "eve": "list"}.items():
            self.sh(f"""holdfast policy put $APP-{name} --allow "development:$APP/*:{capabilities}"
                holdfast token create $APP-{name} --policy $APP-{name} --out {name}""")
        self.sh("holdfast put $APP/key --generate 32; holdfast change require $APP/ --auto-apply")

    def propose(self):
        return self.json(f"{ANA} put $APP/key --generate 32 --propose")["id"]

    def test_the_last_approval_applies_the_change_as_its_requester(self):
        self.assertTrue(self.json("holdfast change require $APP/")["auto_apply"])
        applied = self.json(f"{BEN} change approve {self.propose()}")
        self.assertEqual((applied["state"], applied["closed_by"]), ("applied", f"{self.app}-ana"))
        self.assertEqual(applied["items"][0]["new_version"], 2)
        self.assertEqual([one["state"] for one in self.json(f"{ANA} approvals")["outcomes"]], ["applied"])
        readers = self.json("holdfast secret readers $APP/key")["readers"]
        self.assertNotIn(f"{self.app}-ben", [one["principal"] for one in readers])

    def test_the_last_approval_applies_a_value_from_a_developer_who_may_not_write(self):
        self.sh('holdfast --yes policy put $APP-ana --allow "development:*:list,promote,approve"')
        applied = self.json(f"{BEN} change approve {self.propose()}")
        self.assertEqual((applied["state"], applied["closed_by"]), ("applied", f"{self.app}-ana"))

    def test_the_approval_counts_although_the_requester_may_no_longer_write(self):
        number = self.propose()
        self.sh('holdfast --yes policy put $APP-ana --allow "development:$APP/*:read"')
        approved = self.json(f"{BEN} change approve {number}")
        self.assertEqual(approved["state"], "approved")
        self.assertIn("does not have permission", approved["auto_apply_error"])
        self.assertEqual(self.json(f"holdfast change apply {number}")["state"], "applied")

    def test_an_evicted_request_is_shown_as_before_to_the_same_people(self):
        number = self.propose()
        before = self.json(f"{BEN} change approve {number}")
        filler = {"environment": "development", "items": [{"path": f"{self.app}/key", "delete": {}}]}
        for _ in range(STORED_REQUESTS_MAX):
            newer = request(self.cluster, "POST", "/api/v1/changes", filler)["id"]
            request(self.cluster, "POST", f"/api/v1/changes/{newer}/cancel", {})
        self.assertNotIn(number, [one["id"] for one in self.json(f"{BEN} change list")["requests"]])
        self.assertEqual(self.json(f"{BEN} change get {number}") | {"index": 0}, before | {"index": 0})
        self.fails(NOT_FOUND, "does not exist", f"{EVE} change get {number}")

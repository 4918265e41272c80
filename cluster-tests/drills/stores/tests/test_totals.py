"""What the audit log counts as a change of a synced secret."""

from fixture import StoreCase


class Totals(StoreCase):
    def test_neither_a_sync_nor_drift_is_a_change(self):
        remote = self.store("aws")
        self.api.put("app/db", "first")
        self.route("apps", "--prefix app/ --to aws")
        remote.put("app/db", "theirs")
        self.check("apps", code=6)
        recorded = {record["operation"] for record in self.records("--subject $APP:app/db")}
        self.assertLessEqual({"sync.confirm", "sync.drift"}, recorded)
        self.assertEqual([total["changed"] for total in self.json("holdfast audit totals app")["secrets"]], [1])

"""Object stores promise no order. The phase `buckets` runs all its backup tests on such a store too."""

import os
from unittest import mock

from support import Case, until
from testkit import buckets


class UnorderedBucket(Case):
    def test_a_restore_has_the_last_change_and_notices_running_production(self):
        store = buckets.UnorderedStorage()
        self.addCleanup(store.remove)
        store.start()
        self.location, self.variables = store.location, store.variables
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        live = self.cluster("backup.continuous_every_ms=100")
        for number in range(5):
            record = live.put("app/key", f"value {number}")
        live.settled(saved=record)
        until("owner records fill two pages", lambda: sum("/owners/" in name for name in list(store.objects)) > 3)
        copy = self.restore(live, "--test-copy")
        self.assertEqual((copy.report["role"], copy.get("app/key")), ("test-copy", "value 4"))

"""A new or restored cluster has every feature when it first answers."""

import os
from unittest import mock

from support import Case, Cluster


class NewCluster(Case):
    def test_every_feature_works_although_one_node_has_never_started(self):
        cluster = Cluster(3, home=self.home)
        self.addCleanup(cluster.stop)
        cluster.launch(1, 2)
        cluster.wait(1, 2)
        cluster.run("transit", "create", "cards")
        cluster.run("user", "lockout", "--period", "30m")

    def test_the_backup_of_the_previous_release_is_restored_at_the_newest_level(self):
        with mock.patch.dict(os.environ, HOLDFAST_FEATURE_LEVEL="19"):
            old = self.cluster()
        old.lose()
        new = self.restore(old)
        new.run("user", "lockout", "--period", "30m")
        new.settled()
        del new.variables["HOLDFAST_ENV"]
        raised = new.json("audit", "query", "--operation=level.raised", f"--from-seq={new.report['revision'] + 1}")
        self.assertEqual(len(raised["records"]), 1, "the level does not rise again after the first log entry")

"""A cluster is restored from a snapshot that is older than the values in its store."""

from fixture import Api, StoreCase
from harness import Cluster, node_flags, until


class Restore(StoreCase):
    def start_cluster(self):
        cluster = Cluster(1)
        self.addCleanup(lambda: cluster.kill(*cluster.ids))
        return cluster

    def restore(self):
        self.cluster.kill(1)
        home = self.cluster.home
        self.sh(f"""set -e; cd {home}; mv kit lost
            holdfastd kit --out kit --around lost/node1 {node_flags([2])[0]}
            holdfastd restore --config kit/node2/holdfast.toml --from ~/backups --take-over \
                --kit kit --token-file kit/root-token""")
        self.cluster.ids = range(2, 3)
        self.cluster.start()
        self.api.close()
        self.api = Api(home, self.app)
        self.addCleanup(self.api.close)

    def delete_routes(self):
        """The cluster ends with the test."""

    def test_values_that_only_the_store_has_are_not_overwritten(self):
        remote, paths = self.store("aws"), ["app/ahead", "app/both", "app/same"]
        self.api.put_many(dict.fromkeys(paths, "old"))
        self.route("apps", "--prefix app/ --to aws --on-drift overwrite")
        self.sh("holdfast snapshot save --to backups")
        self.api.put_many({"app/ahead": "lost", "app/both": "lost"})
        self.check("apps")
        self.restore()

        # The first of these has the same version number as the lost value.
        self.api.put_many({"app/both": "new", "app/same": "new"})
        until("health reports the paused store", lambda: "paused" in self.attempt("holdfast cluster health").stdout)
        self.assertEqual([remote.get(path) for path in paths], ["lost", "lost", "old"])

        self.fails(6, "route apps is set to overwrite drift", "holdfast store check aws")
        self.sh("holdfast route put apps --prefix app/ --to aws && holdfast store check aws")
        self.check("apps", code=6)
        self.assertEqual([remote.get(path) for path in paths], ["lost", "lost", "new"])
        self.sh("holdfast route resolve app/ --keep theirs")
        self.check("apps")
        self.assertEqual([self.api.history(path) for path in paths], [["old", "lost"], ["old", "new", "lost"], ["old", "new"]])

    def test_a_drill_passes_although_no_store_confirms_a_pulled_value(self):
        self.store("aws").put("app/key", "one")
        self.route("apps", "--prefix app/ --from aws --every 1s --stale-max 2s")
        self.sh("holdfast route pause apps && holdfast snapshot save --to backups")
        until("reads are refused", lambda: "is stale" in self.attempt("holdfast get app/key").stderr)
        drill = f"holdfast drill --from backups --seal {self.cluster.home}/kit/node1 --yes"
        self.assertIn("a secret can be read", self.sh(f"{drill} 2>&1"))

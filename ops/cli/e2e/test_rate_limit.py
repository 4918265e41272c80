"""Commands wait for the request rate limit, whatever the number of their calls."""

from harness import Case, Cluster


class RateLimit(Case):
    def start_cluster(self):
        cluster = Cluster(1, "limits.requests_per_second=20", "limits.burst=10")
        self.addCleanup(cluster.stop)
        return cluster

    def test_commands_on_more_secrets_than_one_burst_complete(self):
        self.variables["HOLDFAST_TOKEN"] = self.token("development:*:read,list,metadata,create,update,delete")
        for folder, count in (("small", 12), ("atomic", 120), ("large", 150)):
            self.write(f"{folder}.env", "".join(f"K{number}=value {number}\n" for number in range(count)))
        self.assertIn("150 written", self.sh("holdfast import large.env --prefix large"))
        self.assertEqual(len(self.json("holdfast rm -r large --yes")["deleted"]), 150)
        self.assertEqual(self.json("holdfast secret undelete -r large")["undeleted"], 150)
        self.assertEqual(self.sh("holdfast run --no-mask --prefix large/ -- printenv K99"), "value 99\n")
        self.assertEqual(len(self.json("holdfast export --prefix large")), 150)
        self.sh("holdfast import atomic.env --prefix atomic --atomic")
        self.assertEqual(len(self.json("holdfast export --prefix atomic")), 120)
        self.sh("holdfast import small.env --prefix small")
        self.sh("holdfast copy -r small copied && holdfast move -r copied moved")
        self.assertEqual(len(self.json("holdfast export --prefix moved")), 12)
        self.assertIn("value 11", self.sh("holdfast export --all --prefix moved"))

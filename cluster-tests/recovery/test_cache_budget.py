"""A node closes databases to stay within its cache budget, and loses no value by it."""

import http.client
import json
import ssl
import urllib.request
from contextlib import closing

from support import Case, Cluster, testkit, until

HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
BUDGET = 32 << 20
ENVIRONMENTS = [f"team-{number}" for number in range(7)]


def metric(port, prefix):
    with HTTP.open(f"http://127.0.0.1:{port}/metrics") as answer:
        return sum(float(line.split()[-1]) for line in answer.read().decode().splitlines() if line.startswith(prefix))


def status_of(cluster, method, path, body=None):
    """Without the retries of a client."""
    context = ssl.create_default_context(cafile=cluster.ca_file)
    with closing(http.client.HTTPSConnection(cluster.address(1), context=context)) as connection:
        headers = {"authorization": f"Bearer {cluster.root_token}", "content-type": "application/json"}
        connection.request(method, f"/api/v1/environments/{path}", body and json.dumps(body), headers)
        return connection.getresponse().status


class CacheBudget(Case):
    def test_values_of_closed_databases_are_scrubbed_saved_and_read(self):
        [port] = testkit.free_ports(1)
        with Cluster(1, f"storage.cache_bytes={BUDGET}", f"listen.health=127.0.0.1:{port}", home=self.home) as cluster:
            for name in ENVIRONMENTS:
                cluster.run("env", "create", name)
                cluster.run("put", "-e", name, "app/key", "-", stdin=f"value of {name}")
            cluster.run("cluster", "raft-snapshot")
            # After a start, all databases are idle.
            cluster.stop()
            cluster.start()
            until("the scrub has checked all values", lambda: metric(port, "holdfast_scrub_passes_total"))
            until("idle databases are closed", lambda: 0 < metric(port, "holdfast_open_databases") < len(ENVIRONMENTS))
            self.assertEqual(metric(port, "holdfast_cache_limit_bytes"), BUDGET)
            self.assertGreater(metric(port, "holdfast_database_evictions_total"), 0)

            cluster.run("cluster", "raft-snapshot")
            for name in [*ENVIRONMENTS, ENVIRONMENTS[0]]:
                self.assertEqual(cluster.get("app/key", "-e", name), f"value of {name}")
            self.assertEqual(metric(port, "holdfast_value_cache_misses_total"), len(ENVIRONMENTS))
            self.assertEqual(metric(port, "holdfast_damage_found_total"), 0)

            # As on a full disk, where a closed database cannot be reopened.
            cluster.run("cluster", "raft-snapshot")
            cluster.stop()
            cluster.node_variables[1] = {"HOLDFAST_FAULT": "stores: no database reopens"}
            cluster.start()
            until("the scrub reports what it skipped", lambda: "could not read a value" in cluster.indicator("verified")["says"])
            self.assertEqual(cluster.indicator("verified")["status"], "warn")
            self.assertEqual(metric(port, "holdfast_scrub_passes_total"), 0)
            self.assertEqual(status_of(cluster, "GET", "team-0/secrets/app/key"), 503)
            self.assertEqual(status_of(cluster, "POST", "team-0/read", {"items": [{"path": "app/key"}]}), 503)
            self.assertIn("using database", cluster.attempt("secret", "copy", "-e", "team-0", "app/key", "app/copy").stderr)
            self.assertEqual(metric(port, "holdfast_damage_found_total"), 0)

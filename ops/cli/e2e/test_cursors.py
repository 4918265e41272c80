"""Paging through the REST API with cursors that are put into the URL as they are."""

import urllib.parse

from harness import Case
from http_support import request


class Cursors(Case):
    def assert_pages(self, target, items, key, names):
        def page(cursor):
            found = request(self.cluster, "GET", f"/api/v1/{target}={self.app}&limit=1&cursor={cursor}")
            return [item[key] for item in found[items]], found["next_cursor"]

        cursor = ""
        for name in names:
            found, cursor = page(cursor)
            self.assertEqual(found, [name], target)
        self.assertEqual(cursor, "")
        # Release 0.2.0 gave the name itself.
        self.assertEqual(page(urllib.parse.quote(names[0]))[0], [names[1]], target)

    def test_secrets_and_rotations_with_a_plus_are_listed_once(self):
        paths = [f"{self.app}/a+{number}" for number in range(3)]
        for path in paths:
            self.sh(f"holdfast put {path} --generate 16")
        self.sh("holdfast rotate schedule create $APP/ --never")
        for target, items in [("secrets?prefix", "entries"), ("search?prefix", "entries"), ("rotations?folder", "rotations")]:
            self.assert_pages(f"environments/development/{target}", items, "path", paths)

    def test_entities_and_groups_with_any_name_are_listed_once(self):
        names = [f"{self.app} r&d+#ü{number}" for number in range(3)]
        for kind, items in [("entity", "entities"), ("group", "groups")]:
            for name in names:
                request(self.cluster, "POST", f"/v1/identity/{kind}", {"name": name})
            self.assert_pages(f"{items}?prefix", items, "name", names)

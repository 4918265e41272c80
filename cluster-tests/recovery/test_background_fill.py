"""A restored node serves while it fills its databases, and loses nothing if it is killed or stopped meanwhile."""

from unittest import skipUnless

from support import Case, until
from testkit import IS_DRILL

FILLED = "the databases are filled"


@skipUnless(IS_DRILL, "the phase `drills` runs it")
class BackgroundFill(Case):
    def test_a_node_that_is_killed_or_stopped_during_the_fill_keeps_restored_and_new_values(self):
        old = self.cluster("storage.value_cache_bytes=0")
        # Together just over the 16 MiB from which the fill runs in the background.
        values = {f"large/{number}": f"{number:04}" * 250_000 for number in range(17)}
        for path, value in values.items():
            record = old.put(path, value)
        old.run("cluster", "raft-snapshot")
        old.settled(saved=record)
        old.lose()

        new = self.restore(old, fault="stores: the fill never ends")
        log = new.log(new.ids[0])
        self.assertTrue(new.get("large/1") == values["large/1"])
        for path in ("large/0", "added"):
            values[path] = f"{path}, written during the fill"
            new.put(path, values[path])
        new.kill(*new.ids)

        # The next start fills the databases again. A stopping node waits neither for that, nor for a snapshot behind it.
        new.start()
        values["added-later"] = "written before the stop"
        new.put("added-later", values["added-later"])
        self.assertIn("within 2s", new.attempt("cluster", "raft-snapshot", "--timeout", "2s").stderr)
        node = new.nodes[new.ids[0]]
        node.terminate()
        self.assertEqual(node.wait(timeout=30), 0)
        new.kill(*new.ids)
        self.assertIn("background work was still running", log.read_text())
        self.assertNotIn(FILLED, log.read_text())

        new.node_variables.clear()
        new.start()
        # The fill has a low priority, so a busy machine delays it.
        until(FILLED, lambda: FILLED in log.read_text(), seconds=300)
        self.assertEqual([path for path, value in values.items() if new.get(path) != value], [])

"""Nodes restart after `operator rekey --key-file`, or warn beforehand."""

from support import Case, until


class KeyFile(Case):
    def test_nodes_replace_their_key_file_or_warn_that_they_could_not(self):
        cluster = self.cluster(size=3)
        cluster.put("db", "value")
        plain, linked, unwritable = (cluster.config(node).parent / "seal.key" for node in cluster.ids)
        linked.symlink_to(linked.rename(self.home / "elsewhere"))
        # Root ignores permissions, but cannot replace a directory with a file.
        unwritable.with_name("seal.key.staged").mkdir()
        old = plain.read_text()
        cluster.run("operator", "rekey", "--key-file", self.home / "new.key", stdin=old)
        new = (self.home / "new.key").read_text().strip()
        self.assertEqual([path.read_text() for path in (plain, linked, unwritable)], [new, new, old])
        self.assertEqual((plain.stat().st_mode & 0o777, linked.is_symlink()), (0o600, True))
        for saved in [plain.with_name("seal.key.old-1"), self.home / "elsewhere.old-1"]:
            self.assertEqual((saved.read_text(), saved.stat().st_mode & 0o777), (old.strip(), 0o600))
        until("the third node warns", lambda: "before this node restarts" in cluster.indicator("seals", 3)["says"])
        unwritable.write_text(new)

        cluster.stop()
        # As if the first node had crashed between its two files.
        staged = plain.rename(plain.with_name("seal.key.staged"))
        plain.write_text(old)
        cluster.start()
        self.assertEqual((cluster.get("db"), plain.read_text(), staged.exists()), ("value", new, False))

    def test_a_node_warns_while_its_key_is_only_staged(self):
        cluster = self.cluster("seal.check_every_ms=1000")
        key = cluster.seal / "seal.key"
        key.rename(key.with_name("seal.key.staged"))
        key.write_text("0123456789abcdef" * 4)
        until("it warns", lambda: "before this node restarts" in cluster.indicator("seals", 1)["says"])

"""`holdfast snapshot`, with the snapshots in a local directory."""

from harness import Case, shared_cluster


class Snapshots(Case):
    def start_cluster(self):
        return shared_cluster("snapshots")

    def save(self, flags=""):
        """Saves a snapshot after a write, and returns the name of its file."""
        self.put("key", "value")
        self.sh(f"mkdir -p backups && holdfast snapshot save --to backups {flags}")
        return max(path.stem for path in self.home.glob("backups/*.entry"))

    def full_snapshots(self):
        return sorted(path.name for path in self.home.glob("backups/*.full"))

    def test_inspect_describes_a_file_without_keys_and_detects_damage(self):
        full, increment = self.save(), self.save("--incremental")
        first = self.json(f"HOLDFAST_CONFIG= holdfast snapshot get backups/{full}")
        path = self.home / "backups" / full
        self.assertEqual((first["kind"], first["bytes"]), ("full", path.stat().st_size))
        self.assertEqual(first["cluster"], self.json("holdfast cluster status")["cluster_id"])
        shown = self.sh(f"holdfast snapshot get backups/{increment} -o table")
        self.assertRegex(shown, rf"(?s)^kind +increment\n.*\nafter record +{first['revision']}\n")

        damaged = bytearray(path.read_bytes())
        damaged[len(damaged) // 2] ^= 1
        path.write_bytes(damaged)
        self.fails(8, f"cannot use backups/{full}", f"holdfast snapshot get backups/{full}")

    def test_a_named_snapshot_is_not_pruned_until_its_name_is_removed(self):
        older, newer = self.save(), self.save()
        self.fails(3, "only full snapshots can be named", "holdfast snapshot pin keep missing.full --from backups")
        self.sh(f"holdfast snapshot pin keep {older} --from backups")
        self.fails(6, f"it is the name of {older}", f"holdfast snapshot pin keep {newer} --from backups")
        self.assertRegex(self.sh("holdfast snapshot list --from backups -o table"), r"\bkeep\b")
        prune = "holdfast snapshot prune --keep 1 --from backups"
        self.sh(f"{prune} --yes")
        self.assertEqual(self.full_snapshots(), [older, newer])

        self.sh("holdfast snapshot unpin keep --from backups")
        self.fails(3, "no snapshot has this name", "holdfast snapshot unpin keep --from backups")
        self.fails(2, "--yes", prune)
        self.sh(f"{prune} --yes")
        self.assertEqual(self.full_snapshots(), [newer])

    def test_a_location_that_does_not_exist_is_a_usage_error(self):
        self.fails(2, "it is not a directory", "holdfast snapshot list --from missing")

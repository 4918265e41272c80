//! Files, the index, ranges and history agree on random repositories. `HOLDFAST_SCAN_SEEDS` sets their number.

use std::{collections::BTreeSet, fs};

use ops_scan::Source;

use crate::{
    archives::zip,
    fixtures::{Repository, SCANNER, text},
};

const DIRECTORIES: [&str; 5] = ["", "app/", "app/tests/", "tests/", "vendor/"];
const NAMES: [&str; 7] = ["a.env", "b ü.py", "c.lock", ".pgpass", "db_password", "users.csv", "userlist.txt"];
/// Most of these are secrets only at some paths.
const CONTENTS: [&str; 9] = [
    "dop_v1_<hex:64>\n",
    "API_TOKEN=<hex:40>\n",
    "password = <alnum:20>\n",
    "*:*:*:app:<alnum:20>\n",
    "<alnum:24>\n",
    "user,password\napp,<alnum:20>\n",
    "\"app\" \"<alnum:20>\"\n",
    "---\nkind: Secret\nstringData:\n  cookie: <hex:32>\n",
    "nothing in line <digit:9>\n",
];

/// Paths in the repository, and fingerprints.
type Secrets = BTreeSet<(String, String)>;

#[test]
fn every_mode_finds_the_same_secrets_in_a_random_repository() {
    for seed in 0..std::env::var("HOLDFAST_SCAN_SEEDS").map_or(4, |count| count.parse().unwrap()) {
        let random = blake3::Hasher::new().update(&u64::to_le_bytes(seed)).finalize_xof();
        let mut walk = Walk { seed, random, repository: Repository::new(), ever: Secrets::new(), staged: Secrets::new() };
        let first = walk.repository.commit(".holdfast-scanignore", "/vendor\n");
        let mut main = Secrets::new();
        for _ in 0..3 {
            let base = walk.commit(&[&main]);
            walk.repository.git("checkout -q -B side");
            let side = walk.commit(&[&base]);
            walk.repository.git("checkout -q main");
            main = walk.commit(&[&base]);
            // The merge takes the other branch's version of each file that it has.
            walk.repository.git("merge -q --no-commit --no-ff -s ours side");
            walk.repository.git("checkout -q side -- .");
            main = walk.commit(&[&main, &side]);
        }
        let top = walk.repository.path();
        let mirror = tempfile::tempdir().unwrap();
        walk.repository.git(&format!("clone -q --mirror . {}", mirror.path().display()));
        fs::create_dir_all(top.join("app")).unwrap();
        assert!(!walk.staged.is_empty(), "seed {seed} plants nothing");
        for directory in [top.clone(), top.join("app"), mirror.path().to_owned()] {
            assert_eq!(walk.scan(Source::History(directory.clone())), walk.ever, "seed {seed}");
            assert_eq!(walk.scan(Source::Range(directory, format!("{first}..main"))), walk.staged, "seed {seed}");
        }
        assert_eq!(walk.scan(Source::Paths(walk.files().iter().map(|file| top.join(file)).collect())), main, "seed {seed}");
    }
}

struct Walk {
    seed: u64,
    random: blake3::OutputReader,
    repository: Repository,
    /// What the scans of the working tree have found.
    ever: Secrets,
    /// What the scans of the index have found.
    staged: Secrets,
}

impl Walk {
    /// Commits random changes, compares the modes on that commit, and returns the secrets of its tree.
    fn commit(&mut self, parents: &[&Secrets]) -> Secrets {
        let mut files = self.files();
        (0..6).for_each(|_| self.change(&mut files));
        self.repository.git("add -A");
        let top = self.repository.path();
        let seed = self.seed;
        let tree = self.scan(self.repository.files());
        let staged = self.scan(Source::Staged(top.clone()));
        self.repository.git("commit -q --allow-empty -m change");
        assert_eq!(self.scan(Source::Range(top.clone(), "HEAD^!".to_owned())), staged, "seed {seed}");
        let old: Secrets = parents.iter().copied().flatten().cloned().collect();
        let added = &tree - &old;
        assert!(staged.is_subset(&added), "seed {seed}: {:?} is not new", &staged - &added);
        for (path, fingerprint) in &added - &staged {
            let has_moved =
                old.iter().any(|(from, same)| *same == fingerprint && !top.join(from.split('!').next().unwrap()).exists());
            assert!(has_moved, "seed {seed}: the scan of the index misses {path}");
        }
        self.ever.extend(tree.clone());
        self.staged.extend(staged);
        tree
    }

    fn change(&mut self, files: &mut Vec<String>) {
        let target = format!("{}{}", DIRECTORIES[self.below(DIRECTORIES.len())], NAMES[self.below(NAMES.len())]);
        let content = text(CONTENTS[self.below(CONTENTS.len())], self.below(256) as u64).into_bytes();
        let action = self.below(if files.is_empty() { 3 } else { 9 });
        let member = NAMES[self.below(NAMES.len())];
        if action < 3 {
            return self.repository.write(&target, if action == 0 { zip(member, &content) } else { content });
        }
        let source = self.repository.path().join(files.swap_remove(self.below(files.len())));
        let old = fs::read(&source).unwrap();
        match action {
            3 if !old.starts_with(b"PK") => fs::write(source, [old, content].concat()).unwrap(),
            4 => fs::remove_file(source).unwrap(),
            5 | 6 => {
                fs::remove_file(source).unwrap();
                self.repository.write(&target, old);
            }
            _ => self.repository.write(&target, old),
        }
    }

    fn files(&self) -> Vec<String> {
        let all = DIRECTORIES.iter().flat_map(|directory| NAMES.map(|name| format!("{directory}{name}")));
        all.filter(|file| self.repository.path().join(file).exists()).collect()
    }

    fn scan(&self, source: Source) -> Secrets {
        let report = SCANNER.scan(&source);
        let top = format!("{}/", self.repository.path().display());
        assert!(report.complete, "seed {}: {:?}", self.seed, report.skipped);
        report.findings.into_iter().map(|finding| (finding.path.replace(&top, ""), finding.fingerprint)).collect()
    }

    fn below(&mut self, bound: usize) -> usize {
        let mut byte = [0];
        self.random.fill(&mut byte);
        usize::from(byte[0]) % bound
    }
}

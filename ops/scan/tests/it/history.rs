//! Git history, ranges, the index, and working trees.

use std::fs;

use ops_scan::{RuleSet, Scanner, Source};

use crate::fixtures::{Repository, SCANNER, locations, text, token};

#[test]
fn history_includes_merges_deleted_files_other_branches_and_messages() {
    let repository = Repository::new();
    repository.write(".gitattributes", "*.dat -diff\n");
    let first = repository.commit("deleted.dat", token(1));
    repository.commit("deleted.dat", format!("moved down\n{}", token(1)));
    repository.git("rm -q deleted.dat");
    repository.git(&format!("commit -q -m {}", token(2)));
    repository.git("checkout -q -b side");
    repository.commit("side", "text");
    repository.git("checkout -q main");
    repository.commit("main", "text");
    repository.git("merge -q --no-commit side");
    let merge = repository.commit("merge", token(3));
    repository.git("checkout -q side");
    repository.write("copy ü", token(4));
    repository.commit("unmerged", token(4));
    repository.git("checkout -q main");
    let report = repository.history();
    assert_eq!(locations(&report), ["(commit message):6", "copy ü:1", "deleted.dat:1", "merge:1", "unmerged:1"]);
    assert_eq!([&report.findings[2].commit, &report.findings[3].commit], [&Some(first), &Some(merge)]);
    assert!(report.complete);
}

#[test]
fn staged_content_is_read_from_the_index() {
    let repository = Repository::new();
    repository.write("a", token(1));
    repository.git("add a");
    repository.write("a", "clean");
    repository.write("unstaged", token(2));
    assert_eq!(locations(&SCANNER.scan(&Source::Staged(repository.path()))), ["a:1"]);
}

#[test]
fn only_added_secrets_block_a_commit_or_a_range() {
    let repository = Repository::new();
    repository.write("moved", token(3));
    repository.commit("a", format!("{}\n{}\n", token(1), token(2)));
    repository.write("a", format!("edited\n{}\n", token(2)));
    repository.git("mv moved renamed");
    repository.git("add -A");
    assert_eq!(locations(&SCANNER.scan(&Source::Staged(repository.path()))), [""; 0]);
    repository.git("commit -q -m edit");
    repository.commit("a", format!("edited\n{}\n{}\n", token(2), token(4)));
    repository.commit("a", "clean");
    assert_eq!(locations(&SCANNER.scan(&Source::Range(repository.path(), "HEAD~3..HEAD".to_owned()))), ["a:3"]);
}

#[test]
fn a_scan_is_incomplete_when_git_fails() {
    for object in ["HEAD:a", "HEAD^{tree}", "HEAD~1"] {
        for damage in [None, Some("damaged")] {
            let repository = Repository::new();
            repository.commit("a", "one");
            repository.commit("a", "two");
            let id = repository.git(&format!("rev-parse {object}"));
            let file = repository.path().join(format!(".git/objects/{}/{}", &id[..2], &id[2..]));
            fs::remove_file(&file).unwrap();
            damage.inspect(|text| fs::write(&file, text).unwrap());
            assert!(!repository.history().complete, "{object} {damage:?}");
        }
    }
    let repository = Repository::new();
    let plain = tempfile::tempdir().unwrap();
    assert!(repository.history().complete, "an empty repository has no secrets");
    for range in ["nothing..HEAD", "--all", ""] {
        assert!(!SCANNER.scan(&Source::Range(repository.path(), range.to_owned())).complete, "{range}");
    }
    assert!(!SCANNER.scan(&Source::History(plain.path().to_owned())).complete);
    assert!(!SCANNER.scan(&Source::Staged(plain.path().to_owned())).complete);
}

#[test]
fn a_shallow_clone_is_incomplete() {
    let repository = Repository::new();
    repository.commit("a", token(1));
    repository.commit("a", "clean");
    repository.git(&format!("clone -q --depth 1 file://{} clone", repository.path().display()));
    let report = SCANNER.scan(&Source::History(repository.path().join("clone")));
    assert!(!report.complete && report.skipped[0].reason.contains("--unshallow"));
}

#[test]
fn ignored_files_are_scanned_and_all_that_is_skipped_is_listed() {
    let repository = Repository::new();
    repository.commit(".gitignore", ".env\nbuild/\n");
    for path in ["config/.env", "build/a", "vendor/a"] {
        repository.write(path, token(1));
    }
    std::os::unix::fs::symlink(".", repository.path().join("loop")).unwrap();
    let scanner = Scanner::new(RuleSet::builtin()).excluding("/vendor").unwrap();
    let report = scanner.scan(&repository.files());
    let root = repository.path().display().to_string();
    assert_eq!(locations(&report), [format!("{root}/config/.env:1")]);
    let skipped: Vec<&str> = report.skipped.iter().map(|skipped| &skipped.path[root.len() + 1..]).collect();
    assert_eq!((skipped, report.complete), (vec![".git", "build", "loop", "vendor"], true));
    assert_eq!(scanner.with_ignored_directories(true).scan(&repository.files()).findings.len(), 2);
    assert!(!SCANNER.scan(&Source::Paths(vec![repository.path().join("missing")])).complete);
}

#[test]
fn the_hook_is_installed_once_and_replaces_no_other() {
    let repository = Repository::new();
    repository.git("config core.hooksPath hooks");
    let path = ops_scan::install_hook(&repository.path()).unwrap();
    assert_eq!(ops_scan::install_hook(&repository.path()), Ok(repository.path().join("hooks/pre-commit")));
    fs::write(&path, "other").unwrap();
    assert!(ops_scan::install_hook(&repository.path()).is_err());
    assert_eq!(fs::read_to_string(&path).unwrap(), "other");
}

#[test]
fn a_missing_object_hides_none_of_those_that_were_requested_with_it() {
    let repository = Repository::new();
    (0..300).for_each(|seed| repository.write(&format!("{seed}.txt"), token(seed)));
    repository.commit("a", "one");
    let id = repository.git("rev-parse HEAD:150.txt");
    fs::remove_file(repository.path().join(format!(".git/objects/{}/{}", &id[..2], &id[2..]))).unwrap();
    let report = repository.history();
    let files = SCANNER.scan(&repository.files());
    let pairs = |report: &ops_scan::Report| -> Vec<(String, String)> {
        let others = report
            .findings
            .iter()
            .map(|finding| (finding.path.rsplit('/').next().unwrap().to_owned(), finding.fingerprint.clone()));
        others.filter(|(path, _)| path != "150.txt").collect()
    };
    assert_eq!((report.complete, report.findings.len()), (false, 299));
    assert_eq!(pairs(&report), pairs(&files));
}

#[test]
fn a_file_moved_out_of_the_tests_is_rated_at_its_new_path() {
    for is_moved in [false, true] {
        let repository = Repository::new();
        let content = text("API_TOKEN=<hex:40>", 1);
        repository.commit("tests/app.env", &content);
        if is_moved {
            repository.git("rm -q tests/app.env");
        }
        repository.commit("prod.env", &content);
        assert_eq!(locations(&repository.history()), ["prod.env:1"]);
        assert_eq!(locations(&SCANNER.scan(&Source::Range(repository.path(), "HEAD".to_owned()))), ["prod.env:1"]);
    }
}

#[test]
fn history_includes_older_stashes_and_tag_messages() {
    let repository = Repository::new();
    repository.commit("a", "clean");
    for content in [token(1), "newer".to_owned()] {
        repository.write("a", content);
        repository.git("stash -q");
    }
    repository.git(&format!("tag -m {} v1", token(2)));
    assert_eq!(locations(&repository.history()), ["(tag message):6", "a:1"]);
}

#[test]
fn content_in_git_lfs_is_scanned_or_listed() {
    let repository = Repository::new();
    let id = "ab".repeat(32);
    repository.commit("dump", format!("version https://git-lfs.github.com/spec/v1\noid sha256:{id}\nsize 71\n"));
    assert!(repository.history().skipped[0].reason.contains("git lfs fetch"));
    repository.write(&format!(".git/lfs/objects/ab/ab/{id}"), token(1));
    assert_eq!(locations(&repository.history()), ["dump:1"]);
}

#[test]
fn a_bare_repository_or_a_bundle_does_not_pass_as_clean_files() {
    let repository = Repository::new();
    repository.commit("a", token(1));
    repository.git("clone -q --bare . mirrors/a.git");
    repository.git("bundle create -q backup --all");
    for path in ["mirrors", "mirrors/a.git", "backup"] {
        assert!(!SCANNER.scan(&Source::Paths(vec![repository.path().join(path)])).complete, "{path}");
    }
}

#[test]
fn a_directory_above_the_repository_excludes_nothing() {
    let repository = Repository::new();
    repository.git("init -q build/app");
    repository.write("build/app/a", token(1));
    repository.write("build/app/build/a", token(2));
    let scanner = Scanner::new(RuleSet::builtin()).excluding("build").unwrap();
    assert_eq!(scanner.scan(&Source::Paths(vec![repository.path().join("build/app")])).findings.len(), 1);
}

#[test]
fn a_hook_that_discards_the_result_of_the_scan_is_not_reported_as_installed() {
    let repository = Repository::new();
    for (script, is_enforced) in [
        ("SCAN || exit\nmake lint", true),
        ("set -eu\nSCAN\nmake lint", true),
        ("make lint\nSCAN", true),
        ("SCAN\nmake lint", false),
        ("SCAN || true", false),
        ("SCAN || : # advisory", false),
        ("SCAN || exit 0", false),
        ("SCAN || echo failed", false),
        ("SCAN; exit 0", false),
        ("SCAN &", false),
        ("SCAN | tee log", false),
        ("set -o pipefail\nSCAN | tee log", true),
        ("if ! SCAN; then\n  exit 1\nfi", true),
        ("exec make lint\nSCAN || exit", false),
    ] {
        repository.write(".git/hooks/pre-commit", format!("#!/bin/sh\n{}\n", script.replace("SCAN", "holdfast scan --staged")));
        assert_eq!(ops_scan::install_hook(&repository.path()).is_ok(), is_enforced, "{script}");
    }
}

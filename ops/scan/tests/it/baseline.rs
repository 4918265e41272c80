//! Accepted findings, and what reports may contain.

use std::fs;

use ops_scan::{BASELINE_FILE, Baseline, Report, Source};

use crate::fixtures::{Repository, SCANNER, locations, scan, token};

fn open(repository: &Repository) -> Baseline {
    Baseline::open(&repository.path().join(BASELINE_FILE), &repository.path()).unwrap()
}

fn accept(repository: &Repository, source: &Source) -> String {
    open(repository).update(source, &SCANNER.scan(source)).unwrap();
    fs::read_to_string(repository.path().join(BASELINE_FILE)).unwrap()
}

fn check(repository: &Repository, source: &Source) -> Report {
    let mut report = SCANNER.scan(source);
    open(repository).apply(source, &mut report);
    report
}

#[test]
fn a_baseline_survives_moved_lines_and_a_squash_merge() {
    let repository = Repository::new();
    repository.commit("readme", "text");
    repository.git("checkout -q -b side");
    repository.commit("dir/a b", token(1));
    accept(&repository, &repository.files());
    repository.commit("dir/a b", format!("\n\n  x = {}", token(1)));
    repository.git("checkout -q main");
    repository.git("merge -q --squash side");
    repository.git("commit -q -m squashed");
    repository.git("branch -q -D side");
    for source in
        [repository.files(), Source::History(repository.path()), Source::Paths(vec![repository.path().join("dir/../dir")])]
    {
        let report = check(&repository, &source);
        assert_eq!((report.findings.len(), report.summary.baselined, report.unused_baseline.len()), (0, 1, 0), "{source:?}");
    }
}

#[test]
fn an_entry_with_a_zip_member_in_code_page_437_still_matches() {
    let repository = Repository::new();
    repository.write("é!/a.zip", crate::archives::zip("café.env", token(1).as_bytes()));
    let written_by_0_5_0 = accept(&repository, &repository.files()).replace("café", "caf├⌐");
    repository.write(BASELINE_FILE, &written_by_0_5_0);
    let report = check(&repository, &repository.files());
    assert_eq!((report.findings.len(), report.summary.baselined, report.unused_baseline.len()), (0, 1, 0));
    assert_eq!(accept(&repository, &repository.files()), written_by_0_5_0);

    repository.write("é!/a.zip", crate::archives::zip("cafè.env", token(1).as_bytes()));
    assert_eq!(check(&repository, &repository.files()).findings.len(), 1);
}

#[test]
fn a_new_secret_on_an_accepted_line_is_found_and_the_old_entry_is_unused() {
    let repository = Repository::new();
    repository.write("a", token(1));
    accept(&repository, &repository.files());
    repository.write("a", token(2));
    repository.write("copy", token(1));
    let report = check(&repository, &repository.files());
    assert_eq!((report.findings.len(), report.unused_baseline.len()), (2, 1));
}

#[test]
fn a_baseline_is_sorted_stable_and_keeps_entries_outside_the_scan() {
    let repository = Repository::new();
    repository.write("b", token(1));
    repository.write("a", token(2));
    let text = accept(&repository, &repository.files());
    assert_eq!(
        text.lines().skip(1).map(|line| &line[33..]).collect::<Vec<_>>(),
        ["digitalocean-token a", "digitalocean-token b"]
    );
    assert_eq!(accept(&repository, &repository.files()), text);
    assert_eq!(accept(&repository, &Source::Paths(vec![repository.path().join("a")])), text);
    fs::remove_file(repository.path().join("a")).unwrap();
    assert_eq!(accept(&repository, &repository.files()).lines().count(), 2);
}

#[test]
fn an_unresolved_merge_conflict_in_a_baseline_is_named() {
    let repository = Repository::new();
    repository.write(BASELINE_FILE, "# accepted\n<<<<<<< HEAD\n");
    let error = Baseline::open(&repository.path().join(BASELINE_FILE), &repository.path()).err().unwrap();
    assert_eq!(error.to_string(), "line 2: a merge conflict is not resolved");
}

#[test]
fn an_inline_exception_covers_one_line() {
    let [a, b, c, d, e] = [1, 2, 3, 4, 5].map(token);
    let report = scan("a", format!("{a} # holdfast:allow\n{b}\n{c} # holdfast:allow-next-line\n{d}\n{e}\n"));
    assert_eq!(
        (locations(&report), report.summary.allowed_inline),
        (vec!["a:2".to_owned(), "a:3".to_owned(), "a:5".to_owned()], 2)
    );
}

#[test]
fn no_report_contains_a_value_or_its_neighbours() {
    let report = scan("a b.txt", format!("{} neighbour {}", token(1), token(2)));
    let sarif = ops_scan::sarif(&report);
    assert_eq!(sarif["runs"][0]["results"][1]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"], "a%20b.txt");
    for output in [serde_json::to_string(&report).unwrap(), sarif.to_string(), format!("{report:?}")] {
        assert!(["neighbour", &token(1)[7..15], &token(2)[7..15]].iter().all(|part| !output.contains(part)), "{output}");
    }
}

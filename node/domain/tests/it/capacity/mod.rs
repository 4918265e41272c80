//! Every limit of the domain is a cap with a gauge, or has a reason in `limits.txt` for needing none.

use std::collections::BTreeSet;
use std::path::Path;

#[test]
fn every_limit_is_registered() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../src");
    let source = read_recursively(&folder);
    let caps = read_recursively(&folder.join("capacity"));
    let declared = declared_in(&source);
    let listed = named_in(include_str!("limits.txt"));
    let registered = &listed | &named_in(&caps);
    let missing = &declared - &registered;
    assert!(missing.is_empty(), "add these to node/domain/src/capacity if they can fill up, or else to limits.txt: {missing:?}");
    let stale = &listed - &declared;
    assert!(stale.is_empty(), "remove these from limits.txt: {stale:?}");
}

#[test]
fn a_new_limit_is_noticed_unless_it_is_a_duration() {
    let source = "pub const NOTES_MAX: usize = OTHER_MAX;\n    const MAX_PAGES: u32 = 2;\nconst NOTE_MS_MAX: u64 = 3;";
    assert_eq!(declared_in(source), BTreeSet::from(["MAX_PAGES", "NOTES_MAX"]));
}

fn declared_in(source: &str) -> BTreeSet<&str> {
    source.lines().filter_map(|line| line.split_once("const ")?.1.split_once(':')).flat_map(|(name, _)| named_in(name)).collect()
}

fn named_in(text: &str) -> BTreeSet<&str> {
    let has = |name: &str, part: &str| name.split('_').any(|own| own == part);
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    words.filter(|name| has(name, "MAX") && !has(name, "MS") && !has(name, "US")).collect()
}

fn read_recursively(path: &Path) -> String {
    if path.is_file() {
        return std::fs::read_to_string(path).unwrap();
    }
    std::fs::read_dir(path).unwrap().map(|entry| read_recursively(&entry.unwrap().path())).collect()
}

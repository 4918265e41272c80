//! Generated types keep the traits that programs rely on: `golden/traits.txt` lists them.
//!
//! prost derives `Copy`, `Eq` and `Hash` only where all fields allow it. So a new string, list or float is compatible on the wire, and can
//! still break programs that use the Rust client. `cargo xtask bless` adds new types, and never removes a trait.

use std::collections::BTreeMap;
use std::path::PathBuf;

const GENERATED: &str = include_str!(concat!(env!("OUT_DIR"), "/holdfast.v1.rs"));
const FIELD_DEPENDENT: [&str; 3] = ["Copy", "Eq", "Hash"];

#[test]
fn every_released_type_keeps_its_traits() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden/traits.txt");
    let released = std::fs::read_to_string(&path).unwrap();
    let current = derived(GENERATED);
    let lost = lost(&released, &current);
    assert!(lost.is_empty(), "a new field took these away; use a number, a flag or an enum:\n{}", lost.join("\n"));
    if std::env::var_os("HOLDFAST_BLESS").is_some_and(|set| set == "1") {
        let lines: Vec<String> = current.iter().map(|(name, traits)| format!("{name}: {}\n", traits.join(" "))).collect();
        std::fs::write(path, lines.concat()).unwrap();
    }
}

#[test]
fn a_lost_trait_is_found() {
    let current =
        derived("#[derive(Clone, Eq, Hash)]\npub struct A {}\npub mod a {\n    #[derive(Copy)]\n    pub enum Kind {}\n}\n");
    assert_eq!(lost("A: Copy Eq Hash\na::Kind: Copy\nB: Eq\n", &current), ["A: Copy", "B: Eq"]);
}

fn lost(released: &str, current: &BTreeMap<String, Vec<&str>>) -> Vec<String> {
    let lines = released.lines().map(|line| line.split_once(": ").expect("a golden line is `type: traits`"));
    let promised = lines.flat_map(|(name, traits)| traits.split(' ').map(move |trait_name| (name, trait_name)));
    let lost = promised.filter(|(name, trait_name)| !current.get(*name).is_some_and(|traits| traits.contains(trait_name)));
    lost.map(|(name, trait_name)| format!("{name}: {trait_name}")).collect()
}

/// The field-dependent traits of each type in generated code.
fn derived(code: &str) -> BTreeMap<String, Vec<&'static str>> {
    let mut types = BTreeMap::new();
    let mut module = String::new();
    let mut derive = String::new();
    for line in code.lines() {
        if let Some(name) = line.strip_prefix("pub mod ") {
            module = format!("{}::", name.trim_end_matches([' ', '{']));
        } else if line == "}" {
            module.clear();
        }
        let line = line.trim();
        if line.starts_with("#[derive(") || !(derive.is_empty() || derive.ends_with(")]")) {
            derive.push_str(line);
        } else if let Some(rest) = line.strip_prefix("pub struct ").or(line.strip_prefix("pub enum ")) {
            let is_derived = |name: &&str| derive.split(|character: char| !character.is_alphanumeric()).any(|word| word == *name);
            let traits: Vec<&str> = FIELD_DEPENDENT.into_iter().filter(is_derived).collect();
            if !traits.is_empty() {
                types.insert(format!("{module}{}", rest.split([' ', '<']).next().unwrap_or(rest)), traits);
            }
            derive.clear();
        }
    }
    types
}

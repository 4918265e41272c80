//! Modules of a crate have an order: of two, at most one uses the other, directly or by way of others. Then a crate can be read from the
//! ground up, and cut in two.

use std::collections::{BTreeMap, BTreeSet};

use crate::{finding::Finding, source::Source, workspace::Workspace};

/// Which module uses which, each with a place where it does.
type Uses<'a> = BTreeMap<String, BTreeMap<String, (&'a str, usize)>>;

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let crates = workspace.files.iter().filter_map(|file| file.strip_suffix("/Cargo.toml"));
    crates.flat_map(|folder| check_crate(workspace.product_sources(), &format!("{folder}/src/"))).collect()
}

fn check_crate<'a>(sources: impl Iterator<Item = &'a Source>, folder: &str) -> Vec<Finding> {
    let sources: Vec<(&Source, &str)> = sources.filter_map(|source| Some((source, source.path.strip_prefix(folder)?))).collect();
    let exported = sources.iter().find(|(_, path)| *path == "lib.rs").map(|(source, _)| exported(source)).unwrap_or_default();
    let mut uses = Uses::new();
    for (source, path) in sources {
        let module = module(path);
        // What a file may name is a module only where there is one.
        let used = uses.entry(module.clone()).or_default();
        for (name, line) in named(source, height(path)) {
            let name = exported.get(&name).cloned().unwrap_or(name);
            if name != module {
                used.entry(name).or_insert((&source.path, line));
            }
        }
    }
    let modules: BTreeSet<String> = uses.keys().cloned().collect();
    uses.values_mut().for_each(|used| used.retain(|name, _| modules.contains(name)));
    let circles = modules.iter().filter_map(|start| circle(&uses, start));
    // A circle is told once, from its first module on.
    let first = circles.filter(|path| path.iter().min() == path.first());
    first
        .map(|path| {
            let (file, line) = uses[&path[0]][path.get(1).unwrap_or(&path[0])];
            let way = path.iter().chain(path.first()).map(String::as_str).collect::<Vec<_>>().join(" → ");
            Finding::new(
                "order",
                file,
                line,
                format!("modules use each other in a circle: {way}; move what both need below them"),
            )
        })
        .collect()
}

/// `engine/fold.rs` and `engine.rs` are of `engine`.
fn module(path: &str) -> String {
    path.split('/').next().unwrap_or_default().trim_end_matches(".rs").to_owned()
}

/// Names that `lib.rs` exports from a module, each with that module: whoever names `crate::State` uses `state`.
fn exported(lib: &Source) -> BTreeMap<String, String> {
    let words: Vec<&str> = lib.tokens.iter().map(|token| token.text.as_str()).collect();
    let mut exported = BTreeMap::new();
    for at in 0..words.len() {
        let ["pub", "use", module, ":", ":", names @ ..] = &words[at..] else { continue };
        let names = names.iter().take_while(|word| **word != ";").filter(|word| word.starts_with(char::is_alphabetic));
        exported.extend(names.map(|name| ((*name).to_owned(), (*module).to_owned())));
    }
    exported
}

/// How many modules lie between the root of its crate and the items of a file: 1 in `engine.rs` and `engine/mod.rs`, 2 in `engine/fold.rs`.
fn height(path: &str) -> usize {
    path.trim_end_matches("/mod.rs").split('/').count()
}

/// Modules that a file names from the root of its crate, outside its tests: as `crate::name`, in `crate::{…}`, or behind as many
/// `super` as lead there.
fn named(source: &Source, height: usize) -> Vec<(String, usize)> {
    let tokens = &source.tokens;
    let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
    let roots = [vec!["crate", ":", ":"], ["super", ":", ":"].repeat(height)];
    let behind_root = |at: usize| roots.iter().find(|root| words[at..].starts_with(root)).map(|root| at + root.len());
    let mut found = Vec::new();
    for at in (0..tokens.len()).filter_map(behind_root).filter(|at| !source.is_test_line(tokens[at - 1].line)) {
        let mut depth = 0;
        let mut begins = true;
        for token in &tokens[at..] {
            match token.text.as_str() {
                "{" => {
                    begins = depth == 0;
                    depth += 1;
                }
                "}" => depth -= 1,
                "," => begins = depth == 1,
                name if begins => {
                    found.push((name.to_owned(), token.line));
                    begins = false;
                }
                _ => {}
            }
            if depth == 0 {
                break;
            }
        }
    }
    found
}

/// The shortest way from a module back to itself.
fn circle(uses: &Uses<'_>, start: &str) -> Option<Vec<String>> {
    let mut ways = std::collections::VecDeque::from([vec![start.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        for next in way.last().and_then(|last| uses.get(last)).into_iter().flat_map(BTreeMap::keys) {
            if next == start {
                return Some(way);
            }
            if seen.insert(next.clone()) {
                ways.push_back(way.iter().chain([next]).cloned().collect());
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn circles(files: &[(&str, &str)]) -> Vec<String> {
        let sources = files.iter().map(|(name, text)| source(&format!("node/new/src/{name}.rs"), text)).collect();
        let mut workspace = Workspace::of(sources);
        workspace.files.push("node/new/Cargo.toml".to_owned());
        check(&workspace).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn modules_that_use_each_other_are_found_with_the_way() {
        let found = circles(&[
            ("a", "use crate::{b::X, d};"),
            ("b/inner", "fn f() { crate::c::g(); }"),
            ("c", "use crate::a::Y;"),
            ("d", "fn f() {}"),
        ]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("a → b → c → a"), "{found:?}");
    }

    #[test]
    fn a_name_that_the_crate_exports_counts_as_its_module() {
        let found = circles(&[
            ("lib", "mod a; mod b; pub use a::{Other, X}; pub use b::Y;"),
            ("a", "use crate::Y;"),
            ("b", "fn f(x: &crate::X) {}"),
        ]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("a → b → a"), "{found:?}");
    }

    #[test]
    fn super_names_a_module_of_the_crate_where_it_leads_to_the_root() {
        let with = |file, text| circles(&[("a", "use crate::b::X;"), (file, text)]).len();
        assert_eq!(with("b", "use super::a::Y;"), 1);
        assert_eq!(with("b/mod", "use super::{a::Y};"), 1);
        assert_eq!(with("b/inner", "use super::super::a::Y;"), 1);
        assert_eq!(with("b/inner", "use super::a::Y;"), 0, "that is b::a");
    }

    #[test]
    fn tests_and_what_lies_below_are_no_circle() {
        let text = "use crate::b::X;\n#[cfg(test)]\nmod tests {\n    use crate::c::Y;\n}";
        assert!(circles(&[("a", text), ("b", "fn f() {}"), ("c", "use crate::{a::{b, c}, b};")]).is_empty());
    }
}

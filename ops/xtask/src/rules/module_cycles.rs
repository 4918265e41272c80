//! Refuses dependency cycles among the top-level modules of a crate. Without cycles, a crate can be read from the bottom up, and can be
//! split.

use std::collections::{BTreeMap, BTreeSet};

use crate::{finding::Finding, source::Source, workspace::Workspace};

/// For each module, the modules that it uses, with the file and line of one use.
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
        // Some of these names are not modules. They are removed below.
        let used = uses.entry(module.clone()).or_default();
        for (name, line) in root_names(source, module_depth(path)) {
            let name = exported.get(&name).cloned().unwrap_or(name);
            if name != module {
                used.entry(name).or_insert((&source.path, line));
            }
        }
    }
    let modules: BTreeSet<String> = uses.keys().cloned().collect();
    uses.values_mut().for_each(|used| used.retain(|name, _| modules.contains(name)));
    let cycles = modules.iter().filter_map(|start| shortest_cycle(&uses, start));
    // Each cycle is reported once, starting at its alphabetically first module.
    let distinct = cycles.filter(|path| path.iter().min() == path.first());
    distinct
        .map(|path| {
            let (file, line) = uses[&path[0]][path.get(1).unwrap_or(&path[0])];
            let route = path.iter().chain(path.first()).map(String::as_str).collect::<Vec<_>>().join(" → ");
            Finding::new(
                "module-cycles",
                file,
                line,
                format!("modules form a dependency cycle: {route}; move the shared code into a module below them"),
            )
        })
        .collect()
}

/// The top-level module of a file: `engine` for both `engine/fold.rs` and `engine.rs`.
fn module(path: &str) -> String {
    path.split('/').next().unwrap_or_default().trim_end_matches(".rs").to_owned()
}

/// The names that `lib.rs` re-exports, each with its module. Code that refers to `crate::State` uses the module `state`.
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

/// The depth of a file's module below the crate root: 1 for `engine.rs` and `engine/mod.rs`, 2 for `engine/fold.rs`.
fn module_depth(path: &str) -> usize {
    path.trim_end_matches("/mod.rs").split('/').count()
}

/// The names that a file uses from the crate root, outside its tests: as `crate::name`, in `crate::{…}`, or after enough `super::`
/// to reach the root.
fn root_names(source: &Source, module_depth: usize) -> Vec<(String, usize)> {
    let tokens = &source.tokens;
    let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
    let roots = [vec!["crate", ":", ":"], ["super", ":", ":"].repeat(module_depth)];
    let after_root = |at: usize| roots.iter().find(|root| words[at..].starts_with(root)).map(|root| at + root.len());
    let mut found = Vec::new();
    for at in (0..tokens.len()).filter_map(after_root).filter(|at| !source.is_test_line(tokens[at - 1].line)) {
        let mut depth = 0;
        let mut is_path_start = true;
        for token in &tokens[at..] {
            match token.text.as_str() {
                "{" => {
                    is_path_start = depth == 0;
                    depth += 1;
                }
                "}" => depth -= 1,
                "," => is_path_start = depth == 1,
                name if is_path_start => {
                    found.push((name.to_owned(), token.line));
                    is_path_start = false;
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

/// The shortest cycle from a module back to itself.
fn shortest_cycle(uses: &Uses<'_>, start: &str) -> Option<Vec<String>> {
    let mut queue = std::collections::VecDeque::from([vec![start.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(path) = queue.pop_front() {
        for next in path.last().and_then(|last| uses.get(last)).into_iter().flat_map(BTreeMap::keys) {
            if next == start {
                return Some(path);
            }
            if seen.insert(next.clone()) {
                queue.push_back(path.iter().chain([next]).cloned().collect());
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn cycles(files: &[(&str, &str)]) -> Vec<String> {
        let sources = files.iter().map(|(name, text)| source(&format!("node/new/src/{name}.rs"), text)).collect();
        let mut workspace = Workspace::of(sources);
        workspace.files.push("node/new/Cargo.toml".to_owned());
        check(&workspace).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_cycle_is_reported_with_its_path() {
        let found = cycles(&[
            ("a", "use crate::{b::X, d};"),
            ("b/inner", "fn f() { crate::c::g(); }"),
            ("c", "use crate::a::Y;"),
            ("d", "fn f() {}"),
        ]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("a → b → c → a"), "{found:?}");
    }

    #[test]
    fn a_reexported_name_is_a_use_of_its_module() {
        let found = cycles(&[
            ("lib", "mod a; mod b; pub use a::{Other, X}; pub use b::Y;"),
            ("a", "use crate::Y;"),
            ("b", "fn f(x: &crate::X) {}"),
        ]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("a → b → a"), "{found:?}");
    }

    #[test]
    fn super_refers_to_a_top_level_module_only_if_it_reaches_the_root() {
        let with = |file, text| cycles(&[("a", "use crate::b::X;"), (file, text)]).len();
        assert_eq!(with("b", "use super::a::Y;"), 1);
        assert_eq!(with("b/mod", "use super::{a::Y};"), 1);
        assert_eq!(with("b/inner", "use super::super::a::Y;"), 1);
        assert_eq!(with("b/inner", "use super::a::Y;"), 0, "this refers to b::a");
    }

    #[test]
    fn uses_in_tests_and_nested_names_do_not_form_a_cycle() {
        let text = "use crate::b::X;\n#[cfg(test)]\nmod tests {\n    use crate::c::Y;\n}";
        assert!(cycles(&[("a", text), ("b", "fn f() {}"), ("c", "use crate::{a::{b, c}, b};")]).is_empty());
    }
}

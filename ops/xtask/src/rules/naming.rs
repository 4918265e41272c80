//! Refuses vague module names, such as `utils`, and vague function prefixes, such as `handle_`.

use std::collections::HashSet;

use crate::{finding::Finding, source::Source, workspace::Workspace};

const VAGUE_MODULES: &[&str] =
    &["util", "utils", "common", "helper", "helpers", "misc", "stuff", "manager_impl", "data", "info", "lib_impl"];
const VAGUE_PREFIXES: &[&str] = &["handle_", "do_", "get_"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let proto_files = workspace.files.iter().filter(|path| path.ends_with(".proto"));
    let texts = proto_files.filter_map(|path| workspace.text_of(path));
    let rpc_methods: HashSet<String> =
        texts.flat_map(|text| text.lines().filter_map(rpc_method_name).collect::<Vec<_>>()).collect();
    workspace.sources.iter().flat_map(|source| check_source(source, &rpc_methods)).collect()
}

/// The Rust method name for a line that declares an RPC: `get_many` for `rpc GetMany(`.
fn rpc_method_name(line: &str) -> Option<String> {
    let (name, _) = line.trim_start().strip_prefix("rpc ")?.split_once('(')?;
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    Some(snake)
}

fn check_source(source: &Source, rpc_methods: &HashSet<String>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let folders = source.path.trim_end_matches(".rs").split('/');
    for name in folders.filter(|name| VAGUE_MODULES.contains(name)) {
        findings.push(Finding::new("naming", &source.path, 0, format!("`{name}` is too vague: name the module for its purpose")));
    }
    for module in source.outline.modules.iter().filter(|module| VAGUE_MODULES.contains(&module.name.as_str())) {
        let advice = format!("`{}` is too vague: name the module for its purpose", module.name);
        findings.push(Finding::new("naming", &source.path, module.line, advice));
    }
    for function in source.outline.functions.iter().filter(|function| function.is_named_here) {
        let name = function.name.as_str();
        if let Some(prefix) = VAGUE_PREFIXES.iter().find(|prefix| name.starts_with(**prefix) && !rpc_methods.contains(name)) {
            let advice = format!("`{name}`: drop `{prefix}` and name the function for what it returns or does");
            findings.push(Finding::new("naming", &source.path, function.line, advice));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn vague_names_are_found_in_files_modules_and_functions() {
        let found = |path: &str, text: &str| check_source(&source(path, text), &HashSet::new());
        assert_eq!(found("node/src/utils.rs", "").len(), 1);
        assert_eq!(found("node/src/a.rs", "mod helpers {}").len(), 1);
        assert_eq!(found("node/src/a.rs", "struct A;\nimpl A {\n    fn get_path(&self) {}\n}")[0].line, 3);
    }

    #[test]
    fn names_required_by_a_trait_or_an_rpc_are_allowed() {
        let text = "impl Store for A { fn get_log_state(&self) {} }\nimpl A { fn get_many(&self) {} fn target(&self) {} }";
        let rpc_methods = rpc_method_name("  rpc GetMany(GetManyRequest) returns (GetManyResponse);").into_iter().collect();
        assert!(check_source(&source("raft/src/a.rs", text), &rpc_methods).is_empty());
    }
}

//! One name per binding: refuses tuples that only pack several bindings, assignments or parameters together.
//!
//! The rule applies to tests too. It does not see code inside macro calls.

use crate::outline::{PackedKind, PackedTuple};
use crate::{finding::Finding, source::Source, workspace::Workspace};

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    workspace.sources.iter().flat_map(check_source).collect()
}

fn check_source(source: &Source) -> Vec<Finding> {
    let finding = |tuple: &PackedTuple| Finding::new("tuples", &source.path, tuple.line, advice(tuple.kind).to_owned());
    source.outline.tuples.iter().map(finding).collect()
}

fn advice(kind: PackedKind) -> &'static str {
    match kind {
        PackedKind::Let => "this `let` packs several bindings into a tuple: write one `let` for each name",
        PackedKind::Assignment => "this packs several assignments into a tuple: write one for each place, or use `mem::swap`",
        PackedKind::Parameter => "this parameter is a tuple pattern: use plain parameters, or a struct",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    fn lines_found(path: &str, lines: &[&str]) -> Vec<usize> {
        check_source(&source(path, &lines.join("\n"))).iter().map(|finding| finding.line).collect()
    }

    #[test]
    fn packed_bindings_and_assignments_are_found_in_product_code_and_tests() {
        let lines = [
            "fn f() {",
            "    let (a, mut b) = (x, y);",
            "    let (c, d): (u8, u8) = (1, 2);",
            "    (a, self.b) = (c, d);",
            "    run(|| match a { _ => (a, b) = (c, d) });",
            "}",
        ];
        assert_eq!(lines_found("node/src/a.rs", &lines), [2, 3, 4, 5]);
        assert_eq!(lines_found("node/tests/it/a.rs", &lines), [2, 3, 4, 5]);
    }

    #[test]
    fn tuple_parameters_are_found() {
        let lines = [
            "fn f((a, b): (A, B)) {}",
            "fn g(&(a, _): &Pair) {}",
            "impl A { fn h(&self, (a, b): Pair) {} }",
            "trait T { fn i((a, b): Pair) {} }",
        ];
        assert_eq!(lines_found("node/src/a.rs", &lines), [1, 2, 3, 4]);
    }

    #[test]
    fn idiomatic_tuples_pass() {
        let lines = [
            "fn f(pairs: &[(A, B)]) {",
            "    let (a, b) = g();",
            "    (a, b) = g();",
            "    let pair = (a, b);",
            "    let (Some(a), Some(b)) = (x, y) else { return };",
            "    if let (Some(a), Some(b)) = (x, y) {}",
            "    match (a, b) { (c, d) => {} }",
            "    pairs.iter().map(|(a, b)| a + b);",
            "}",
            "impl From<(A, B)> for C { fn from((a, b): (A, B)) -> C { C { a, b } } }",
        ];
        assert_eq!(lines_found("node/src/a.rs", &lines), [0; 0]);
    }
}

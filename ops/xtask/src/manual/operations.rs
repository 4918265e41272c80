//! Generates the reference of operations and their required capabilities from `node/domain/src/operation.rs` and the file of each feature area.

use std::fmt::Write;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::{Page, cell, doc_lines};
use crate::{finding::Finding, workspace::Workspace};

const SOURCE: &str = "node/domain/src/operation.rs";
/// The folder with one file of operations for each area.
const AREAS: &str = "node/domain/src/operation";

const HEAD: &str = "\
# Operations and permissions

Every operation in the journal (audit log), with the capability that it requires. [Policies](../use/policies.md) explains what a capability
covers and how rules are evaluated.

- A `secret.put` needs `create` instead of `update` when nothing exists at the path yet.
- A copy, a move or a transaction needs the permissions of all its parts.
- `-` needs no capability: any valid token may do it, a login needs none, and some records are written by the cluster itself.

`holdfast audit query --operation secret.read` finds the records of one operation. The number identifies the operation in exported records.

This page is generated from `node/domain/src/operation.rs` and the files beside it by `cargo xtask bless`.
";

struct Operation {
    name: String,
    number: String,
    capability: String,
    description: String,
    /// Text that the page shows above all operations of the area. Only the first operation of an area has it.
    preface: String,
}

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let finding = |problem: String| Finding::new("manual", SOURCE, 0, problem);
    let parse = |path: &str| {
        let source = workspace.text_of(path).ok_or_else(|| finding(format!("{path} cannot be read")))?;
        syn::parse_file(&source).map_err(|error| finding(error.to_string()))
    };
    let table = parse(SOURCE)?;
    let mut operations = operations(&table);
    for area in areas(&table) {
        let file = parse(&format!("{AREAS}/{area}.rs"))?;
        let mut area_operations = self::operations(&file);
        area_operations.iter_mut().take(1).for_each(|first| first.preface = preface(&file));
        operations.extend(area_operations);
    }
    if let Some(undocumented) = operations.iter().find(|operation| operation.description.is_empty()) {
        return Err(finding(format!("{} needs a doc comment that describes the request", undocumented.name)));
    }
    let order: Vec<String> = operations.iter().map(|operation| noun_of(&operation.name).to_owned()).collect();
    operations.sort_by_key(|operation| order.iter().position(|noun| noun == noun_of(&operation.name)));
    Ok(Page { path: "ops/docs/reference/operations.md", text: render(&operations) })
}

/// Renders the page, with one section for each noun (the part of an operation's name before the dot).
fn render(operations: &[Operation]) -> String {
    let mut text = HEAD.to_owned();
    let mut noun = "";
    for operation in operations {
        let current_noun = noun_of(&operation.name);
        if current_noun != noun {
            noun = current_noun;
            let _ = write!(text, "\n## {noun}\n\n");
            if !operation.preface.is_empty() {
                let _ = write!(text, "{}\n\n", operation.preface);
            }
            text.push_str("| operation | capability | description | number |\n|---|---|---|---|\n");
        }
        let Operation { name, number, capability, description, .. } = operation;
        let _ = writeln!(text, "| `{name}` | {capability} | {} | {number} |", cell(description));
    }
    text
}

fn noun_of(name: &str) -> &str {
    name.split('.').next().unwrap_or_default()
}

/// The tokens in all macro calls and macro definitions of a file.
fn tokens(file: &syn::File) -> TokenStream {
    let macros = file.items.iter().filter_map(|item| if let syn::Item::Macro(item) = item { Some(&item.mac) } else { None });
    macros.map(|found| found.tokens.clone()).collect()
}

/// The areas that the table lists before its rows, as in `[transit ssh]`.
fn areas(table: &syn::File) -> Vec<String> {
    let names = tokens(table).into_iter().next().and_then(|first| match first {
        TokenTree::Group(names) => Some(names.stream()),
        _ => None,
    });
    names.into_iter().flatten().map(|name| name.to_string()).collect()
}

/// Reads each row: `/// doc  Name = 12 "noun.verb" Capability,`. The rows begin with the first doc comment.
fn operations(file: &syn::File) -> Vec<Operation> {
    let is_punct = |token: &TokenTree, character: char| matches!(token, TokenTree::Punct(found) if found.as_char() == character);
    let rows: Vec<TokenTree> = innermost(tokens(file)).into_iter().skip_while(|token| !is_punct(token, '#')).collect();
    rows.split(|token| is_punct(token, ',')).filter(|row| !row.is_empty()).map(operation).collect()
}

/// The tokens inside the innermost braces. An area file has its rows there, in a macro that appends them to the table.
fn innermost(tokens: TokenStream) -> TokenStream {
    let in_braces = |token: TokenTree| match token {
        TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => Some(group.stream()),
        _ => None,
    };
    match tokens.clone().into_iter().find_map(in_braces) {
        Some(inner) => innermost(inner),
        None => tokens,
    }
}

fn operation(row: &[TokenTree]) -> Operation {
    let mut description = Vec::new();
    let mut names = Vec::new();
    let mut literals = Vec::new();
    for token in row {
        match token {
            TokenTree::Group(attribute) => description.extend(doc_of(attribute.stream())),
            TokenTree::Ident(name) => names.push(name.to_string()),
            TokenTree::Literal(literal) => literals.push(literal.to_string()),
            TokenTree::Punct(_) => {}
        }
    }
    let mut literals = literals.into_iter();
    let number = literals.next().unwrap_or_default();
    let name = literals.next().unwrap_or_default();
    let capability = match names.get(1).map(String::as_str) {
        None | Some("nothing") => "-".to_owned(),
        Some(name) => format!("`{}`", name.to_lowercase()),
    };
    Operation {
        name: name.trim_matches('"').to_owned(),
        number,
        capability,
        description: description.join(" "),
        preface: String::new(),
    }
}

/// The text of `doc = "…"`.
fn doc_of(tokens: TokenStream) -> Option<String> {
    let pair: syn::MetaNameValue = syn::parse2(tokens).ok()?;
    super::string_literal(&pair.value).map(|text| text.trim().to_owned())
}

/// The doc comment at the start of a file, without its first paragraph.
fn preface(file: &syn::File) -> String {
    let lines = doc_lines(&file.attrs).skip_while(|line| !line.is_empty()).filter(|line| !line.is_empty());
    lines.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(file: &syn::File) -> Vec<[String; 4]> {
        operations(file).into_iter().map(|found| [found.name, found.capability, found.number, found.description]).collect()
    }

    #[test]
    fn a_row_has_a_number_name_capability_and_description() {
        let file = "mod kinds;\ntable! {\n[ssh]\n/// Read\n/// one.\nSecretRead = 12 \"secret.read\" Read,\n/// Begin.\nFound = 1 \"cluster.found\" nothing,\n}";
        let file = syn::parse_file(file).unwrap();
        assert_eq!(rows(&file), [["secret.read", "`read`", "12", "Read one."], ["cluster.found", "-", "1", "Begin."]]);
        assert_eq!(areas(&file), ["ssh"]);
    }

    #[test]
    fn an_area_file_has_its_own_rows_and_a_preface() {
        let file = "//! Of SSH.\n//!\n//! Paths are\n//! below `ssh/`.\nmacro_rules! ssh {\n($($before:tt)*) => {\ntable! { $($before)*\n/// List.\nSshRoleList = 405 \"ssh-role.list\" List Below,\n}\n};\n}";
        let file = syn::parse_file(file).unwrap();
        assert_eq!(rows(&file), [["ssh-role.list", "`list`", "405", "List."]]);
        assert_eq!(preface(&file), "Paths are below `ssh/`.");
    }
}

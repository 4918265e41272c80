//! The page of operations and the rights that they need, from `node/domain/src/operation.rs` and the files of areas beside it.

use std::fmt::Write;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::{Page, cell, doc_lines};
use crate::{finding::Finding, workspace::Workspace};

const SOURCE: &str = "node/domain/src/operation.rs";
/// Folder with a file for each area, which holds the operations of the area.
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
    word: String,
    number: String,
    right: String,
    about: String,
    /// Text that the page shows above all operations of the area. Only the first operation of an area has it.
    preface: String,
}

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let wrong = |what: String| Finding::new("manual", SOURCE, 0, what);
    let parsed = |path: &str| {
        let source = workspace.text_of(path).ok_or_else(|| wrong(format!("{path} cannot be read")))?;
        syn::parse_file(&source).map_err(|error| wrong(error.to_string()))
    };
    let table = parsed(SOURCE)?;
    let mut operations = operations(&table);
    for area in areas(&table) {
        let file = parsed(&format!("{AREAS}/{area}.rs"))?;
        let mut own = self::operations(&file);
        own.iter_mut().take(1).for_each(|first| first.preface = preface(&file));
        operations.extend(own);
    }
    if let Some(silent) = operations.iter().find(|operation| operation.about.is_empty()) {
        return Err(wrong(format!("{} needs a doc comment: what does a caller ask for?", silent.word)));
    }
    let order: Vec<String> = operations.iter().map(|operation| noun_of(&operation.word).to_owned()).collect();
    operations.sort_by_key(|operation| order.iter().position(|noun| noun == noun_of(&operation.word)));
    Ok(Page { path: "ops/docs/reference/operations.md", text: text(&operations) })
}

/// A section for each noun.
fn text(operations: &[Operation]) -> String {
    let mut text = HEAD.to_owned();
    let mut noun = "";
    for operation in operations {
        let of = noun_of(&operation.word);
        if of != noun {
            noun = of;
            let _ = write!(text, "\n## {noun}\n\n");
            if !operation.preface.is_empty() {
                let _ = write!(text, "{}\n\n", operation.preface);
            }
            text.push_str("| operation | right | what is asked | number |\n|---|---|---|---|\n");
        }
        let Operation { word, number, right, about, .. } = operation;
        let _ = writeln!(text, "| `{word}` | {right} | {} | {number} |", cell(about));
    }
    text
}

fn noun_of(word: &str) -> &str {
    word.split('.').next().unwrap_or_default()
}

/// The tokens in all macro calls and macro definitions of a file.
fn tokens(file: &syn::File) -> TokenStream {
    let macros = file.items.iter().filter_map(|item| if let syn::Item::Macro(item) = item { Some(&item.mac) } else { None });
    macros.map(|found| found.tokens.clone()).collect()
}

/// The areas that the table names before its rows: `[transit ssh]`.
fn areas(table: &syn::File) -> Vec<String> {
    let names = tokens(table).into_iter().next().and_then(|first| match first {
        TokenTree::Group(names) => Some(names.stream()),
        _ => None,
    });
    names.into_iter().flatten().map(|name| name.to_string()).collect()
}

/// Reads each row: `/// doc  Name = 12 "noun.verb" Capability,`. The rows begin with the first doc comment.
fn operations(file: &syn::File) -> Vec<Operation> {
    let is_sign = |token: &TokenTree, sign: char| matches!(token, TokenTree::Punct(found) if found.as_char() == sign);
    let rows: Vec<TokenTree> = innermost(tokens(file)).into_iter().skip_while(|token| !is_sign(token, '#')).collect();
    rows.split(|token| is_sign(token, ',')).filter(|row| !row.is_empty()).map(operation).collect()
}

/// The tokens inside the innermost braces. There a file of an area has its rows: in a macro that adds them to the table.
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
    let mut about = Vec::new();
    let mut names = Vec::new();
    let mut literals = Vec::new();
    for token in row {
        match token {
            TokenTree::Group(attribute) => about.extend(doc_of(attribute.stream())),
            TokenTree::Ident(name) => names.push(name.to_string()),
            TokenTree::Literal(literal) => literals.push(literal.to_string()),
            TokenTree::Punct(_) => {}
        }
    }
    let mut literals = literals.into_iter();
    let number = literals.next().unwrap_or_default();
    let word = literals.next().unwrap_or_default();
    let right = match names.get(1).map(String::as_str) {
        None | Some("nothing") => "-".to_owned(),
        Some(capability) => format!("`{}`", capability.to_lowercase()),
    };
    Operation { word: word.trim_matches('"').to_owned(), number, right, about: about.join(" "), preface: String::new() }
}

/// The text of `doc = "…"`.
fn doc_of(tokens: TokenStream) -> Option<String> {
    let pair: syn::MetaNameValue = syn::parse2(tokens).ok()?;
    super::text_of(&pair.value).map(|text| text.trim().to_owned())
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
        operations(file).into_iter().map(|found| [found.word, found.right, found.number, found.about]).collect()
    }

    #[test]
    fn each_row_says_number_word_right_and_meaning() {
        let file = "mod kinds;\ntable! {\n[ssh]\n/// Read\n/// one.\nSecretRead = 12 \"secret.read\" Read,\n/// Begin.\nFound = 1 \"cluster.found\" nothing,\n}";
        let file = syn::parse_file(file).unwrap();
        assert_eq!(rows(&file), [["secret.read", "`read`", "12", "Read one."], ["cluster.found", "-", "1", "Begin."]]);
        assert_eq!(areas(&file), ["ssh"]);
    }

    #[test]
    fn an_area_has_rows_of_its_own_and_says_where_they_count() {
        let file = "//! Of SSH.\n//!\n//! Paths are\n//! below `ssh/`.\nmacro_rules! ssh {\n($($before:tt)*) => {\ntable! { $($before)*\n/// List.\nSshRoleList = 405 \"ssh-role.list\" List Below,\n}\n};\n}";
        let file = syn::parse_file(file).unwrap();
        assert_eq!(rows(&file), [["ssh-role.list", "`list`", "405", "List."]]);
        assert_eq!(preface(&file), "Paths are below `ssh/`.");
    }
}

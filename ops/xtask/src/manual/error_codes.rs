//! Generates the section on error codes in the API reference from the crate `proto/reason`. The rest of that page is written by hand.

use std::fmt::Write;

use proc_macro2::TokenTree;
use syn::{
    Attribute, FieldsNamed, Ident, Item, LitStr, Pat, Token, Type,
    parse::ParseStream,
    visit::{self, Visit},
};

use super::{Page, cell, doc, string_literal};
use crate::{finding::Finding, workspace::Workspace};

const PAGE: &str = "ops/docs/reference/api.md";
const TABLE: &str = "proto/reason/src/table.rs";
const KINDS: &str = "proto/reason/src/kind.rs";
const OBJECT_KINDS: &str = "proto/reason/src/object_kind.rs";
const ACCESS: &str = "proto/reason/src/access.rs";

/// The generated section extends from this heading to the next one of the same level.
const HEADING: &str = "\n## Error codes\n";

const CODES_HEAD: &str = "
This section is generated from `proto/reason/src/` by `cargo xtask bless`. A field is a string unless it shows another type.

| code | `reason` | meaning | fields |
|---|---|---|---|
";

const ACCESS_HEAD: &str = "
### Access fields

A denial has these four fields beside its own.

| field | meaning |
|---|---|
";

const KINDS_HEAD: &str = "
### Error reasons

The `reason` is the kind of failure. It is also the code of every error that has no code of its own.

| `reason` | meaning |
|---|---|
";

/// An entry of the macro `reasons!`.
struct Entry {
    code: String,
    /// The name of a variant of `Kind`.
    kind: String,
    description: String,
    fields: FieldsNamed,
}

/// A variant of `Kind`.
struct Kind {
    name: String,
    word: String,
    description: String,
}

pub(super) fn page(workspace: &Workspace) -> Result<Page, Finding> {
    let finding = |path: &str, problem: String| Finding::new("manual", path, 0, problem);
    let read = |path: &str| workspace.text_of(path).ok_or_else(|| finding(path, "cannot be read".to_owned()));
    let parse = |path: &str| syn::parse_file(&read(path)?).map_err(|error| finding(path, error.to_string()));
    let section = section(&parse(TABLE)?, &parse(KINDS)?, &parse(ACCESS)?).map_err(|problem| finding(TABLE, problem))?;
    let section = section + &object_kinds(&read(OBJECT_KINDS)?);
    let text =
        with_section(&read(PAGE)?, &section).ok_or_else(|| finding(PAGE, format!("needs the heading {}", HEADING.trim())))?;
    Ok(Page { path: PAGE, text })
}

/// The values of the field `kind`: the first string of each line in the table `object_kinds!`.
fn object_kinds(source: &str) -> String {
    let lines = source.lines().skip_while(|line| *line != "object_kinds! {").take_while(|line| *line != "}");
    let words: Vec<String> = lines.filter_map(|line| Some(format!("`{}`", line.split('"').nth(1)?))).collect();
    format!("\n### Kinds of objects\n\nThe field `kind` is one of {}. Later releases add kinds.\n", words.join(", "))
}

/// The page, with `section` below [`HEADING`].
fn with_section(page: &str, section: &str) -> Option<String> {
    let (before, rest) = page.split_once(HEADING)?;
    let after = rest.find("\n## ").map_or("", |next| &rest[next..]);
    Some(format!("{before}{HEADING}{section}{after}"))
}

fn section(table: &syn::File, kinds_file: &syn::File, access: &syn::File) -> Result<String, String> {
    let kinds = kinds(kinds_file);
    let mut text = CODES_HEAD.to_owned();
    for Entry { code, kind, description, fields } in entries(table)? {
        let Some(known) = kinds.iter().find(|known| known.name == kind) else {
            return Err(format!("{code} has the kind {kind}, which `Kind::word` does not list"));
        };
        let fields: Vec<String> = fields.named.iter().map(field_text).collect();
        let _ = writeln!(text, "| `{code}` | `{}` | {} | {} |", known.word, cell(&description), fields.join("<br>"));
    }
    text.push_str(ACCESS_HEAD);
    for field in access_fields(access) {
        let description = doc(&field.attrs).replace("[`SYSTEM`]", "`the system`");
        let _ = writeln!(text, "| `{}` | {} |", field_name(field), cell(&description));
    }
    text.push_str(KINDS_HEAD);
    for Kind { word, description, .. } in &kinds {
        let _ = writeln!(text, "| `{word}` | {} |", cell(description));
    }
    Ok(text)
}

fn entries(table: &syn::File) -> Result<Vec<Entry>, String> {
    let call = table.items.iter().find_map(|item| match item {
        Item::Macro(call) if call.mac.path.is_ident("reasons") => Some(&call.mac),
        _ => None,
    });
    let Some(call) = call else { return Err("has no table `reasons!`".to_owned()) };
    call.parse_body_with(parse_entries).map_err(|error| error.to_string())
}

/// Parses each `/// doc  Variant "code" Kind [since LEVEL] { fields } => (message);`.
fn parse_entries(input: ParseStream<'_>) -> syn::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    while !input.is_empty() {
        let description = doc(&input.call(Attribute::parse_outer)?);
        input.parse::<Ident>()?;
        let code = input.parse::<LitStr>()?.value();
        let kind = input.parse::<Ident>()?.to_string();
        if input.parse::<Option<Ident>>()?.is_some() {
            input.parse::<syn::LitInt>()?;
        }
        let fields = input.parse::<FieldsNamed>()?;
        input.parse::<Token![=>]>()?;
        input.parse::<TokenTree>()?;
        input.parse::<Token![;]>()?;
        entries.push(Entry { code, kind, description, fields });
    }
    Ok(entries)
}

fn field_text(field: &syn::Field) -> String {
    let has_type = |name: &str| matches!(&field.ty, Type::Path(type_path) if type_path.path.is_ident(name));
    if has_type("Access") {
        return "The [access fields](#access-fields).".to_owned();
    }
    let json_type = if has_type("String") || has_type("ObjectKind") {
        ""
    } else if has_type("bool") {
        " (boolean)"
    } else {
        " (number)"
    };
    format!("`{}`{json_type}: {}", field_name(field), cell(&doc(&field.attrs)))
}

fn field_name(field: &syn::Field) -> String {
    field.ident.as_ref().map(Ident::to_string).unwrap_or_default()
}

fn access_fields(file: &syn::File) -> Vec<&syn::Field> {
    let fields = file.items.iter().find_map(|item| match item {
        Item::Struct(access) if access.ident == "Access" => Some(&access.fields),
        _ => None,
    });
    fields.into_iter().flatten().collect()
}

/// The variants of `Kind`, in the order of `Kind::word`.
fn kinds(file: &syn::File) -> Vec<Kind> {
    let mut words = KindWords(Vec::new());
    words.visit_file(file);
    let variants = file.items.iter().find_map(|item| match item {
        Item::Enum(kind) if kind.ident == "Kind" => Some(&kind.variants),
        _ => None,
    });
    for variant in variants.into_iter().flatten() {
        if let Some(kind) = words.0.iter_mut().find(|kind| variant.ident == kind.name) {
            kind.description = doc(&variant.attrs);
        }
    }
    words.0
}

/// Collects the arms of `Kind::word`.
struct KindWords(Vec<Kind>);

impl<'ast> Visit<'ast> for KindWords {
    fn visit_impl_item_fn(&mut self, function: &'ast syn::ImplItemFn) {
        if function.sig.ident == "word" {
            visit::visit_impl_item_fn(self, function);
        }
    }

    fn visit_arm(&mut self, arm: &'ast syn::Arm) {
        let Pat::Path(pattern) = &arm.pat else { return };
        let Some(variant) = pattern.path.segments.last() else { return };
        let Some(word) = string_literal(&arm.body) else { return };
        self.0.push(Kind { name: variant.ident.to_string(), word, description: String::new() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_listed_with_its_reason_and_fields() {
        let table = r#"reasons! {
            /// It is gone.
            Gone "gone" NotFound {
                /// What was denied.
                access: Access,
                /// Its version.
                found: u64,
            } => ("{}", found);

            /// It is busy.
            Busy "busy" NotFound {} => ("busy");
        }"#;
        let kinds = r#"
            enum Kind {
                /// No object.
                NotFound,
            }
            impl Kind {
                fn word(self) -> &'static str { match self { Kind::NotFound => "not-found" } }
                fn label(self) -> &'static str { match self { Kind::NotFound => "Not found" } }
            }"#;
        let access = "struct Access {\n/// The caller.\nprincipal: String }";
        let parse = |source: &str| syn::parse_file(source).unwrap();
        let text = section(&parse(table), &parse(kinds), &parse(access)).unwrap();
        let rows: Vec<&str> = text.lines().filter(|line| line.starts_with("| `") && !line.starts_with("| `reason`")).collect();
        assert_eq!(
            rows,
            [
                "| `gone` | `not-found` | It is gone. | The [access fields](#access-fields).<br>`found` (number): Its version. |",
                "| `busy` | `not-found` | It is busy. |  |",
                "| `principal` | The caller. |",
                "| `not-found` | No object. |",
            ]
        );
    }

    #[test]
    fn only_the_generated_section_of_the_page_is_replaced() {
        let page = "# API\n\n## Error codes\n\nold\n\n### Old\n\n## REST\n";
        assert_eq!(with_section(page, "\nnew\n").unwrap(), "# API\n\n## Error codes\n\nnew\n\n## REST\n");
        assert_eq!(with_section("# API\n", "\nnew\n"), None);
    }
}

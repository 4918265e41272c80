//! Pages of the manual that are made from the sources. `cargo xtask bless` writes them, `cargo xtask verify` compares them.
//!
//! The page of commands is made by a test of `ops-cli`, because it needs the command line itself.

mod error_codes;
mod metrics;
mod operations;
mod settings;

use crate::{finding::Finding, workspace::Workspace};

pub(crate) use metrics::names as metric_names;

/// A page as it should be.
pub(crate) struct Page {
    pub(crate) path: &'static str,
    pub(crate) text: String,
}

/// Makes every page.
///
/// # Errors
/// What has to be said in the sources before a page can be made.
pub(crate) fn pages(workspace: &Workspace) -> Result<Vec<Page>, Finding> {
    Ok(vec![settings::page(workspace)?, operations::page(workspace)?, metrics::page(workspace)?, error_codes::page(workspace)?])
}

/// The text of the doc comments among `attributes`, on one line.
fn doc(attributes: &[syn::Attribute]) -> String {
    doc_lines(attributes).collect::<Vec<_>>().join(" ")
}

/// The lines of the doc comments among `attributes`.
fn doc_lines(attributes: &[syn::Attribute]) -> impl Iterator<Item = String> {
    let lines = attributes.iter().filter_map(|attribute| match &attribute.meta {
        syn::Meta::NameValue(pair) if pair.path.is_ident("doc") => text_of(&pair.value),
        _ => None,
    });
    lines.map(|line| line.trim().to_owned())
}

fn text_of(value: &syn::Expr) -> Option<String> {
    match value {
        syn::Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    }
}

/// The text in a cell of a table.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

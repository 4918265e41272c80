//! Paths as Vault clients write them.

use std::collections::BTreeSet;

pub(super) use node_domain::vault_paths::{folder_to_holdfast, to_holdfast, to_vault, to_vault_strict};

/// Returns the distinct direct children of `folder` among `paths`. Subfolders end in `/`.
pub(super) fn entries<'a>(paths: impl Iterator<Item = &'a str>, folder: &str) -> Vec<String> {
    let names = paths.filter_map(|path| path.strip_prefix(folder)).map(|rest| match rest.split_once('/') {
        Some((first, _)) => format!("{first}/"),
        None => rest.to_owned(),
    });
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

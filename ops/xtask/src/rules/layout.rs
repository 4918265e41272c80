//! Allows only the listed entries in the repository root, and dotfiles for the settings of tools.

use std::collections::BTreeSet;

use crate::{finding::Finding, workspace::Workspace};

const ROOT: &[&str] =
    &["Cargo.toml", "Cargo.lock", "node", "raft", "storage", "proto", "cluster-tests", "chaos", "ops", "README.md"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let names: BTreeSet<&str> = workspace.files.iter().filter_map(|path| path.split('/').next()).collect();
    let unexpected = names.into_iter().filter(|name| !name.starts_with('.') && !ROOT.contains(name));
    unexpected
        .map(|name| Finding::new("layout", name, 0, "is not allowed in the repository root: move it into one of the folders"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_entry_in_the_root_is_found() {
        let mut workspace = Workspace::of(Vec::new());
        workspace.files = ["Cargo.toml", ".gitignore", "node/src/lib.rs", "scripts/run.sh"].map(str::to_owned).to_vec();
        let found = check(&workspace);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].path, "scripts");
    }
}

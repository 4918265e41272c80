//! One folder of a selection: the variable names of its secrets, and which of those secrets must be read.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    reader::Reader,
    selected::Origin,
    selection::{Selection, is_same_folder},
    snapshot::{Folder, SecretId},
    source::Source,
};
use crate::{exit::Failure, variables::Variables};

/// A folder whose secrets are known by name.
pub(crate) struct ListedFolder {
    pub(super) folder: Folder,
    /// More than one path is a collision.
    pub(crate) paths_by_name: BTreeMap<String, Vec<String>>,
    /// Whether `--optional` does not name it.
    pub(super) is_required: bool,
    /// Whether it has no secrets, not even proxied ones.
    pub(super) is_empty: bool,
    is_shared: bool,
}

/// What is still to be read, after all higher sources.
pub(super) struct Demand<'a> {
    /// The wanted variables, with the names of the secrets that could have them as fields. `None` means all.
    pub(super) names: Option<BTreeSet<&'a str>>,
    /// The names that higher sources have. Empty if hidden secrets are read too.
    pub(super) taken: &'a BTreeSet<String>,
    /// The variables that even a hidden secret may supply as a field.
    pub(super) fields: BTreeSet<&'a str>,
}

/// The variables of one folder.
#[derive(Default)]
pub(super) struct FolderVariables {
    pub(super) variables: Variables,
    pub(super) origins: BTreeMap<String, Origin>,
    /// The variable names of the secrets that are not wanted.
    pub(super) unread: Vec<String>,
}

impl ListedFolder {
    pub(super) async fn list(selection: &Selection, precedence: usize, reader: &mut Reader) -> Result<ListedFolder, Failure> {
        let prefix = selection.prefixes[precedence].as_deref();
        let (folder, paths) = reader.list(prefix.unwrap_or_default()).await?;
        let naming = Variables::with_case(selection.keep_case);
        let mut paths_by_name: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let is_empty = paths.is_empty();
        for path in paths {
            let name = naming.name(folder.relative(&path));
            if !reader.proxied.withholds(&folder.environment, &path, &name) {
                paths_by_name.entry(name).or_default().push(path);
            }
        }
        Ok(ListedFolder {
            folder,
            paths_by_name,
            is_required: !selection.optional.iter().any(|name| is_same_folder(name, prefix)),
            is_empty,
            is_shared: selection.is_all_shared || precedence + 1 < selection.prefixes.len(),
        })
    }

    pub(crate) fn source(&self, path: &str) -> Source {
        Source::Secret { path: path.to_owned(), is_shared: self.is_shared }
    }

    /// Reads the secrets that are in demand, in one batch.
    pub(super) async fn read(
        &self,
        selection: &Selection,
        demand: &Demand<'_>,
        reader: &mut Reader,
    ) -> Result<FolderVariables, Failure> {
        let mut read = FolderVariables { variables: Variables::with_case(selection.keep_case), ..FolderVariables::default() };
        let field_owners: BTreeSet<&str> = demand.fields.iter().copied().flat_map(owner_names).collect();
        let mut ids = Vec::new();
        for (name, paths) in &self.paths_by_name {
            for path in paths {
                if demand.taken.contains(name) {
                    ids.extend(field_owners.contains(name.as_str()).then(|| self.folder.id(path)));
                } else if demand.wants(name) {
                    ids.push(self.folder.id(path));
                } else {
                    read.unread.push(name.clone());
                }
            }
        }
        ids.sort_unstable();
        let naming = Variables::with_case(selection.keep_case);
        let is_optional =
            |id: &SecretId| !self.is_required || selection.optional.contains(&naming.name(self.folder.relative(&id.path)));
        for (id, value) in reader.values(&ids, is_optional).await? {
            let relative = self.folder.relative(&id.path);
            let name = naming.name(relative);
            let is_hidden = demand.taken.contains(&name);
            if !is_hidden {
                read.variables.insert(name.clone(), id.path.clone(), Some(value.raw()))?;
                read.origins.insert(name, Origin { source: self.source(&id.path), field: None });
            }
            for field in value.field_names() {
                let name = naming.name(&format!("{relative}/{field}"));
                if !is_hidden || demand.fields.contains(name.as_str()) {
                    read.variables.add_field(name.clone(), &id.path, field, &value)?;
                    read.origins.insert(name, Origin { source: self.source(&id.path), field: Some(field.to_owned()) });
                }
            }
        }
        Ok(read)
    }
}

impl Demand<'_> {
    fn wants(&self, name: &str) -> bool {
        self.names.as_ref().is_none_or(|names| names.contains(name))
    }
}

/// The names of the secrets that could have the variable `name` as a field: `DB` and `DB_LOGIN` for `DB_LOGIN_USER`.
pub(crate) fn owner_names(name: &str) -> impl Iterator<Item = &str> {
    name.match_indices('_').map(move |(at, _)| &name[..at])
}

/// Returns `names` with their [`owner_names`]: fields are unknown until a secret is read.
pub(super) fn with_owner_names<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    names.flat_map(|name| owner_names(name).chain([name])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_may_be_wanted_is_read() {
        let taken = BTreeSet::new();
        assert!(Demand { names: None, taken: &taken, fields: BTreeSet::new() }.wants("ANYTHING"));
        let names = Some(with_owner_names(["DB_PASSWORD", "LOGIN_USER"].into_iter()));
        let some = Demand { names, taken: &taken, fields: BTreeSet::new() };
        for (name, wanted) in [("DB_PASSWORD", true), ("LOGIN", true), ("DB", true), ("DB_PASS", false), ("LOG", false)] {
            assert_eq!(some.wants(name), wanted, "{name}");
        }
    }
}

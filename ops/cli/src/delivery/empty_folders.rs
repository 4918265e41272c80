//! Stops a program whose folder has no secrets: that is a typo or a missing permission, and many programs would fall back to
//! built-in keys.

use super::{
    listed_folder::ListedFolder,
    reader::Reader,
    selection::{Selection, is_same_folder},
};
use crate::{
    exit::{Exit, Failure},
    permissions::may_list_below,
};

impl Selection {
    /// Accepts that these folders have no secrets. Fails if one of them is not read.
    pub(crate) fn allow_empty(&mut self, folders: &[String]) -> Result<(), Failure> {
        check_among(folders, &self.prefixes)?;
        self.optional.extend(folders.iter().map(|name| format!("{}/", name.trim_end_matches('/'))));
        Ok(())
    }

    /// Returns a failure for each folder that is empty and not optional.
    pub(crate) async fn empty_folders(&self, folders: &[ListedFolder], reader: &Reader) -> Result<Vec<Failure>, Failure> {
        let mut failures = Vec::new();
        for (listed, text) in folders.iter().zip(&self.prefixes).filter(|(listed, _)| listed.is_empty && listed.is_required) {
            let folder = &listed.folder;
            let is_new = text.is_some()
                && *text == self.new_folder
                && (reader.is_offline()
                    || may_list_below(reader.client("a folder")?, &folder.environment, &folder.prefix).await?);
            if !is_new {
                failures.push(empty_folder(&folder.environment, &folder.prefix, text.as_deref()));
            }
        }
        Ok(failures)
    }
}

/// Fails if a name of `--optional` is not one of `prefixes`.
pub(crate) fn check_among(optional: &[String], prefixes: &[Option<String>]) -> Result<(), Failure> {
    let is_read = |name: &str| prefixes.iter().any(|prefix| is_same_folder(name, prefix.as_deref()));
    let Some(name) = optional.iter().find(|name| !is_read(name)) else { return Ok(()) };
    let hint = "name a folder as --prefix or the project file names it";
    Err(Failure::usage(format!("cannot use --optional {name}"), "it is not one of the folders that are read", hint))
}

/// The error for a folder without secrets. `typed` is how the user named it.
pub(crate) fn empty_folder(environment: &str, prefix: &str, typed: Option<&str>) -> Failure {
    let option = typed.map(|typed| format!(". If it may be empty, give --optional {typed}")).unwrap_or_default();
    let below = if prefix.is_empty() { String::new() } else { format!(" below {prefix}") };
    let why = format!("there are no secrets{below} in {environment} that this token may list");
    Failure::new(Exit::NotFound, "secrets are missing", why)
        .hint(format!("check the name and your permissions with `holdfast ls {environment}:{prefix}`{option}"))
}

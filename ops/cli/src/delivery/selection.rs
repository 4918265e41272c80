//! Selects secrets and maps them to a program's environment variables.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use super::{
    assignment::{Assignment, Assignments},
    listed_folder::ListedFolder,
    problem::Problem,
    protected::is_protected,
    proxied::ProxiedSecrets,
    reader::Reader,
    resolution::{Request, Resolution},
    selected::SelectedVariables,
    source::Source,
};
use crate::{
    exit::Failure,
    transfer::join_truncated,
    value::Plain,
    variables::{self, Variables},
};

/// The sources of a program's variables: folders, then assignments. Later sources override earlier ones.
#[derive(Default)]
pub(crate) struct Selection {
    /// `None` means the whole environment.
    pub(crate) prefixes: Vec<Option<String>>,
    pub(crate) assignments: Vec<Assignment>,
    /// Only these variables, unless it is empty.
    pub(crate) only: Vec<String>,
    /// Protected variables that a folder may set.
    pub(crate) allow: Vec<String>,
    /// Identifies additional protected variables, which a folder may set only if `only` or `allow` lists them.
    pub(crate) also_protected: Option<fn(&str) -> bool>,
    /// Variables that must have a value.
    pub(crate) required: Vec<String>,
    /// Variables and folders that may be missing.
    pub(crate) optional: Vec<String>,
    pub(crate) keep_case: bool,
    /// Leaves out the variables that this process has, so that the program inherits them.
    pub(crate) preserve_env: bool,
    /// Also exports each secret under a variable named after its full path, unless that name is taken.
    pub(crate) also_full_paths: bool,
    /// Does not read a secret whose name a later source has, so its fields set no variables either.
    pub(crate) skips_hidden: bool,
    /// Assignments that were written for another environment. It is a warning if one of them overrides a secret.
    pub(crate) foreign_names: BTreeSet<String>,
    /// Warnings about the local files.
    pub(crate) warnings: Vec<String>,
    pub(crate) notes: Vec<String>,
}

/// One variable that was read.
pub(crate) struct VariableValue {
    pub(crate) source: Source,
    /// The field that supplies it, if the source is a secret of a folder.
    pub(crate) field: Option<String>,
    /// A whole secret keeps its fields; [`Plain::raw`] is what a program gets. `None` for a field that is null.
    pub(crate) value: Option<Plain>,
}

impl Selection {
    /// Adds the lines of a dotenv file, whose values are references or literal text. `name` is how messages call the file.
    pub(crate) fn add_named_env_file(&mut self, path: &Path, name: &Path) -> Result<(), Failure> {
        let source = |reference| Source::EnvFile { file: name.display().to_string(), reference };
        let lines = Assignment::read_file(path, source, &mut self.warnings)?;
        if lines.is_empty() {
            self.warnings.push(format!("{} sets no variables", path.display()));
        }
        self.assignments.extend(lines);
        Ok(())
    }

    pub(crate) fn add_env_file(&mut self, path: &Path) -> Result<(), Failure> {
        self.add_named_env_file(path, path)
    }

    /// The assignments that no later one overrides.
    pub(crate) fn final_assignments(&self) -> Assignments<'_> {
        self.assignments.iter().map(|line| (line.name.as_str(), line)).collect()
    }

    /// The names in `required` and in composed values. The latter come with the variable that refers to them.
    pub(crate) fn needed_names<'a>(&'a self, lines: &Assignments<'a>) -> Vec<(&'a str, Option<&'a str>)> {
        let mut names: Vec<_> = self.required.iter().map(|name| (name.as_str(), None)).collect();
        for line in lines.values().copied() {
            names.extend(line.dependencies().iter().map(|name| (name.as_str(), Some(line.name.as_str()))));
        }
        names
    }

    /// Whether a folder sets this variable only if the user names it.
    pub(crate) fn needs_consent(&self, name: &str) -> bool {
        is_protected(name) || self.also_protected.is_some_and(|applies| applies(name))
    }

    /// Lists the folders, lowest first.
    pub(crate) async fn list_folders(&self, reader: &mut Reader) -> Result<Vec<ListedFolder>, Failure> {
        let mut folders = Vec::new();
        for precedence in 0..self.prefixes.len() {
            folders.push(ListedFolder::list(self, precedence, reader).await?);
        }
        Ok(folders)
    }

    /// Reads a program's variables. Fails if anything is missing that is not optional.
    pub(crate) async fn read(&self, reader: &mut Reader) -> Result<SelectedVariables, Failure> {
        self.check_optional()?;
        let resolution = Resolution::read(self, Request { only: &self.only, is_lenient: false }, reader).await?;
        self.check_complete(&resolution, &reader.proxied)?;
        let Resolution { mut selected, mut unread, withheld, .. } = resolution;
        if !self.only.is_empty() {
            unread.extend(withheld);
            let mut only = self.only.clone();
            only.retain(|name| reader.proxied.proxy_of_variable(name).is_none());
            self.check_case(&only, &selected.variables)?;
            only.retain(|name| !self.optional.contains(name) || selected.variables.get(name).is_some());
            let mut absent = only.iter().filter(|name| !selected.variables.contains(name));
            absent.try_for_each(|name| reader.proxied.check_not_needed(name, "--only"))?;
            selected.variables.retain_only(&only, &unread)?;
        } else if !withheld.is_empty() {
            selected.warnings.push(format!(
                "not set from secrets, because such variables control how programs run: {}. To set them, give --allow {}",
                join_truncated(&withheld),
                withheld.join(",")
            ));
        }
        if self.preserve_env {
            selected.preserved = selected.variables.remove_if(|name| std::env::var_os(name).is_some());
        }
        Ok(selected)
    }

    /// Reads the variables that exist. It ignores `required`, and leaves out a variable that refers to something missing.
    pub(crate) async fn read_available(&self, reader: &mut Reader) -> Result<SelectedVariables, Failure> {
        Ok(Resolution::read(self, Request { only: &[], is_lenient: true }, reader).await?.selected)
    }

    /// Reads those of `names` that exist, and only the secrets that they need.
    pub(crate) async fn read_named(
        &self,
        reader: &mut Reader,
        names: &[String],
    ) -> Result<BTreeMap<String, VariableValue>, Failure> {
        let mut values = BTreeMap::new();
        if names.is_empty() {
            return Ok(values);
        }
        let resolution = Resolution::read(self, Request { only: names, is_lenient: false }, reader).await?;
        Problem::check_missing(&resolution.composed.missing, resolution.environment())?;
        let Resolution { mut selected, folders, .. } = resolution;
        for name in names {
            let Some(origin) = selected.origins.remove(name) else { continue };
            let whole = match &origin.source {
                Source::Secret { path, .. } if origin.field.is_none() => {
                    let mut listed = folders.iter().rev().map(|listed| &listed.folder);
                    listed.find(|folder| path.starts_with(&folder.prefix)).map(|folder| folder.id(path))
                }
                _ => None,
            };
            let value = match whole.and_then(|id| reader.snapshot.secrets.get(&id)) {
                Some(entry) => Some(entry.plain.clone()),
                None => selected.variables.get(name).map(Plain::bytes),
            };
            values.insert(name.clone(), VariableValue { source: origin.source, field: origin.field, value });
        }
        Ok(values)
    }

    /// Fails if a composed value refers to a missing variable, or a required one has no value.
    fn check_complete(&self, resolution: &Resolution, proxied: &ProxiedSecrets) -> Result<(), Failure> {
        let Resolution { selected, withheld, composed, .. } = resolution;
        let is_waived = |name: &String| {
            self.optional.contains(name)
                || proxied.proxy_of_variable(name).is_some()
                || (!self.only.is_empty() && !self.only.contains(name))
                || (self.preserve_env && std::env::var_os(name).is_some())
        };
        let is_absent = |name: &String| selected.variables.get(name).is_none() && !composed.incomplete.contains(name);
        let absent = self.required.iter().filter(|name| is_absent(name) && !is_waived(name));
        let mut problems: Vec<_> = absent.map(|name| Problem::Missing { name: name.clone(), needed_by: None }).collect();
        problems.extend_from_slice(&composed.missing);
        for problem in &problems {
            if let Problem::Missing { name, needed_by } = problem {
                proxied.check_not_needed(name, needed_by.as_deref().unwrap_or("required"))?;
            }
        }
        let is_needed = |name: &&String| {
            problems.iter().any(|problem| matches!(problem, Problem::Missing { name: missing, .. } if missing == *name))
        };
        Problem::check_missing(&problems, resolution.environment()).map_err(|failure| match withheld.iter().find(is_needed) {
            Some(name) => failure.hint(format!("{name} controls how programs run; to set it from a secret, give --allow {name}")),
            None => failure,
        })
    }

    fn check_optional(&self) -> Result<(), Failure> {
        let is_read = |name: &str| self.prefixes.iter().any(|prefix| is_same_folder(name, prefix.as_deref()));
        let Some(name) = self.optional.iter().find(|name| name.contains('/') && !is_read(name)) else { return Ok(()) };
        let hint = "name a variable, or a folder as --prefix names it";
        Err(Failure::usage(format!("cannot use --optional {name}"), "it is not one of the folders that are read", hint))
    }

    fn check_case(&self, only: &[String], found: &Variables) -> Result<(), Failure> {
        let is_missing = |name: &&String| found.get(name).is_none();
        let lower = only.iter().filter(is_missing).find(|name| name.contains(char::is_lowercase));
        match lower.filter(|_| !self.keep_case && !self.prefixes.is_empty()) {
            Some(name) => Err(Failure::usage(
                format!("there is no variable {name}"),
                format!("names are converted to upper case, as in {}", variables::variable_name(name)),
                "write it that way, or give --keep-case",
            )),
            None => Ok(()),
        }
    }
}

pub(super) fn is_same_folder(name: &str, prefix: Option<&str>) -> bool {
    prefix.is_some_and(|prefix| prefix.trim_matches('/') == name.trim_matches('/'))
}

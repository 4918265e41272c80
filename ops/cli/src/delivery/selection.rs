//! Selects secrets and maps them to a program's environment variables.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use super::{
    assignment::{Assignment, Assignments, PlainValues},
    empty_folders::check_among,
    listed_folder::ListedFolder,
    problem::Problem,
    protected::is_protected,
    reader::Reader,
    resolution::{Request, Resolution},
    selected::SelectedVariables,
    source::Source,
};
use crate::{
    exit::Failure,
    settings::PROJECT_FILE,
    transfer::join_truncated,
    value::Plain,
    variables::{self, Variables},
};

/// The sources of a program's variables: folders, then assignments. Later sources override earlier ones.
#[derive(Default)]
pub(crate) struct Selection {
    /// `None` means the whole environment.
    pub(crate) prefixes: Vec<Option<String>>,
    /// Whether the last folder is shared like the others, instead of being the program's own.
    pub(crate) is_all_shared: bool,
    /// A folder that may be empty if the token may list it: that of a new project, in development.
    pub(crate) new_folder: Option<String>,
    pub(crate) assignments: Vec<Assignment>,
    /// Only these variables, unless it is empty.
    pub(crate) only: Vec<String>,
    /// Protected variables that a folder may set.
    pub(crate) allow: Vec<String>,
    /// Identifies additional protected variables, which a folder may set only if `only` or `allow` lists them.
    pub(crate) also_protected: Option<fn(&str) -> bool>,
    /// Variables that must have a value that is not empty.
    pub(crate) required: Vec<String>,
    /// Variables and folders that may be missing.
    pub(crate) optional: Vec<String>,
    pub(crate) keep_case: bool,
    /// Leaves out the variables that this process has, so that the program inherits them.
    pub(crate) preserve_env: bool,
    /// Does not read a secret whose name a later source has, so its fields set no variables either.
    pub(crate) skips_hidden: bool,
    /// Variables of env files that are skipped in this environment, although the program may expect them.
    pub(crate) foreign_names: BTreeSet<String>,
    /// Shared folders that would bring the secrets of another environment into this one.
    pub(crate) foreign_folders: Vec<String>,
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
    pub(crate) fn add_named_env_file(&mut self, path: &Path, name: &Path, plain_values: PlainValues) -> Result<(), Failure> {
        let source = |reference| Source::EnvFile { file: name.display().to_string(), reference };
        let lines = Assignment::read_file(path, source, plain_values)?;
        if lines.is_empty() {
            self.warnings.push(format!("{} sets no variables", path.display()));
        }
        self.assignments.extend(lines);
        Ok(())
    }

    pub(crate) fn add_env_file(&mut self, path: &Path) -> Result<(), Failure> {
        self.add_named_env_file(path, path, PlainValues::Used)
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
        self.check_environment()?;
        let folders: Vec<String> = self.optional.iter().filter(|name| name.contains('/')).cloned().collect();
        check_among(&folders, &self.prefixes)?;
        let resolution = Resolution::read(self, Request { only: &self.only, is_lenient: false }, reader).await?;
        self.check_complete(&resolution, reader)?;
        if let Some(failure) = self.empty_folders(&resolution.folders, reader).await?.into_iter().next() {
            return Err(failure);
        }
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
        self.check_folders()?;
        let resolution = Resolution::read(self, Request { only: names, is_lenient: false }, reader).await?;
        Problem::check_missing(&resolution.composed.missing, &reader.settings().environment()?)?;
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

    /// Fails if the project file is for another environment, and has sources that cannot simply be left out in this one.
    pub(crate) fn check_environment(&self) -> Result<(), Failure> {
        self.check_folders()?;
        if self.foreign_names.is_empty() {
            return Ok(());
        }
        let names = join_truncated(&Vec::from_iter(&self.foreign_names));
        let why = format!("it is for another environment, and was written when its env_files applied in all of them: {names}");
        let hint = "to leave those variables out, run `holdfast init --upgrade`; to set them, give their file with --env-file";
        Err(Failure::usage(format!("cannot use {PROJECT_FILE}"), why, hint))
    }

    fn check_folders(&self) -> Result<(), Failure> {
        if self.foreign_folders.is_empty() {
            return Ok(());
        }
        let why = format!("it shares {}, which is not in the environment in use", join_truncated(&self.foreign_folders));
        let hint = "remove the environment from that entry, or name the folders with --prefix";
        Err(Failure::usage(format!("cannot use {PROJECT_FILE}"), why, hint))
    }

    /// Fails if a composed value refers to a missing variable, or a required one is missing or empty.
    fn check_complete(&self, resolution: &Resolution, reader: &Reader) -> Result<(), Failure> {
        let proxied = &reader.proxied;
        let Resolution { selected, withheld, composed, .. } = resolution;
        let is_inherited = |name: &str| std::env::var_os(name).filter(|_| self.preserve_env);
        let is_waived = |name: &String| {
            self.optional.contains(name)
                || proxied.proxy_of_variable(name).is_some()
                || (!self.only.is_empty() && !self.only.contains(name))
                || is_inherited(name).is_some_and(|value| !value.is_empty())
        };
        let problem = |name: &String| match selected.variables.get(name) {
            value if is_inherited(name).is_some() || value.is_some_and(<[u8]>::is_empty) => {
                Some(Problem::Empty { name: name.clone() })
            }
            None if !composed.incomplete.contains(name) => Some(Problem::Missing { name: name.clone(), needed_by: None }),
            _ => None,
        };
        let mut problems: Vec<_> = self.required.iter().filter(|name| !is_waived(name)).filter_map(problem).collect();
        problems.extend_from_slice(&composed.missing);
        if problems.is_empty() {
            return Ok(());
        }
        for problem in &problems {
            if let Problem::Missing { name, needed_by } = problem {
                proxied.check_not_needed(name, needed_by.as_deref().unwrap_or("required"))?;
            }
        }
        let is_needed = |name: &&String| {
            problems.iter().any(|problem| matches!(problem, Problem::Missing { name: missing, .. } if missing == *name))
        };
        Problem::check_missing(&problems, &reader.settings().environment()?).map_err(|failure| {
            match withheld.iter().find(is_needed) {
                Some(name) => {
                    failure.hint(format!("{name} controls how programs run; to set it from a secret, give --allow {name}"))
                }
                None => failure,
            }
        })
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

pub(crate) fn is_same_folder(name: &str, prefix: Option<&str>) -> bool {
    prefix.is_some_and(|prefix| prefix.trim_matches('/') == name.trim_matches('/'))
}

//! Selects secrets and maps them to a program's environment variables.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use zeroize::Zeroizing;

use super::{
    reader::{Reader, is_missing},
    reference::Reference,
    snapshot::SecretId,
};
use crate::{
    documents::{Warning, dotenv},
    exit::{Exit, Failure},
    input,
    transfer::join_truncated,
    variables::{self, Variables},
};

/// Variables from which common tools take code, search paths or trusted certificates, besides [`variables::is_system_variable`].
const PROTECTED: &str = "BASHOPTS BUNDLE_GEMFILE CDPATH CLASSPATH CURL_CA_BUNDLE CURL_HOME EDITOR GCONV_PATH GEM_HOME \
    GEM_PATH GIT_ASKPASS GIT_EDITOR GIT_EXEC_PATH GIT_EXTERNAL_DIFF GIT_PAGER GIT_PROXY_COMMAND GIT_SSH GIT_SSH_COMMAND GIT_TEMPLATE_DIR \
    GLIBC_TUNABLES GOFLAGS GOROOT JAVA_HOME LESSOPEN LOCPATH LUA_CPATH LUA_PATH MAKEFILES NODE_EXTRA_CA_CERTS NODE_PATH \
    NODE_TLS_REJECT_UNAUTHORIZED OPENSSL_CONF OPENSSL_ENGINES OPENSSL_MODULES PAGER PERL5LIB PERLLIB PHPRC PHP_INI_SCAN_DIR PROMPT_COMMAND \
    PYTHONBREAKPOINT PYTHONHOME PYTHONINSPECT PYTHONPATH PYTHONPLATLIBDIR PYTHONPYCACHEPREFIX PYTHONSTARTUP PYTHONUSERBASE \
    REQUESTS_CA_BUNDLE RUBYLIB RUSTC_WRAPPER SSH_ASKPASS SSL_CERT_DIR SSL_CERT_FILE SUDO_ASKPASS VISUAL XDG_CONFIG_HOME ZDOTDIR";

/// The sources of a program's variables: folders, then env files. Later sources override earlier ones.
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
    /// Variables and folders that may be missing.
    pub(crate) optional: Vec<String>,
    pub(crate) keep_case: bool,
    /// Leaves out the variables that this process has, so that the program inherits them.
    pub(crate) preserve_env: bool,
    /// Also exports each secret under a variable named after its full path, unless that name is taken.
    pub(crate) also_full_paths: bool,
    /// Warnings about the env files.
    pub(crate) warnings: Vec<String>,
}

/// One line of an env file.
pub(crate) struct Assignment {
    name: String,
    text: Zeroizing<Vec<u8>>,
    reference: Option<Reference>,
}

/// The variables that a selection resolves to, with warnings for the user.
#[derive(Default)]
pub(crate) struct SelectedVariables {
    pub(crate) variables: Variables,
    pub(crate) warnings: Vec<String>,
    /// The variables that `optional` covers neither by name nor by folder, each with the precedence of its source.
    required: BTreeMap<String, usize>,
    /// A message for each required folder without secrets.
    empty_folders: BTreeSet<String>,
}

impl SelectedVariables {
    /// Fails if a required folder has become empty or a required variable has disappeared since `previous`.
    pub(crate) fn check_none_lost(&self, previous: &SelectedVariables) -> Result<(), Failure> {
        let present: BTreeSet<_> = self.variables.iter().map(|(name, _)| name).collect();
        let names = previous.variables.iter().map(|(name, _)| name);
        // A variable of the same name from a source with lower precedence is not a substitute.
        let is_lost = |name: &&str| previous.required.get(*name) > self.required.get(*name).filter(|_| present.contains(name));
        let lost: Vec<_> = names.filter(is_lost).collect();
        let why = match self.empty_folders.difference(&previous.empty_folders).next() {
            Some(message) => message.clone(),
            None if lost.is_empty() => return Ok(()),
            None => format!("there is no longer a value for {}", join_truncated(&lost)),
        };
        Err(Failure::new(Exit::NotFound, "secrets are missing that --optional does not name", why))
    }
}

/// Returns the message for an empty folder.
pub(crate) fn empty_folder_message(environment: &str, prefix: &str) -> String {
    let below = if prefix.is_empty() { String::new() } else { format!(" below {prefix}") };
    format!("there are no secrets{below} in {environment} that this token may list")
}

impl Selection {
    /// Adds the lines of a dotenv file, whose values are references or literal text.
    pub(crate) fn add_env_file(&mut self, path: &Path) -> Result<(), Failure> {
        let invalid = |why: String| {
            let hint = "write each line as NAME=holdfast://ENVIRONMENT/PATH#FIELD, or as NAME=text";
            Failure::usage(format!("cannot use {}", path.display()), why, hint)
        };
        let (entries, warnings) = dotenv::parse(&input::read_text_file(path)?).map_err(|error| invalid(error.to_string()))?;
        if entries.is_empty() {
            self.warnings.push(format!("{} sets no variables", path.display()));
        }
        for dotenv::Entry { name, value, line, .. } in entries {
            let reference = Reference::parse(&value).map_err(|why| invalid(format!("line {line}: {why}")))?;
            if warnings.contains(&(Warning::Reference, line)) {
                self.warnings.push(format!("{}, line {line}: {name} is passed on as written, without expansion", path.display()));
            }
            self.assignments.push(Assignment { name, text: Zeroizing::new(value.into_bytes()), reference });
        }
        Ok(())
    }

    /// Drops the literal values of the env files, and their references to other environments. Returns the names of those variables.
    pub(crate) fn keep_references_to(&mut self, environment: &str) -> Vec<String> {
        let is_same_env = |reference: &Reference| reference.environment.as_ref().is_none_or(|named| named == environment);
        self.assignments.extract_if(.., |line| !line.reference.as_ref().is_some_and(is_same_env)).map(|line| line.name).collect()
    }

    /// The variables that the env files set.
    pub(crate) fn assigned_names(&self) -> impl Iterator<Item = &str> {
        self.assignments.iter().map(|line| line.name.as_str())
    }

    pub(crate) async fn read(&self, reader: &mut Reader) -> Result<SelectedVariables, Failure> {
        let mut selected = SelectedVariables { warnings: self.warnings.clone(), ..SelectedVariables::default() };
        self.check_optional()?;
        let mut unread = Vec::new();
        for (precedence, prefix) in self.prefixes.iter().enumerate() {
            unread.extend(self.read_folder(reader, prefix.as_deref(), precedence, &mut selected).await?);
        }
        let is_named = |name: &str| self.only.iter().chain(&self.allow).any(|named| named == name);
        let needs_consent = |name: &str| is_protected(name) || self.also_protected.is_some_and(|applies| applies(name));
        let withheld = selected.variables.remove_if(|name| needs_consent(name) && !is_named(name));
        self.read_assignments(reader, &mut selected.variables).await?;
        selected.required.extend(self.assignments.iter().map(|line| (line.name.clone(), self.prefixes.len())));
        selected.required.retain(|name, _| !self.optional.contains(name));
        if !self.only.is_empty() {
            unread.extend(withheld);
            unread.extend(self.assignments.iter().map(|line| line.name.clone()).filter(|name| !self.only.contains(name)));
            self.check_case(&selected.variables)?;
            let mut only = self.only.clone();
            only.retain(|name| !self.optional.contains(name) || selected.variables.iter().any(|(known, _)| known == name));
            selected.variables.retain_only(&only, &unread)?;
        } else if !withheld.is_empty() {
            selected.warnings.push(format!(
                "not set from secrets, because such variables control how programs run: {}. To set them, give --allow {}",
                join_truncated(&withheld),
                withheld.join(",")
            ));
        }
        if self.preserve_env {
            selected.variables.remove_if(|name| std::env::var_os(name).is_some());
        }
        Ok(selected)
    }

    /// Reads the selected secrets of a folder, and returns the variable names of those that were skipped.
    async fn read_folder(
        &self,
        reader: &mut Reader,
        prefix: Option<&str>,
        precedence: usize,
        selected: &mut SelectedVariables,
    ) -> Result<Vec<String>, Failure> {
        let (folder, paths) = reader.list(prefix.unwrap_or_default()).await?;
        if prefix.is_some() && folder.prefix.is_empty() {
            selected.warnings.push(format!("--prefix is empty: the whole environment {} is meant", folder.environment));
        }
        let is_required = !self.optional.iter().any(|name| is_same_folder(name, prefix));
        if paths.is_empty() && is_required {
            let message = empty_folder_message(&folder.environment, prefix.unwrap_or_default());
            selected.empty_folders.insert(message.clone());
            selected.warnings.push(message);
        }
        let mut variables = Variables::with_case(self.keep_case);
        let mut by_full_path = Variables::default();
        // A folder with an explicit environment must not supply the full-path variables of the command's own environment.
        let also_full_paths = self.also_full_paths && prefix.is_none_or(|prefix| !prefix.contains(':'));
        let wants_full_path = |path: &str| also_full_paths && self.wants(&variables::variable_name(path));
        let (wanted, others): (Vec<_>, Vec<_>) =
            paths.iter().partition(|path| self.wants(&variables.name(folder.relative(path))) || wants_full_path(path));
        let ids: Vec<_> = wanted.into_iter().map(|path| folder.id(path)).collect();
        let is_optional = |id: &SecretId| !is_required || self.optional.contains(&variables.name(folder.relative(&id.path)));
        let values = reader.values(&ids, is_optional).await?;
        for (id, value) in values {
            variables.add(&id.path, folder.relative(&id.path), &value)?;
            if also_full_paths {
                // Ignore collisions: these names exist only for compatibility, and no program can rely on an ambiguous one.
                let _ = by_full_path.add(&id.path, &id.path, &value);
            }
        }
        by_full_path.overlay(std::mem::take(&mut selected.variables));
        selected.variables = by_full_path;
        let unread = others.into_iter().map(|path| variables.name(folder.relative(path))).collect();
        selected.required.extend(variables.iter().filter(|_| is_required).map(|(name, _)| (name.to_owned(), precedence)));
        selected.variables.overlay(variables);
        Ok(unread)
    }

    async fn read_assignments(&self, reader: &mut Reader, variables: &mut Variables) -> Result<(), Failure> {
        // A line that a later file overrides is not read.
        let last: BTreeMap<_, _> = self.assignments.iter().map(|line| (&line.name, line)).collect();
        let wanted: Vec<_> = last.into_values().filter(|line| self.only.is_empty() || self.only.contains(&line.name)).collect();
        let ids = wanted.iter().filter_map(|line| line.reference.as_ref()).map(|reference| reader.secret_id(reference));
        let ids = ids.collect::<Result<Vec<_>, _>>()?;
        reader.load(&ids).await?;
        for line in wanted {
            let value = match &line.reference {
                Some(reference) => match reader.resolve(reference).await {
                    Err(failure) if is_missing(&failure) && self.optional.contains(&line.name) => {
                        continue;
                    }
                    value => value?,
                },
                None => Some(line.text.clone()),
            };
            variables.set(&line.name, value);
        }
        Ok(())
    }

    /// Whether the secret with this variable name must be read to satisfy `only`. Any `NAME_*` matches too, because it may be one
    /// of the secret's fields, which are unknown until it is read.
    fn wants(&self, name: &str) -> bool {
        let is_part = |only: &String| only.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('_'));
        self.only.is_empty() || self.only.iter().any(is_part)
    }

    fn check_optional(&self) -> Result<(), Failure> {
        let is_read = |name: &str| self.prefixes.iter().any(|prefix| is_same_folder(name, prefix.as_deref()));
        let Some(name) = self.optional.iter().find(|name| name.contains('/') && !is_read(name)) else { return Ok(()) };
        let hint = "name a variable, or a folder as --prefix names it";
        Err(Failure::usage(format!("cannot use --optional {name}"), "it is not one of the folders that are read", hint))
    }

    fn check_case(&self, found: &Variables) -> Result<(), Failure> {
        let is_missing = |name: &&String| !found.iter().any(|(known, _)| known == name.as_str());
        let lower = self.only.iter().filter(is_missing).find(|name| name.contains(char::is_lowercase));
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

fn is_same_folder(name: &str, prefix: Option<&str>) -> bool {
    prefix.is_some_and(|prefix| prefix.trim_matches('/') == name.trim_matches('/'))
}

/// Whether a user who may only write a secret could take over the program through this variable.
pub(crate) fn is_protected(name: &str) -> bool {
    // Some tools, such as npm, read their variables in either case.
    let name = name.to_ascii_uppercase();
    variables::is_system_variable(&name)
        || name.starts_with("GIT_CONFIG")
        || PROTECTED.split_whitespace().any(|known| known == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_may_be_wanted_is_read() {
        assert!(Selection::default().wants("ANYTHING"));
        let some = Selection { only: vec!["DB_PASSWORD".into(), "LOGIN_USER".into()], ..Selection::default() };
        for (name, wanted) in [("DB_PASSWORD", true), ("LOGIN", true), ("DB", true), ("DB_PASS", false), ("LOG", false)] {
            assert_eq!(some.wants(name), wanted, "{name}");
        }
    }

    #[test]
    fn variables_that_load_code_are_protected_in_either_case() {
        for name in ["PATH", "PYTHONPATH", "GIT_SSH_COMMAND", "GIT_CONFIG_COUNT", "npm_config_node_options", "ZDOTDIR"] {
            assert!(is_protected(name), "{name}");
        }
        for name in ["DB_PATH", "GIT_TOKEN", "NODE_ENV", "SSL_KEY"] {
            assert!(!is_protected(name), "{name}");
        }
    }
}

//! Resolves a command's environment from `-e`, `HOLDFAST_ENV`, the project file, or the profile.

use std::path::Path;

use super::{PROJECT_FILE, ProjectFile, Session, credentials::TokenOrigin, session_paths};
use crate::exit::Failure;

impl Session {
    /// Returns the environment that the command operates on.
    pub(crate) fn environment(&self) -> Result<String, Failure> {
        // An explicitly selected profile overrides the project file: a deployed checkout must not switch to its developers'
        // environment.
        let is_in_named_profile = self.flags.profile_file.is_some() && self.profile_environment.is_some();
        let named = match (&self.environment, self.project_root().filter(|_| !is_in_named_profile)) {
            (Some(name), _) => Some(name.clone()),
            (None, Some(root)) => Some(self.project_environment(root)?),
            (None, None) => self.profile_environment.clone(),
        };
        let why = match named {
            Some(name) if !name.is_empty() => return Ok(name),
            Some(_) => "the environment name in -e or the profile is empty",
            None => "every secret belongs to an environment",
        };
        let hint =
            "give -e NAME, set HOLDFAST_ENV, or run `holdfast init FOLDER` in a repository; `holdfast env list` shows the names";
        Err(Failure::usage("no environment is named", why, hint))
    }

    /// Returns the filter for cluster-wide commands: the environment from `-e`, or an empty string. `HOLDFAST_ENV` and files are
    /// easily forgotten, so they hide nothing.
    pub(crate) fn environment_filter(&self) -> Result<String, Failure> {
        self.environment_flag().map_or(Ok(String::new()), |_| self.environment())
    }

    /// The environment that `-e` or `HOLDFAST_ENV` names.
    pub(crate) fn explicit_environment(&self) -> Option<&str> {
        self.flags.environment.as_deref().map(str::trim)
    }

    /// The environment that `-e` names.
    pub(crate) fn environment_flag(&self) -> Option<&str> {
        self.explicit_environment().filter(|_| self.flags.has_environment_flag)
    }

    /// Refuses an argument that names another environment than `-e` does, unless the command works in several.
    pub(crate) fn check_named_environment(&self, named: &str) -> Result<(), Failure> {
        let Some(flag) = self.environment_flag().filter(|flag| self.flags.has_one_environment && *flag != named) else {
            return Ok(());
        };
        let why = format!("an argument names {named}, but -e names {flag}");
        Err(Failure::usage("the environment is ambiguous", why, "name the environment only once"))
    }

    /// The folder of the project file that applies.
    pub(crate) fn project_root(&self) -> Option<&Path> {
        self.project_root.as_deref()
    }

    /// Returns settings in which the project file's environment overrides the profile's.
    pub(crate) fn prefer_project(&self) -> Result<Session, Failure> {
        match (&self.environment, self.project_root()) {
            (None, Some(root)) => Ok(self.clone().with_environment(&self.project_environment(root)?)),
            _ => Ok(self.clone()),
        }
    }

    /// The same settings as outside a repository.
    pub(crate) fn without_project(&self) -> Session {
        Session { project_root: None, ..self.clone() }
    }

    /// Returns settings in which `environment` overrides the project file and the profile. `-e` and `HOLDFAST_ENV` still take
    /// precedence.
    pub(crate) fn with_default_environment(&self, environment: &str) -> Session {
        Session { environment: Some(self.explicit_environment().unwrap_or(environment).to_owned()), ..self.clone() }
    }

    /// The same settings with `environment`, whatever `-e` says.
    pub(crate) fn with_environment(self, environment: &str) -> Session {
        Session { environment: Some(environment.to_owned()), ..self }
    }

    /// Read lazily, so that a broken file affects only the commands that need it, and cached, so that a running command keeps its
    /// environment.
    fn project_environment(&self, root: &Path) -> Result<String, Failure> {
        if let Some(name) = self.project_environment.get() {
            return Ok(name.clone());
        }
        let name = ProjectFile::read(root)?.environment;
        if let Some(other) = self.profile_environment.as_ref().filter(|other| **other != name) {
            let file = root.join(PROJECT_FILE);
            if self.may_be_deployed(root) {
                let why = format!("the saved profile names {other}, but {} names {name}", file.display());
                let hint = format!("set HOLDFAST_ENV or give -e; `run --no-project` uses {other} and ignores the file");
                return Err(Failure::usage("the environment is ambiguous", why, hint));
            }
            self.out.warn(&format!("using {name} from {}, instead of the profile's {other}", file.display()));
        }
        Ok(self.project_environment.get_or_init(|| name).clone())
    }

    /// Whether the checkout may be on a server, which must not start with its developers' secrets: no person has logged in, or
    /// has a development session here.
    fn may_be_deployed(&self, root: &Path) -> bool {
        // A workload's login stores no method.
        let is_person = matches!(self.token_origin, TokenOrigin::Login | TokenOrigin::Missing)
            && self.last_login_method::<serde::de::IgnoredAny>().is_some();
        !is_person && self.flags.profile_file.is_none() && !session_paths::has_session_in(root)
    }
}

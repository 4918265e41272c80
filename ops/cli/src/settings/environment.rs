//! The environment that a command is about.

use std::sync::atomic::Ordering;

use super::Session;
use crate::exit::Failure;

impl Session {
    /// Whether the command has asked for its environment.
    pub(crate) fn has_used_environment(&self) -> bool {
        self.has_used_environment.load(Ordering::Relaxed)
    }

    /// For commands about the whole cluster: the environment of -e or HOLDFAST_ENV, or an empty name. That of a profile does not narrow them.
    pub(crate) fn narrowing_environment(&self) -> Result<String, Failure> {
        self.given_environment().map_or(Ok(String::new()), |_| self.environment())
    }

    /// The environment that the command is about.
    pub(crate) fn environment(&self) -> Result<String, Failure> {
        self.has_used_environment.store(true, Ordering::Relaxed);
        let named = self.environment.clone().filter(|name| !name.is_empty());
        named.ok_or_else(|| {
            let is_empty = self.environment.is_some();
            Failure::usage(
                "no environment is named",
                if is_empty {
                    "the environment name in -e or the profile is empty"
                } else {
                    "every secret belongs to an environment"
                },
                "give -e NAME, or set HOLDFAST_ENV; `holdfast env list` shows them",
            )
        })
    }

    /// The environment that `-e` or `HOLDFAST_ENV` names.
    pub(crate) fn given_environment(&self) -> Option<&str> {
        self.has_used_environment.store(true, Ordering::Relaxed);
        self.given.environment.as_deref().map(str::trim)
    }

    /// The same settings with `environment` instead of the profile's. `-e` and `HOLDFAST_ENV` still come first.
    pub(crate) fn with_default_environment(&self, environment: &str) -> Session {
        Session { environment: Some(self.given_environment().unwrap_or(environment).to_owned()), ..self.clone() }
    }

    /// The same settings with `environment`, whatever `-e` says.
    pub(crate) fn with_environment(self, environment: &str) -> Session {
        Session { environment: Some(environment.to_owned()), ..self }
    }
}

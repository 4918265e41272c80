//! Passes `run`'s choice of cluster, environment and token on to Holdfast clients in the program, which would otherwise choose again.

use std::{ffi::OsString, path::PathBuf, process::Command};

use crate::{delivery::SelectedVariables, dev_session::SecretAccess, settings::WITHHELD_TOKEN_FILE, variables::Variables};

const ENVIRONMENT: &str = "HOLDFAST_ENV";
const TOKEN_FILE: &str = "HOLDFAST_TOKEN_FILE";
/// `ENVIRONMENT:NAME,NAME:DIRECTORY`. It tells the SDKs that the program already has these variables of that project.
const PROJECT: &str = "HOLDFAST_RUN_PROJECT";
/// Beyond this, [`PROJECT`] is left out, so that it cannot exceed the kernel's limit for one variable.
const PROJECT_BYTES_MAX: usize = 64 << 10;

/// What the program inherits besides its secrets.
#[derive(Default)]
pub(super) struct Choices {
    environment: Option<String>,
    /// The variables that stand for the connection flags.
    connection: Vec<(&'static str, OsString)>,
    /// `None` unless the program gets a project's variables.
    project: Option<ProjectUse>,
    withholds_token: bool,
}

/// The parts of [`PROJECT`] that stay the same when the program is restarted.
struct ProjectUse {
    root: PathBuf,
    environment: String,
    /// The variables that `--preserve-env` left as they were.
    preserved: Vec<String>,
}

impl Choices {
    pub(super) fn apply(&self, command: &mut Command, variables: &Variables) {
        if let Some(environment) = &self.environment {
            command.env(ENVIRONMENT, environment).env_remove(PROJECT);
        }
        command.envs(self.connection.iter().cloned());
        if self.withholds_token {
            command.env(TOKEN_FILE, WITHHELD_TOKEN_FILE);
        }
        let Some(ProjectUse { root, environment, preserved }) = &self.project else { return };
        command.env_remove(PROJECT);
        let names: Vec<_> = variables.iter().map(|(name, _)| name).chain(preserved.iter().map(String::as_str)).collect();
        let mut marker = OsString::from(format!("{environment}:{}:", names.join(",")));
        marker.push(root);
        if marker.len() <= PROJECT_BYTES_MAX {
            command.env(PROJECT, marker);
        }
    }
}

/// `uses_project` says whether the program's variables are those of the project file.
pub(super) fn choices(access: &SecretAccess, selected: &SelectedVariables, passes_token: bool, uses_project: bool) -> Choices {
    let settings = &access.settings;
    let variables = &selected.variables;
    let project = settings.project_root().filter(|_| uses_project).and_then(|root| {
        Some(ProjectUse {
            root: root.to_owned(),
            environment: settings.environment().ok()?,
            preserved: selected.preserved.clone(),
        })
    });
    let has_given_token = access.session.is_none() && (settings.has_token_flag() || settings.token_variable.is_some());
    let profile_token = settings.profile_flag_token_file().filter(|_| !has_given_token);
    if let Some(file) = profile_token.filter(|file| settings.token_file() != Some(*file)) {
        settings.out.warn(&format!(
            "using your saved login or session, not the token of --profile-file; to use that, give --token-file {}",
            file.display()
        ));
    }
    let has_own_token =
        ["HOLDFAST_TOKEN", TOKEN_FILE].iter().any(|name| variables.get(name).is_some_and(|text| !text.is_empty()));
    let withholds_token = !passes_token && !has_own_token && (has_given_token || profile_token.is_some());
    let connection = settings.flag_variables(passes_token);
    // `--prefix staging:app` says which environment the program is for, as -e does.
    let is_named_by_folders = !uses_project && settings.environment_flag().is_none() && selected.environments.len() == 1;
    let environment =
        selected.environments.first().filter(|_| is_named_by_folders).cloned().or_else(|| settings.environment().ok());
    Choices { environment, connection, project, withholds_token }
}

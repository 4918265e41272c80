//! Passes `run`'s choice of cluster, environment and token on to Holdfast clients in the program, which would otherwise choose again.

use std::{ffi::OsString, path::PathBuf, process::Command};

use crate::{
    delivery::SelectedVariables,
    dev_session::{DevSession, SecretAccess},
    exit::Failure,
    settings::{self, ProjectFile, Session, WITHHELD_TOKEN_FILE},
    variables::Variables,
};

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
    pub(super) project: Option<ProjectUse>,
    withholds_token: bool,
}

/// The parts of [`PROJECT`] that stay the same when the program is restarted.
pub(super) struct ProjectUse {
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
        // An older project file that selects nothing adds nothing.
        if marker.len() <= PROJECT_BYTES_MAX && (self.environment.is_some() || !names.is_empty()) {
            command.env(PROJECT, marker);
        }
    }
}

/// Without a project file of version 3, programs may rely on choosing for themselves, so this only warns. They still get
/// [`PROJECT`], which only `load_env` reads: it would otherwise undo `-e`, `--env-file` and `--file`.
pub(super) fn choices(
    access: &SecretAccess,
    selected: &SelectedVariables,
    passes_token: bool,
    has_proxies: bool,
) -> Result<Choices, Failure> {
    let settings = &access.settings;
    let variables = &selected.variables;
    let project = settings.project_root().and_then(|root| {
        Some(ProjectUse {
            root: root.to_owned(),
            environment: settings.environment().ok()?,
            preserved: selected.preserved.clone(),
        })
    });
    let has_given_token = access.session.is_none() && (settings.has_token_flag() || settings.token_variable.is_some());
    let profile_token = settings.profile_flag_token_file().filter(|_| !has_given_token && settings.project_root().is_some());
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
    if settings.project_root().is_some_and(ProjectFile::has_variables_in) {
        return Ok(Choices { environment: Some(settings.environment()?), connection, project, withholds_token });
    }
    if !variables.contains(ENVIRONMENT) {
        warn_of_environment(settings);
    }
    let unset: Vec<_> = connection.iter().map(|variable| variable.0).filter(|name| !variables.contains(name)).collect();
    if !unset.is_empty() && settings.project_root().is_some() {
        settings.out.warn(&format!(
            "the connection flags do not apply to a Holdfast client in the program, which may use another cluster or token; set {} \
             instead, or run `holdfast init --upgrade`",
            unset.join(", ")
        ));
    }
    let has_session = || settings.project_root().is_some_and(|root| matches!(DevSession::active(root), Ok(Some(_))));
    if withholds_token && !has_proxies && (settings.has_other_login() || has_session()) {
        settings.out.warn(
            "the program does not get the token in use, so a Holdfast client in it would use your saved login or session; \
             --pass-token passes the token on",
        );
    }
    Ok(Choices { project, ..Choices::default() })
}

fn warn_of_environment(settings: &Session) {
    let Some(used) = settings.environment_flag() else { return };
    let Some(file) = settings.project_root().and_then(|root| ProjectFile::read(root).ok()) else { return };
    if settings::variable(ENVIRONMENT).filter(|name| !name.is_empty()).as_ref().unwrap_or(&file.environment) == used {
        return;
    }
    let message = format!(
        "-e {used} does not apply to a Holdfast client in the program; set {ENVIRONMENT}={used} instead, or run `holdfast init --upgrade`"
    );
    // Without a folder, the file is often only a default that deployments override with -e on every start.
    if file.folder.is_some() { settings.out.warn(&message) } else { settings.out.note(&message) }
}

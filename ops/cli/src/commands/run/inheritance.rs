//! Passes `run`'s choice of environment and token on to Holdfast clients in the program, which would otherwise choose again.

use crate::{
    dev_session::{DevSession, SecretAccess},
    exit::Failure,
    settings::{self, ProjectFile, Session, WITHHELD_TOKEN_FILE},
    variables::Variables,
};

const ENVIRONMENT: &str = "HOLDFAST_ENV";
const TOKEN_FILE: &str = "HOLDFAST_TOKEN_FILE";

/// Returns the variables that carry those choices. Without a project file of version 3, programs may rely on choosing for
/// themselves, so it only warns.
pub(super) fn choices(
    access: &SecretAccess,
    variables: &Variables,
    passes_token: bool,
) -> Result<Vec<(&'static str, String)>, Failure> {
    let settings = &access.settings;
    let withholds_token = !passes_token
        && access.session.is_none()
        && (settings.has_token_flag() || settings.token_variable.is_some())
        && !variables.contains("HOLDFAST_TOKEN")
        && !variables.contains(TOKEN_FILE);
    if settings.project_root().is_some_and(ProjectFile::has_variables_in) {
        let token = withholds_token.then(|| (TOKEN_FILE, WITHHELD_TOKEN_FILE.to_owned()));
        return Ok([(ENVIRONMENT, settings.environment()?)].into_iter().chain(token).collect());
    }
    if !variables.contains(ENVIRONMENT) {
        warn_of_environment(settings);
    }
    let has_session = || settings.project_root().is_some_and(|root| matches!(DevSession::active(root), Ok(Some(_))));
    if withholds_token && (settings.has_other_login() || has_session()) {
        settings.out.warn(
            "the program does not get the token in use, so a Holdfast client in it would use your saved login or session; \
             --pass-token passes the token on",
        );
    }
    Ok(Vec::new())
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

//! `run --proxy`, and the proxies of a project or a pipeline: which ones a program has, and serving them while it runs.

use std::convert::Infallible;

use proto_client::Client;
use tempfile::TempDir;

use super::{
    launch::{Launch, overrides_inherited},
    secret_files::create_folder,
};
use crate::{
    delivery::TokenSource,
    dev_session::SecretAccess,
    exit::{Exit, Failure},
    output::Output,
    proxy::{Listener, ProxySet},
    settings::{PROJECT_FILE, ProjectFile, ProxyName, Session},
    variables::Variables,
};

/// Dropping it closes the listener and deletes its CA files. Start it after the signal handlers, so that no signal prevents that.
pub(crate) struct ServedProxies(Option<(Listener, TempDir)>);

impl ServedProxies {
    /// Starts a listener unless there are no proxies, and points the program at it. `secrets` are the program's other variables.
    pub(crate) async fn start(
        proxies: &ProxySet,
        launch: &mut Launch<'_>,
        client: &Client,
        secrets: &Variables,
        out: &Output,
    ) -> Result<ServedProxies, Failure> {
        if proxies.is_empty() {
            return Ok(ServedProxies(None));
        }
        proxies.warn_of_token(out);
        let folder = create_folder("the proxies' CA certificate")?;
        let listener = Listener::start(proxies, client, secrets, folder.path(), out).await?;
        let variables = listener.environment.variables.iter();
        let replaced: Vec<_> = variables.filter(|(name, value)| overrides_inherited(name, value)).map(|(name, _)| name).collect();
        if !replaced.is_empty() {
            out.note(&format!("{} had another value here; the program gets the proxy's", replaced.join(", ")));
        }
        launch.proxies = Some(listener.environment.clone());
        Ok(ServedProxies(Some((listener, folder))))
    }

    pub(super) async fn keep_token_valid(&self, tokens: TokenSource, settings: &Session) -> Infallible {
        match &self.0 {
            Some((listener, _)) => listener.keep_token_valid(tokens, settings).await,
            None => std::future::pending().await,
        }
    }
}

/// The proxies of `--proxy` and of the project. `--prefix` does not replace the latter, or it could pass on their keys.
pub(super) fn names(flags: &[String], settings: &Session) -> Result<Vec<String>, Failure> {
    let listed = settings.project_root().map(ProjectFile::read).transpose()?.map(|file| file.proxies).unwrap_or_default();
    Ok(flags.iter().map(|name| name.trim().to_owned()).chain(listed).collect())
}

/// Says how to get the proxies if the token may not read what the project lists.
pub(super) fn with_project_hint(failure: Failure, proxies: &[ProxyName], settings: &Session) -> Failure {
    let file = settings.project_root().and_then(|root| ProjectFile::read(root).ok());
    let Some(file) = file.filter(|_| failure.exit == Exit::Denied && !proxies.is_empty()) else { return failure };
    let flag = format!("--proxy {}", Vec::from_iter(proxies.iter().map(ToString::to_string)).join(","));
    let mut hint =
        format!("the program also gets the secrets that {PROJECT_FILE} lists. For only the proxies, give --no-project {flag}");
    if settings.environment().is_ok_and(|used| used != file.environment) {
        hint += &format!(". For the secrets of {0} too, give -e {0} {flag}", file.environment);
    }
    failure.hint(hint)
}

/// Refuses `--pass-token` for a program with proxies.
pub(crate) fn check_no_token(names: &[String], passes_token: bool) -> Result<(), Failure> {
    let Some(name) = names.first().filter(|_| passes_token) else { return Ok(()) };
    let why = format!("the program has the proxy {name}, and a program with proxies gets no Holdfast token");
    Err(Failure::usage(
        "cannot use --pass-token",
        why,
        "omit it, and name the program's other secrets with --prefix or --env-file",
    ))
}

/// Warns if the user's saved login could read a key that the token in use cannot.
pub(super) async fn warn_of_login(proxies: &ProxySet, user: &Session, access: &SecretAccess) {
    // A development session may belong to another cluster, which must not get this login.
    if !proxies.is_empty()
        && user.is_same_cluster(&access.settings.connection())
        && let Some((_, login)) = user.load_login().ok().filter(|(_, login)| !access.settings.uses_token(login))
        && let Ok(client) = access.client.with_token(&login)
    {
        proxies.warn_of_login(&client, &user.out).await;
    }
}

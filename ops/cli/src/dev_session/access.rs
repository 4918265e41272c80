//! How `run` and `template` access secrets: with the user's settings, or through the development session of the current
//! repository.

use std::time::Duration;

use clap::Args;
use proto_client::Client;

use super::{cache, files, lifecycle, project::Project, reports, store::DevSession};
use crate::{
    delivery::{Reader, Selection, Snapshot, TokenSource},
    exit::{Exit, Failure},
    output::time,
    project_view::check_consent,
    settings::{PROJECT_FILE, ProjectFile, ProxyName, Session, session_paths, variable},
};

/// How long the cluster is waited for while there is a cache to fall back on. An election takes about a second.
const FALLBACK_AFTER: Duration = Duration::from_secs(3);

/// Flags of the commands that use a development session.
#[derive(Args)]
pub(crate) struct SessionFlags {
    /// Use the development session's cache without asking the cluster.
    #[arg(long, conflicts_with_all = ["no_session", "watch"])]
    offline: bool,
    /// Ignore .holdfast.toml and the development session of this repository.
    #[arg(long = "no-project")]
    no_session: bool,
}

/// The client and settings used to read secrets, with the development session that they come from, if any.
pub(crate) struct SecretAccess {
    pub(crate) settings: Session,
    pub(crate) client: Client,
    pub(crate) session: Option<DevSession>,
    is_offline: bool,
    /// The user's own token, if the session's is not valid for all proxies.
    proxy_login: Option<ProxyLogin>,
}

struct ProxyLogin {
    settings: Session,
    client: Client,
}

impl SecretAccess {
    pub(crate) async fn open(user: &Session, flags: &SessionFlags) -> Result<SecretAccess, Failure> {
        lifecycle::wipe_expired(&user.out);
        files::show_deferred_warnings(&user.out);
        let user = if flags.no_session { user.without_project() } else { user.clone() };
        let root = user.project_root().filter(|_| !user.has_token_flag());
        let session = root.map(DevSession::active).transpose()?.flatten();
        let has_session = session.is_some();
        let mut why = "no development session is active here".to_owned();
        if let Some(session) = session.filter(|session| !user.selects_other_cluster(&session.record.connection)) {
            let wanted = user.prefer_project()?.environment()?;
            if wanted != session.record.environment {
                why = format!("the session is for {}, not for {wanted}", session.record.environment);
            } else if let Some(variable) = other_token_variable(&user, &session) {
                why = format!("{variable} is set, and is used instead of the development session");
                user.out.note(&why);
            } else {
                return Ok(SecretAccess { is_offline: flags.offline, ..SecretAccess::from_session(&user, session).await? });
            }
            if !user.is_same_cluster(&session.record.connection) {
                let hint = "name the session's cluster with --addr or HOLDFAST_CONFIG, or run `holdfast session end`";
                return Err(Failure::usage(
                    format!("cannot read {wanted}"),
                    format!("{why}, and your own settings are for another cluster"),
                    hint,
                ));
            }
        }
        if flags.offline {
            let hint = "run `holdfast session start` in the repository while the cluster is reachable";
            return Err(Failure::new(Exit::Unavailable, "cannot work offline", why).hint(hint));
        }
        let file = root.and_then(|root| ProjectFile::read(root).ok());
        let has_ended = root.is_some_and(session_paths::has_ended_in);
        let is_chosen = user.explicit_environment().is_some() || user.token_variable.is_some();
        // Falling back to the user's own token would bypass the policies.
        if has_ended && !has_session && !is_chosen && file.as_ref().is_some_and(|file| !file.policies.is_empty()) {
            let why = format!("the policies of {PROJECT_FILE} need one");
            let hint = "run `holdfast session start`, or give -e to use your own token";
            return Err(Failure::new(Exit::NotAuthenticated, "the development session has ended", why).hint(hint));
        }
        if file.is_some_and(|file| !file.policies.is_empty() || !file.template.is_empty()) {
            user.out.warn(&format!(
                "{why}, so the policies and templates of {PROJECT_FILE} do not apply; `holdfast session start` starts one"
            ));
        }
        // After a session is over, keep using the project's environment instead of switching to the one in the user's profile.
        let user = if has_ended { user.prefer_project()? } else { user };
        if let Some(file) = user.project_root().and_then(|root| ProjectFile::read(root).ok())
            && user.explicit_environment().is_none()
            && let Some(used) = user.environment().ok().filter(|used| *used != file.environment)
        {
            user.out.warn(&format!("using the profile's {used}, instead of {} from {PROJECT_FILE}", file.environment));
        }
        Ok(SecretAccess { client: user.client().await?, settings: user, session: None, is_offline: false, proxy_login: None })
    }

    pub(crate) async fn from_session(user: &Session, session: DevSession) -> Result<SecretAccess, Failure> {
        let settings = session.settings(user)?;
        Ok(SecretAccess {
            client: settings.client().await?,
            settings,
            session: Some(session),
            is_offline: false,
            proxy_login: None,
        })
    }

    /// A session's token is bound to its environment. If a proxy is in another, all proxies are used with the token of `user`.
    pub(crate) fn choose_proxy_login(&mut self, user: &Session, proxies: &[ProxyName]) -> Result<(), Failure> {
        let Some(DevSession { record, .. }) = self.session.as_ref().filter(|_| !self.is_offline) else { return Ok(()) };
        let Some(proxy) = proxies.iter().find(|proxy| proxy.environment != record.environment) else { return Ok(()) };
        let Some(token) = user.token().filter(|_| user.is_same_cluster(&record.connection)) else {
            let why =
                format!("the development session is only for {}, and you are not logged in to its cluster", record.environment);
            let hint = "name that cluster with --addr or HOLDFAST_CONFIG unless it is your default, and run `holdfast login`";
            return Err(Failure::new(Exit::NotAuthenticated, format!("cannot use proxy {proxy}"), why).hint(hint));
        };
        self.proxy_login = Some(ProxyLogin { settings: user.clone(), client: self.client.with_token(token)? });
        Ok(())
    }

    /// The client for proxies, unless it is the one that reads secrets.
    pub(crate) fn proxy_login(&self) -> Option<&Client> {
        self.proxy_login.as_ref().map(|login| &login.client)
    }

    pub(crate) fn proxy_token_source(&self) -> TokenSource {
        self.proxy_login.as_ref().map_or_else(|| self.token_source(), |login| TokenSource::from_settings(&login.settings))
    }

    /// Returns what the project file selects, which is nothing outside a project. `allowed` lists the protected variables that the
    /// command line permits.
    pub(crate) fn project_selection(&self, allowed: &[String]) -> Result<Selection, Failure> {
        let Some(root) = self.settings.project_root() else { return Ok(Selection::default()) };
        let used = self.settings.environment()?;
        // Inside another `run` of this project, HOLDFAST_ENV is only what that one chose.
        let is_nested = variable("HOLDFAST_RUN_PROJECT").is_some_and(|marker| marker.ends_with(&format!(":{}", root.display())));
        if ProjectFile::read(root)?.lost_meaning.full_path_names
            && !is_nested
            && !session_paths::was_started_in(root)
            && self.settings.without_project().environment().is_ok()
        {
            let why = "it has no version, so the program may expect variables that are named after full paths";
            let hint = "for the names below its folders, run `holdfast init --upgrade`; for full paths, give --no-project --all";
            return Err(ProjectFile::invalid(root, why).hint(hint));
        }
        let selection = Project::load(root, Some(&used))?.selection;
        check_consent(root, &selection, allowed, self.session.is_some())?;
        Ok(selection)
    }

    /// Returns the token source. A development session's token file is not polled for a replacement, because the next session may
    /// belong to another cluster.
    pub(crate) fn token_source(&self) -> TokenSource {
        if self.session.is_some() { TokenSource::default() } else { TokenSource::from_settings(&self.settings) }
    }

    /// Runs `work` against the cluster, or against the session's cache if the cluster is unreachable. The returned reader records
    /// what was read.
    pub(crate) async fn read<T>(
        &self,
        mut work: impl AsyncFnMut(&mut Reader) -> Result<T, Failure>,
    ) -> Result<(T, Reader), Failure> {
        let mut unreachable = None;
        if !self.is_offline {
            let has_cache = self.session.as_ref().is_some_and(|session| session.record.cache_file.exists());
            let timeout = if has_cache && !self.settings.has_explicit_timeout() { FALLBACK_AFTER } else { self.settings.timeout };
            let mut reader = Reader::online(&self.settings, &self.client.with_timeout(timeout));
            reader.session_environment = self.session.as_ref().map(|session| session.record.environment.clone());
            let outcome = work(&mut reader).await;
            match self.update_session(&reader, outcome).await {
                Err(failure) if failure.exit == Exit::Unavailable && has_cache => unreachable = Some(failure),
                outcome => return outcome.map(|value| (value, reader)),
            }
        }
        let no_cache = || {
            Failure::new(Exit::Unavailable, "cannot work offline", "the session has no cache")
                .hint("only `development` is cached, unless a policy has the rule 'ENVIRONMENT:offline-cache:read'")
        };
        let session = self.session.as_ref().filter(|session| !session.has_expired()).ok_or_else(no_cache)?;
        if let Some(failure) = unreachable {
            self.settings.out.note(&format!("{failure:#}"));
        }
        let mut reader = Reader::offline(&self.settings, cache::load(session)?.ok_or_else(no_cache)?);
        let value = work(&mut reader).await?;
        reports::record(session, &reader.snapshot)?;
        self.settings.out.warn(&offline_warning(&reader.snapshot));
        Ok((value, reader))
    }

    /// Updates the session after an online read, and returns `outcome`.
    pub(crate) async fn update_session<T>(&self, reader: &Reader, outcome: Result<T, Failure>) -> Result<T, Failure> {
        let Some(session) = &self.session else { return outcome };
        match outcome {
            Err(failure) if failure.exit == Exit::Unavailable => Err(failure),
            Err(failure) if failure.exit == Exit::NotAuthenticated => {
                // Its token was revoked, so the cache must not outlive it.
                let stored = DevSession::active(&session.record.root)?;
                let stored = stored.filter(|stored| stored.record.accessor == session.record.accessor);
                stored.map(|stored| stored.close(&self.settings.out)).transpose()?;
                Err(failure
                    .hint("the session has ended, and its files and cache are wiped; `holdfast session start` starts a new one"))
            }
            outcome => {
                let reported = reports::send(session, &self.client).await;
                let cached = cache::update(session, &self.client, reader).await;
                for failure in [reported, cached].into_iter().filter_map(Result::err) {
                    self.settings.out.warn(&format!("{failure:#}"));
                }
                outcome
            }
        }
    }
}

/// The variable that supplies a token, unless that is the session's own, as it is under `run --pass-token`.
fn other_token_variable(user: &Session, session: &DevSession) -> Option<&'static str> {
    user.token_variable.filter(|_| !session.token().is_ok_and(|token| user.uses_token(&token)))
}

fn offline_warning(used: &Snapshot) -> String {
    let age = used.oldest_read_ms().map_or(0, |at_ms| time::now_ms().saturating_sub(at_ms));
    format!("offline: using secrets cached {} ago; this use is reported when the cluster is reachable", time::span(age))
}

//! How `run` and `template` get at secrets: with the user's settings, or through the session of the repository that they run in.

use std::time::Duration;

use clap::Args;
use proto_client::Client;

use super::{cache, lifecycle, project::Project, reports, store::DevSession};
use crate::{
    delivery::{Reader, Snapshot},
    exit::{Exit, Failure},
    output::time,
    settings::Session,
};

/// How long the cluster is waited for while there is a cache to fall back on. An election takes about a second.
const FALLBACK_AFTER: Duration = Duration::from_secs(3);

/// Flags of the commands that use a development session.
#[derive(Args)]
pub(crate) struct SessionFlags {
    /// Use the development session's cache without asking the cluster.
    #[arg(long, conflicts_with_all = ["no_session", "watch"])]
    offline: bool,
    /// Ignore the development session of this repository.
    #[arg(long)]
    no_session: bool,
}

/// A client, and the session that it belongs to.
pub(crate) struct Access {
    pub(crate) settings: Session,
    pub(crate) client: Client,
    pub(crate) session: Option<DevSession>,
    is_offline: bool,
}

impl Access {
    pub(crate) async fn open(user: &Session, flags: &SessionFlags) -> Result<Access, Failure> {
        lifecycle::wipe_expired(&user.out);
        let root = Project::find_root().filter(|_| !flags.no_session && !user.has_token_flag());
        let session = root.as_deref().map(DevSession::active).transpose()?.flatten();
        if let Some(session) = session.filter(|session| !user.names_other_than(&session.record.connection)) {
            return Ok(Access { is_offline: flags.offline, ..Access::of(user, session).await? });
        }
        if flags.offline {
            let next = "run `holdfast session start` in the repository while the cluster is reachable";
            return Err(
                Failure::new(Exit::Unavailable, "cannot work offline", "no development session is active here").next(next)
            );
        }
        if root.is_some() {
            user.out.note(
                "no session is active for this cluster, so .holdfast.toml is not used; `holdfast session start` starts one",
            );
        }
        Ok(Access { settings: user.clone(), client: user.client().await?, session: None, is_offline: false })
    }

    pub(crate) async fn of(user: &Session, session: DevSession) -> Result<Access, Failure> {
        let settings = session.settings(user)?;
        Ok(Access { client: settings.client().await?, settings, session: Some(session), is_offline: false })
    }

    /// Does `work` with the cluster, or with the session's cache if the cluster is unreachable. The reader tells what was read.
    pub(crate) async fn read<T>(
        &self,
        mut work: impl AsyncFnMut(&mut Reader) -> Result<T, Failure>,
    ) -> Result<(T, Reader), Failure> {
        let mut unreachable = None;
        if !self.is_offline {
            let has_cache = self.session.as_ref().is_some_and(|session| session.record.cache_file.exists());
            let timeout = if has_cache && !self.settings.has_own_timeout() { FALLBACK_AFTER } else { self.settings.timeout };
            let mut reader = Reader::online(&self.settings, &self.client.with_timeout(timeout));
            let outcome = work(&mut reader).await;
            match self.note_online(&reader, outcome).await {
                Err(failure) if failure.exit == Exit::Unavailable && has_cache => unreachable = Some(failure),
                outcome => return outcome.map(|done| (done, reader)),
            }
        }
        let no_cache = || {
            Failure::new(Exit::Unavailable, "cannot work offline", "the session has no cache")
                .next("only `development` is cached, unless a policy has the rule 'ENVIRONMENT:offline-cache:read'")
        };
        let session = self.session.as_ref().filter(|session| !session.has_expired()).ok_or_else(no_cache)?;
        if let Some(failure) = unreachable {
            self.settings.out.note(&format!("{failure:#}"));
        }
        let mut reader = Reader::offline(&self.settings, cache::load(session)?.ok_or_else(no_cache)?);
        let done = work(&mut reader).await?;
        reports::record(session, &reader.snapshot)?;
        self.settings.out.warn(&offline_warning(&reader.snapshot));
        Ok((done, reader))
    }

    /// Brings the session up to date with what the cluster has answered, and passes `outcome` on.
    pub(crate) async fn note_online<T>(&self, reader: &Reader, outcome: Result<T, Failure>) -> Result<T, Failure> {
        let Some(session) = &self.session else { return outcome };
        match outcome {
            Err(failure) if failure.exit == Exit::Unavailable => Err(failure),
            Err(failure) if failure.exit == Exit::NotAuthenticated => {
                // Its token was revoked, so the cache must not outlive it.
                let stored = DevSession::active(&session.record.root)?;
                stored.filter(|stored| stored.record.accessor == session.record.accessor).map(DevSession::close).transpose()?;
                Err(failure
                    .next("the session has ended, and its files and cache are wiped; `holdfast session start` starts a new one"))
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

fn offline_warning(used: &Snapshot) -> String {
    let age = used.oldest_read_ms().map_or(0, |at_ms| time::now_ms().saturating_sub(at_ms));
    format!("offline: using secrets cached {} ago; this use is reported when the cluster is reachable", time::span(age))
}

//! `holdfast session`: manages development sessions, each a short-lived token, secret files and an offline cache for one
//! repository.

mod cache;
mod start;

use std::path::Path;

use clap::Subcommand;
use serde_json::json;

use super::count_secrets;
use crate::{
    dev_session::{self, DevSession},
    exit::{Exit, Failure},
    output::time,
    settings::Session,
};

/// Development sessions.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Take a short-lived token for this repository, write its files, and fill the offline cache.
    Start(start::Start),
    /// Show this repository's session and the age of its cache; exits 3 if there is none.
    #[command(after_help = "Examples:\n  holdfast session status")]
    Status,
    /// Revoke the session's token, and delete its files and its cache.
    #[command(after_help = "Examples:
  holdfast session end

Offline, the files and the cache are deleted all the same. The exit code is then 9, and the token is revoked when the cluster is back.")]
    End,
    /// Wipe expired sessions of all repositories, and send the reports and revocations that are still due.
    #[command(after_help = "Examples:\n  holdfast session prune")]
    Prune {
        /// Keep running until the session with this token has ended. `session start` does that in the background.
        #[arg(long, value_name = "ACCESSOR")]
        follow: Option<String>,
    },
    /// Read or refresh the offline cache for an SDK, which sends its request as JSON on standard input.
    #[command(after_help = "Examples:\n  cat request.json | holdfast session cache")]
    Cache,
}

impl Command {
    pub(crate) async fn run(self, user: &Session) -> Result<(), Failure> {
        let expired = dev_session::wipe_expired(&user.out);
        if !matches!(self, Command::Cache | Command::Prune { follow: Some(_) }) {
            dev_session::show_deferred_warnings(&user.out);
        }
        match self {
            Command::Start(start) => start.run(user).await,
            Command::Status => {
                let none = || Failure::new(Exit::NotFound, "no session is active", "none was started here, or it has ended");
                show(
                    user,
                    &DevSession::active(project_root(user)?)?
                        .ok_or_else(|| none().hint("`holdfast session start` starts one"))?,
                )
            }
            Command::End => end(user).await,
            Command::Cache => cache::run(user).await,
            Command::Prune { follow: Some(accessor) } => {
                dev_session::monitor(user, &accessor).await;
                Ok(())
            }
            Command::Prune { follow: None } => {
                dev_session::finalize_all(user).await?;
                user.out.done(&json!({ "expired": expired }), &format!("expired sessions wiped: {expired}"))
            }
        }
    }
}

fn project_root(user: &Session) -> Result<&Path, Failure> {
    user.project_root().ok_or_else(|| {
        let why = "neither this folder nor one above it has a .holdfast.toml";
        Failure::usage("cannot find the repository", why, "`holdfast init` creates that file")
    })
}

async fn end(user: &Session) -> Result<(), Failure> {
    let Some(session) = DevSession::active(project_root(user)?)? else {
        dev_session::finalize_all(user).await?;
        return user.out.done(&json!({ "ended": false }), "no session is active");
    };
    let written = session.record.files.len();
    let ended = session.close(&user.out)?;
    dev_session::finalize(&ended, user).await.map_err(|failure| {
        let what = "the files and the cache are deleted, but the token is not revoked yet";
        let until = time::local(ended.record.expires_at_ms);
        let next = format!("it is revoked in the background when the cluster is reachable, and expires at {until} in any case");
        Failure::new(Exit::Partial, what, format!("{failure:#}")).hint(next)
    })?;
    let document = json!({ "ended": true, "accessor": ended.record.accessor, "files": ended.record.files });
    let deleted = ended.record.files.len();
    let files =
        if deleted < written { format!("its cache and {deleted} of {written} files") } else { "its files and cache".to_owned() };
    user.out.done(&document, &format!("the session has ended: its token is revoked, and {files} are deleted"))
}

fn show(user: &Session, session: &DevSession) -> Result<(), Failure> {
    let record = &session.record;
    let cache = dev_session::load_cache(session)?;
    let read_at_ms = cache.as_ref().and_then(|cache| cache.oldest_read_ms());
    let cached = cache.as_ref().map_or(0, |cache| cache.secrets.len());
    let unreported = dev_session::pending_reports(session).len();
    let document = json!({
        "root": record.root,
        "environment": record.environment,
        "accessor": record.accessor,
        "expires": time::utc(record.expires_at_ms),
        "token_file": session.token_file(),
        "files": record.files,
        "cached_secrets": cached,
        "cached_at": read_at_ms.and_then(time::utc),
        "unreported_offline_reads": unreported,
    });
    let cache_line = match read_at_ms {
        Some(at_ms) => format!("{}, read {} ago", count_secrets(cached), time::span(time::now_ms().saturating_sub(at_ms))),
        None if cache.is_some() => "empty".to_owned(),
        None if record.cache_ttl_ms == 0 => "off, because cache_ttl is 0".to_owned(),
        None if record.is_cache_denied => format!("off, because a policy denies '{}:offline-cache:read'", record.environment),
        None => format!("off; it needs a policy that allows '{}:offline-cache:read'", record.environment),
    };
    let mut lines = vec![
        format!("session in {} until {}", record.environment, time::local(record.expires_at_ms)),
        format!("offline cache: {cache_line}"),
    ];
    lines.extend(record.files.iter().map(|file| format!("file: {}", crate::output::mask::sanitize(&file.to_string_lossy()))));
    lines.extend((unreported > 0).then(|| format!("offline reads not reported yet: {unreported}")));
    user.out.done(&document, &lines.join("\n"))
}

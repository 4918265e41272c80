//! The lifecycle of a session: start, expiry, and the final reporting and token revocation.

use std::{
    process::{Command, Stdio},
    time::Duration,
};

use proto_client::{Token, v1};
use tokio::time::Instant;

use super::{
    cache,
    project::Project,
    reports,
    store::{DevSession, Record, no_home, remove},
};
use crate::{
    delivery::FileId,
    exit::{ErrorContext, Exit, Failure},
    output::{Output, time},
    process::withhold_credentials,
    settings::{Session, cache_home},
};

/// How often the background process looks at the clock, which may jump after a suspend.
const TICK: Duration = Duration::from_secs(1);
/// How often it retries the cluster while reports or a revocation are pending.
const RETRY: Duration = Duration::from_secs(30);

/// Starts a session: creates a child of the user's token for the project, and stores it.
pub(crate) async fn begin(user: &Session, project: &Project) -> Result<DevSession, Failure> {
    let cache_folder = cache_home().ok_or_else(no_home)?.join("sessions");
    let client = user.client().await?;
    let parent = client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| "start a session".to_owned())?;
    // Listing other policies in the project's file must not get around a rule against caching.
    let is_cache_denied = !project.policies.is_empty() && cache::permission(&client, &project.environment).await? == Some(false);
    let (mut policies, roles) =
        if project.policies.is_empty() { (parent.policies, parent.roles) } else { (project.policies.clone(), Vec::new()) };
    if project.policies.is_empty() && !parent.identity_policies.is_empty() {
        // The token is linked to the user's entity instead of getting a copy of its policies, so it loses any that the user loses.
        policies.push("(entity)".to_owned());
    }
    // The name root is reserved for tokens with the policy root.
    let is_limited_root = parent.principal == "root" && !policies.iter().any(|policy| policy == "root");
    let request = v1::CreateTokenRequest {
        principal: if is_limited_root { "session/root".to_owned() } else { parent.principal },
        policies,
        roles,
        ttl_ms: project.ttl_ms,
        ttl_ms_max: project.ttl_ms,
        environments: vec![project.environment.clone()],
        ..Default::default()
    };
    let response = client.tokens().create(request).await.context(|| "create the session's token".to_owned());
    let response = response.map_err(add_permission_hint)?;
    let details = response.details.unwrap_or_default();
    let record = Record {
        root: project.root.clone(),
        environment: project.environment.clone(),
        // Use the local clock, because it determines when the files are wiped.
        expires_at_ms: time::now_ms() + details.expires_at_ms.saturating_sub(details.created_at_ms),
        cache_file: cache_folder.join(&details.accessor),
        accessor: details.accessor,
        connection: user.connection(),
        policies: project.policies.clone(),
        cache_ttl_ms: project.cache_ttl_ms,
        is_cache_denied,
        files: Vec::new(),
        written: Some(Vec::new()),
        root_id: FileId::at(&project.root),
    };
    let session = DevSession::create(record, &Token::parse(response.token)?)?;
    if let Err(error) = spawn_monitor(&session, user) {
        user.out.warn(&format!("cannot start the process that wipes the session at its expiry: {error}"));
    }
    Ok(session)
}

fn add_permission_hint(failure: Failure) -> Failure {
    if failure.exit != Exit::Denied {
        return failure;
    }
    failure.hint("you need the policies that .holdfast.toml lists, and permission to create tokens for yourself. An administrator grants that with \
         the rule 'vault:token/create:tokens', where vault is the built-in environment for such permissions")
}

fn spawn_monitor(session: &DevSession, user: &Session) -> std::io::Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["session", "prune", "--follow", &session.record.accessor]).current_dir("/");
    withhold_credentials(&mut command, user.token());
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(drop)
}

/// The background process of one session: reports its offline reads, wipes it at its expiry, and exits when nothing is left to do.
pub(crate) async fn monitor(settings: &Session, accessor: &str) {
    // Detach from the terminal, so that closing it does not kill this process.
    let _ = rustix::process::setsid();
    let mut next_try = Instant::now() + RETRY;
    loop {
        wipe_expired(&settings.out);
        let find = || DevSession::all().into_iter().find(|session| session.record.accessor == accessor);
        // Twice, because `session end` may move the folder during the search.
        let session = find().filter(|session| session.token_file().exists()).or_else(find);
        let Some(session) = session.filter(|session| session.token_file().exists()) else { return };
        if Instant::now() >= next_try {
            // Failures are retried.
            let _ = if session.is_ended() { finalize(&session, settings).await } else { report(&session, settings).await };
            next_try = Instant::now() + RETRY;
        }
        tokio::time::sleep(TICK).await;
    }
}

/// Wipes every expired session of this user, and returns how many there were. Needs no cluster: their tokens have expired there, too.
pub(crate) fn wipe_expired(out: &Output) -> usize {
    let wipe = |session: DevSession| {
        let was_active = !session.is_ended();
        let ended = if was_active { session.close(out)? } else { session };
        remove(&ended.token_file())?;
        remove_if_reported(&ended);
        Ok::<_, Failure>(was_active)
    };
    let expired = DevSession::all().into_iter().filter(DevSession::has_expired);
    expired
        .map(wipe)
        .filter(|wiped| *wiped.as_ref().inspect_err(|failure| out.warn(&format!("{failure:#}"))).unwrap_or(&false))
        .count()
}

/// Reports the offline reads of an ended session, and revokes its token.
pub(crate) async fn finalize(ended: &DevSession, user: &Session) -> Result<(), Failure> {
    if ended.token_file().exists() {
        let client = ended.settings(user)?.client().await?;
        let reported = reports::send(ended, &client).await;
        if reported.as_ref().is_err_and(|failure| failure.exit == Exit::Unavailable) {
            return reported;
        }
        let revoked = client.tokens().revoke(v1::RevokeTokenRequest { accessor: String::new() }).await;
        match revoked.context(|| "revoke the session's token".to_owned()) {
            Err(failure) if failure.exit != Exit::NotAuthenticated => return Err(failure),
            _ => remove(&ended.token_file())?,
        }
    }
    // Reads that the session's token could no longer report are reported with the user's token.
    if user.is_same_cluster(&ended.record.connection) && !reports::pending(ended).is_empty() {
        let sent = reports::send(ended, &user.client().await?).await;
        sent.unwrap_or_else(|failure| user.out.warn(&format!("{failure:#}; `holdfast session prune` tries again")));
    }
    remove_if_reported(ended);
    Ok(())
}

/// Finalizes every ended session, and returns the first failure.
pub(crate) async fn finalize_all(user: &Session) -> Result<(), Failure> {
    let mut outcome = Ok(());
    for ended in DevSession::all().into_iter().filter(DevSession::is_ended) {
        outcome = outcome.and(finalize(&ended, user).await);
    }
    outcome
}

async fn report(session: &DevSession, settings: &Session) -> Result<(), Failure> {
    if reports::pending(session).is_empty() {
        return Ok(());
    }
    reports::send(session, &session.settings(settings)?.client().await?).await
}

fn remove_if_reported(ended: &DevSession) {
    if reports::pending(ended).is_empty() {
        // The folder no longer contains secrets, and removal is retried next time.
        let _ = std::fs::remove_dir_all(&ended.folder);
    }
}

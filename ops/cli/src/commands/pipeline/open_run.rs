//! An open pipeline run (one CI job's access to secrets) for which this process holds the token.

use std::time::Duration;

use proto_client::{Client, Token, v1};

use super::{
    identity::{self, IdentityFlags},
    store::SavedRun,
};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::time,
    settings::Session,
};

/// The cluster treats a single-step run as abandoned after this long without a heartbeat.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(120);
const HEARTBEAT_PERIOD: Duration = Duration::from_secs(20);

pub(super) struct OpenRun {
    pub(super) record: SavedRun,
    pub(super) token: Token,
    /// A session with the run's token and environment.
    pub(super) session: Session,
    pub(super) client: Client,
    /// Whether the run is closed when this command exits. Otherwise `pipeline end` closes it.
    pub(super) is_single_step: bool,
}

impl OpenRun {
    /// The run that an earlier step of this job has begun, or else a new one for this command alone.
    pub(super) async fn for_step(session: &Session, name: &str, identity: &IdentityFlags) -> Result<OpenRun, Failure> {
        let Some(record) = open_records(Some(name))?.pop() else { return OpenRun::begin(session, name, identity, true).await };
        if time::has_passed(record.expires_at_ms) {
            let why = format!("run {}, which this job has begun, has reached the pipeline's TTL", record.id);
            let next = "raise the pipeline's --ttl. `holdfast pipeline end --outcome failed` makes room for a new run";
            return Err(Failure::new(Exit::NotAuthenticated, format!("cannot use pipeline {name}"), why).hint(next));
        }
        if identity.is_given() {
            session.out.warn(&format!("--jwt-file and --audience have no effect, because this job has begun run {}", record.id));
        }
        OpenRun::resume(session, record).await
    }

    pub(super) async fn begin(
        session: &Session,
        name: &str,
        identity: &IdentityFlags,
        is_single_step: bool,
    ) -> Result<OpenRun, Failure> {
        let jwt = identity.token().await?;
        let request = v1::BeginPipelineRunRequest {
            name: name.to_owned(),
            jwt: jwt.to_string(),
            retry_key: uuid::Uuid::new_v4().to_string(),
            heartbeat_ms: if is_single_step { HEARTBEAT_TIMEOUT.as_secs() * 1000 } else { 0 },
        };
        let client = session.client().await?;
        let opened = client.pipelines().begin(request).await.context(|| format!("open a run of pipeline {name}"));
        let opened = opened.map_err(|failure| match failure.exit {
            Exit::NotAuthenticated => {
                failure.hint(format!("compare `holdfast pipeline list` with the claims of this job:{}", identity::describe(&jwt)))
            }
            _ => failure,
        })?;
        let run = opened.run.unwrap_or_default();
        let record = SavedRun {
            id: run.id,
            pipeline: run.pipeline,
            environment: run.environment,
            read_folders: opened.read_folders,
            proxies: opened.proxies,
            connection: session.connection(),
            expires_at_ms: run.expires_at_ms,
            is_held: false,
        };
        let token = Token::parse(opened.token)?;
        let run_session = session_for_run(session, &record, &token);
        Ok(OpenRun { client: client.with_token(&token)?, record, token, session: run_session, is_single_step })
    }

    pub(super) async fn resume(session: &Session, record: SavedRun) -> Result<OpenRun, Failure> {
        let token = record.token()?;
        let run_session = session_for_run(session, &record, &token);
        Ok(OpenRun { client: run_session.client().await?, record, token, session: run_session, is_single_step: false })
    }

    /// Adds the remedy if the run's token was refused.
    pub(super) fn with_hint(&self, failure: Failure) -> Failure {
        match failure.exit {
            Exit::NotAuthenticated => failure.hint(format!("run {} has expired or was ended: run the job again", self.record.id)),
            _ => failure,
        }
    }

    /// Sends heartbeats for a single-step run by renewing its token. Never returns.
    pub(super) async fn keep_alive(&self) -> std::convert::Infallible {
        let mut is_alive = self.is_single_step;
        while is_alive {
            tokio::time::sleep(HEARTBEAT_PERIOD).await;
            let renewed = self.client.tokens().renew(v1::RenewTokenRequest::default()).await;
            // Any other failure is tried again in the next period.
            is_alive = !renewed.is_err_and(|error| error.code == tonic::Code::Unauthenticated);
            if !is_alive {
                self.session.out.warn(&format!("run {} has expired or was ended, and its access is revoked", self.record.id));
            }
        }
        std::future::pending().await
    }

    /// Ends the run if it was opened for this command. The command's own result matters more than a failure here.
    pub(super) async fn finish(self, outcome: &str) {
        let out = self.session.out.clone();
        if self.is_single_step
            && let Err(failure) = self.end(outcome, false).await.map(|message| out.note(&message))
        {
            out.warn(&format!("{failure:#}; its access ends within {} seconds", HEARTBEAT_TIMEOUT.as_secs()));
        }
    }

    /// Ends the run, and returns a message about its remaining access. The token of a run held for debugging stays in its file.
    pub(super) async fn end(mut self, outcome: &str, no_hold: bool) -> Result<String, Failure> {
        let id = self.record.id;
        let run = match end_by_id(&self.client, id, outcome, no_hold).await {
            Ok(run) if run.state() == Some(v1::PipelineRunState::Held) => run,
            Err(failure) if failure.exit != Exit::NotAuthenticated => return Err(failure),
            ended => {
                self.record.remove_files();
                return Ok(
                    ended.map_or_else(|_| format!("run {id} has ended, and its access is revoked"), |run| describe_end(&run))
                );
            }
        };
        self.record.is_held = true;
        self.record.save(&self.token)?;
        let file = proto_text::shell_word(&self.record.token_file()?.display().to_string());
        Ok(format!(
            "{}. To debug on this machine: export HOLDFAST_TOKEN_FILE={file} HOLDFAST_ENV={} {}",
            describe_end(&run),
            run.environment,
            self.record.connection.shell_assignments()
        ))
    }
}

/// The runs that earlier steps of this job have begun, and that no step has ended.
pub(super) fn open_records(name: Option<&str>) -> Result<Vec<SavedRun>, Failure> {
    let mut records = SavedRun::load_all()?;
    records.retain(|record| !record.is_held && name.is_none_or(|name| record.pipeline == name));
    Ok(records)
}

pub(super) async fn end_by_id(client: &Client, id: u64, outcome: &str, no_hold: bool) -> Result<v1::PipelineRun, Failure> {
    let request = v1::EndPipelineRunRequest { id, outcome: outcome.to_owned(), no_hold };
    client.pipelines().end(request).await.context(|| format!("end run {id}"))
}

pub(super) fn describe_end(run: &v1::PipelineRun) -> String {
    let access = match run.state() {
        Some(v1::PipelineRunState::Held) => format!("it keeps read access until {}", time::local(run.hold_ends_at_ms)),
        _ => "its access is revoked".to_owned(),
    };
    format!("run {} of pipeline {} ended as {}, and {access}", run.id, run.pipeline, run.outcome)
}

fn session_for_run(session: &Session, record: &SavedRun, token: &Token) -> Session {
    if let Some(other) = session.explicit_environment().filter(|given| !given.is_empty() && *given != record.environment) {
        session.out.warn(&format!("pipeline {} uses the environment {}, not {other}", record.pipeline, record.environment));
    }
    let file = record.token_file().unwrap_or_default();
    session.with_connection(&record.connection, token.clone(), file).with_environment(&record.environment)
}

//! Opening a run. The identity token is checked against this node's view, and the leader checks that the pipeline has not changed since.

use super::bindings;
use super::definitions::parse_name;
use super::runs::to_proto;
use super::service::PipelinesService;
use crate::derived_token::derived_token;
use node_core::engine::barrier::new_token;
use node_core::status::Refused;
use node_domain::areas::pipelines::{BeginRun, pipeline_path};
use node_domain::identity::LoginCommand;
use node_domain::ids::{Accessor, TokenHash};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, RejectionKind, State};
use node_services::authn::pipeline_tokens::Refusal;
use node_services::authn::queue::AttemptError;
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use zeroize::Zeroizing;

/// How often a request is checked again because its pipeline changed meanwhile, or is new to this node.
const TRIES: usize = 3;
const RETRY_KEY_BYTES_MIN: usize = 16;
const KEYS_UNAVAILABLE: &str = "the CI system's keys cannot be fetched right now: try again. The node's log has the cause";

/// A request to begin a run, with this node's verdict on the job's token.
struct CheckedRun {
    run: BeginRun,
    /// The token could not be verified, because the CI system's keys cannot be fetched.
    lacks_keys: bool,
}

impl PipelinesService {
    pub(super) async fn begin(&self, call: Call<v1::BeginPipelineRunRequest>) -> Reply<v1::BeginPipelineRunResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::PipelineBegin);
        let opened = self.open_run(&caller, &message).await;
        let result = if opened.is_ok() { "opened" } else { "refused" };
        metrics::counter!("holdfast_pipeline_begins_total", "result" => result).increment(1);
        opened
    }

    async fn open_run(&self, caller: &Caller, message: &v1::BeginPipelineRunRequest) -> Reply<v1::BeginPipelineRunResponse> {
        let token = match message.retry_key.as_str() {
            "" => new_token(self.0.barrier.entropy()),
            key => derived_token(&self.0, &Zeroizing::new(format!("pipeline run {} {} {key}", message.name, message.jwt.trim()))),
        };
        let hash = self.0.barrier.token_hash(&token);
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let mut lacks_keys = false;
            let login = match self.check(caller, message, hash).await {
                Ok(checked) => {
                    lacks_keys = checked.lacks_keys;
                    LoginCommand::Pipeline(Box::new(checked.run))
                }
                Err(unchecked) => LoginCommand::Flawed {
                    operation: Operation::PipelineBegin,
                    subject: parse_name(&message.name).map(|name| pipeline_path(name.as_str())).unwrap_or_default(),
                    rejection: unchecked.into_rejection()?,
                },
            };
            match self.0.try_submit(caller, message, Ok(Command::Login(Box::new(login)))).await? {
                Ok(committed) => return response(&committed.view.state, &token, &hash),
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                Err(rejection)
                    if lacks_keys && matches!(rejection.kind(), RejectionKind::NotLoggedIn | RejectionKind::Throttled) =>
                {
                    return Err(Refused::unavailable(KEYS_UNAVAILABLE));
                }
                Err(rejection) => return Err(rejection.into()),
            }
        }
    }

    async fn check(
        &self,
        caller: &Caller,
        message: &v1::BeginPipelineRunRequest,
        token: TokenHash,
    ) -> Result<CheckedRun, AttemptError> {
        caller.check_admitted()?;
        let name = parse_name(&message.name)?;
        if (1..RETRY_KEY_BYTES_MIN).contains(&message.retry_key.len()) {
            return Err(Rejection::invalid(format!("retry_key must have at least {RETRY_KEY_BYTES_MIN} random bytes")).into());
        }
        let stored = self.0.view().state.areas().pipelines.get(&name).cloned();
        let mut lacks_keys = false;
        let verdict = match &stored {
            Some(pipeline) => match self.0.authn.verify_job(pipeline, message.jwt.trim(), caller.waiter()).await {
                Ok(job) => bindings::check_stored(pipeline).map(|()| job),
                Err(Refusal::Invalid(why)) => Err(why),
                Err(Refusal::KeysUnavailable) => {
                    lacks_keys = true;
                    Err(KEYS_UNAVAILABLE.to_owned())
                }
                Err(Refusal::Busy) => return Err(AttemptError::Busy),
            },
            // This node does not know the pipeline. The leader answers with a version conflict, which is retried, or with "not
            // found".
            None => Err(String::new()),
        };
        let version = stored.map_or(0, |pipeline| pipeline.version);
        let run = BeginRun { pipeline: name, version, verdict, heartbeat_ms: message.heartbeat_ms, token };
        Ok(CheckedRun { run, lacks_keys })
    }
}

fn response(state: &State, token: &str, hash: &TokenHash) -> Reply<v1::BeginPipelineRunResponse> {
    let pipelines = &state.areas().pipelines;
    let found = pipelines.run_of_token(&Accessor::from_hash(hash)).and_then(|run| Some((run, pipelines.get(&run.pipeline)?)));
    let (run, pipeline) = found.ok_or_else(|| Refused::unauthenticated("the run was ended as soon as it had been opened"))?;
    Ok(v1::BeginPipelineRunResponse {
        token: token.to_owned(),
        run: Some(to_proto(run)),
        read_folders: pipeline.read_folders.clone(),
        write_folders: pipeline.write_folders.clone(),
        proxies: state.pipeline_proxies(pipeline).iter().map(ToString::to_string).collect(),
    })
}

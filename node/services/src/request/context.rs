//! The context shared by all handlers: identifies the caller of a request, submits its command and returns the outcome.

use crate::authn::Authn;
use crate::outgoing::Outgoing;
use crate::pki::CrlCache;
use crate::request::call::bearer_token;
use crate::request::caller::{DEADLINE_DEFAULT, DEADLINE_MAX, calling_program, parse_timeout};
use crate::request::operation_metrics::record_metrics;
use crate::request::rate_limit::Throttle;
use crate::request::refusals::RefusalLimiter;
use crate::request::streams::Streams;
use crate::request::{Call, Caller, RequestScope, TokenStatus, UnwrapLocks, Warnings};
use crate::rotation::Heartbeat;
use crate::traces::{Outcome, Traces};
use axum::http::HeaderMap;
use node_core::archive::Archive;
use node_core::config::HttpConfig;
use node_core::engine::forwarder::{RETRY_TIMEOUT, SINGLE_ADDRESS_TIMEOUT};
use node_core::engine::proposer::Decided;
use node_core::engine::rules::RuleChecker;
use node_core::engine::{Engine, SubmitError, View};
use node_core::gate::Gate;
use node_core::opaque::Opaque;
use node_core::repair::values::ValueRepair;
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::identity::LoginCommand;
use node_domain::ids::{ConnectionName, EnvironmentName, SecretPath, TokenHash};
use node_domain::operation::Operation;
use node_domain::policy::{AccessContext, Capability};
use node_domain::redaction::{PLACEHOLDER, environment_or_placeholder};
use node_domain::state::EnvironmentMetadata;
use node_domain::{Command, CommandReply, Rejection, RejectionKind, RequestMeta};
use proto_record::source::Source;
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use tokio::time::Instant;

/// How often this node polls for a change that was just made through another node.
pub(super) const REPLICATION_POLL: Duration = Duration::from_millis(25);
/// How long a request that needs a feature level waits for a newly started node to load its state.
const JOIN_WAIT: Duration = Duration::from_secs(3);
const NOT_JOINED: &str = "this node has not joined its cluster yet; try again in a moment";

/// State shared by all handlers. It receives calls and commits their commands. Features keep their own state outside it.
pub struct ServiceContext(Opaque<ServiceParts>);

/// The fields of a [`ServiceContext`].
pub struct ServiceParts {
    pub engine: Arc<Engine>,
    /// The archive of journal records that this node has pruned.
    pub archive: Arc<Archive>,
    /// Fetches locally damaged values from other members.
    pub value_repair: Arc<ValueRepair>,
    /// Compiled value rules.
    pub rules: RuleChecker,
    /// Request rate limits.
    pub throttle: Throttle,
    /// Limits on open streams.
    pub streams: Streams,
    /// Limits the audit records for refused unauthenticated requests.
    pub refusals: RefusalLimiter,
    /// Locks for the wrapping tokens that are being unwrapped.
    pub unwrap_locks: UnwrapLocks,
    /// Exports request traces to a collector.
    pub traces: Traces,
    pub authn: Authn,
    /// Creates clients for servers outside the cluster.
    pub outgoing: Outgoing,
    /// The rotation scheduler's heartbeat.
    pub rotation: Arc<Heartbeat>,
    /// Closed when the node is drained or stops: streams end then.
    pub gate: Gate,
    /// Signed certificate revocation lists.
    pub crls: CrlCache,
    /// The public URL and the trusted proxies.
    pub http: HttpConfig,
    /// Looks up objects and compares access, for the reports of edits.
    pub catalog: super::ObjectCatalog,
}

/// The committed outcome of a call.
pub struct Committed {
    pub index: u64,
    pub reply: CommandReply,
    /// A view that holds the call's records.
    pub view: Arc<View>,
}

impl From<ServiceParts> for ServiceContext {
    fn from(parts: ServiceParts) -> ServiceContext {
        ServiceContext(Opaque::new(parts))
    }
}

impl Deref for ServiceContext {
    type Target = ServiceParts;

    fn deref(&self) -> &ServiceParts {
        &self.0
    }
}

impl Deref for ServiceParts {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

impl ServiceContext {
    /// Splits a call into its caller and message, and charges the rate limits before any other work.
    pub fn receive<T: RequestScope>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (caller, message) = self.split_call(call, operation);
        (self.apply_rate_limit(caller, &message), message)
    }

    /// Like `receive`, but ignores any token: a login needs none, and must not consume one of its uses.
    pub fn receive_login<T: RequestScope>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (mut caller, message) = self.split_call(call, operation);
        caller.meta.credential = None;
        caller.vault = None;
        caller.auth = TokenStatus::default();
        (self.apply_rate_limit(caller, &message), message)
    }

    /// Charges the rate limits, and marks the caller as throttled if one is exceeded.
    pub(crate) fn apply_rate_limit(&self, mut caller: Caller, request: &dyn RequestScope) -> Caller {
        caller.throttled = self.throttle.check(&self.view(), &caller, request).err();
        caller
    }

    /// Whether the call has a valid token, according to this node. For unaudited endpoints that give authenticated callers more
    /// detail.
    pub(crate) fn is_authenticated<T>(&self, call: &Call<T>) -> bool {
        self.token_status(call).is_valid
    }

    fn split_call<T>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (rest, message) = call.replace_message(());
        (self.caller_from_call(rest, operation), message)
    }

    /// Builds the `Caller` from a call's metadata.
    fn caller_from_call(&self, call: Call<()>, operation: Operation) -> Caller {
        let auth = self.token_status(&call);
        let Call { headers, address, has_one_address, oversized, vault, edit, attempt, warnings, .. } = call;
        let header_id =
            headers.get("x-request-id").map(|value| value.to_str().ok().and_then(|text| uuid::Uuid::try_parse(text).ok()));
        let error = matches!(header_id, Some(None)).then(|| Rejection::invalid("x-request-id must be a UUID"));
        let error = oversized.map(|oversized| *oversized.0).or(error);
        let header_id = header_id.filter(|_| !injected_bugs::is_active("request-forgotten"));
        let id = header_id.flatten().unwrap_or_else(uuid::Uuid::new_v4);
        let timeout = headers.get("grpc-timeout").and_then(|value| value.to_str().ok()).and_then(parse_timeout);
        let deadline = Instant::now() + timeout.unwrap_or(DEADLINE_DEFAULT).min(DEADLINE_MAX);
        let leader_timeout = if has_one_address { SINGLE_ADDRESS_TIMEOUT } else { RETRY_TIMEOUT };
        let trace = self.traces.begin(&headers);
        let attempt = edit.as_ref().filter(|edit| edit.options.dry_run).map_or(attempt, |_| Attempt::UNTRACKED);
        Caller {
            attempt,
            error,
            deadline,
            leader_timeout,
            trace,
            vault,
            edit,
            accepted_risks: super::risks::accepted_in(&headers),
            warnings,
            ..self.caller(auth, address, calling_program(&headers), id, operation)
        }
    }

    /// Builds a `Caller` with default timeouts for this token and address.
    pub(crate) fn caller(
        &self,
        auth: TokenStatus,
        address: Option<IpAddr>,
        program: &str,
        request: uuid::Uuid,
        operation: Operation,
    ) -> Caller {
        let meta = RequestMeta {
            credential: auth.credential,
            request: request.into_bytes(),
            fingerprint: 0,
            source: Source::for_client(self.node_id, address, program),
            address,
        };
        let deadline = Instant::now() + DEADLINE_DEFAULT;
        let view = self.view();
        Caller {
            meta,
            clock: self.authn.clock.clone(),
            operation,
            deadline,
            leader_timeout: RETRY_TIMEOUT,
            trace: None,
            auth,
            error: None,
            throttled: None,
            is_early: !view.state.is_initialized(),
            attempt: Attempt::default(),
            revision_at_arrival: Some(view.state.revision().0),
            vault: None,
            edit: None,
            accepted_risks: Vec::new(),
            warnings: Warnings::default(),
        }
    }

    /// Returns the status of the call's token, looking it up if necessary.
    fn token_status<T>(&self, call: &Call<T>) -> TokenStatus {
        // In-process calls bypass the connection middleware, which normally does the lookup.
        call.auth.unwrap_or_else(|| self.lookup_token(&call.headers, call.address))
    }

    /// Looks up the token in the headers of a call.
    pub fn lookup_token(&self, headers: &HeaderMap, address: Option<IpAddr>) -> TokenStatus {
        let credential = bearer_token(headers).map(|text| self.barrier.token_hash(text));
        let is_valid = credential.is_some() && self.is_valid_token(credential.as_ref(), address);
        TokenStatus { credential, is_valid, has_waited: false }
    }

    /// Whether a token is valid from `address`, according to this node's state.
    pub fn is_valid_token(&self, credential: Option<&TokenHash>, address: Option<IpAddr>) -> bool {
        let view = self.view();
        view.state.authenticate(credential, address, view.state.stamp()).is_ok()
    }

    /// Predicts from this node's state why the leader would reject a command. Nothing is recorded.
    pub fn predict_rejection(&self, caller: &Caller, command: &Command) -> Option<Rejection> {
        let view = self.view();
        let now = self.authn.clock.times(&view.state);
        node_domain::decide(&view.state, &caller.meta.context_at(now), caller.wrap_command(command.clone())).err()
    }

    /// Checks the `cluster` capability against this node's state, for diagnostics that must work when nothing can be recorded.
    ///
    /// # Errors
    /// If the token is invalid, or lacks the capability.
    pub fn check_cluster_access(&self, credential: Option<&TokenHash>, address: Option<IpAddr>) -> Result<(), Rejection> {
        let view = self.view();
        let now = self.authn.clock.log_time(&view.state);
        let token = view.state.authenticate(credential, address, now)?;
        let permit = view.state.authorize(
            &AccessContext { token, address, now, clock: self.authn.clock.now(), vault: None },
            Capability::Cluster,
            None,
            format!("node-{}", self.node_id),
        );
        permit.map(drop)
    }

    /// Submits a command, or the rejection of a request that could not be parsed, and waits for the committed outcome.
    ///
    /// # Errors
    /// If the request is rejected, or has no outcome.
    pub fn submit(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        command: Result<Command, Rejection>,
    ) -> impl Future<Output = Result<Committed, Refused>> + Send {
        async move { self.try_submit(caller, request, command).await?.map_err(|rejection| self.refusal(caller, rejection)) }
    }

    /// Like `submit`, but returns a rejection as the inner error. The outer error means that there is no outcome.
    pub async fn try_submit(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        command: Result<Command, Rejection>,
    ) -> Result<Result<Committed, Rejection>, Refused> {
        // The call arrived before this node had the cluster's state, so its local rejection may be wrong. Let the client retry.
        if caller.is_early && command.is_err() {
            return Err(Refused::unavailable(NOT_JOINED));
        }
        // Nothing was decided, and another node can serve the call.
        if let Some(unavailable) = command.as_ref().err().filter(|rejection| rejection.kind() == RejectionKind::Unavailable) {
            return Err(unavailable.clone().into());
        }
        if caller.operation.level() > 0 {
            let started = tokio::time::timeout(JOIN_WAIT, self.forwarder.published().wait_started()).await;
            started.map_err(|_| Refused::unavailable(NOT_JOINED))?;
            // This refusal is not recorded: a member of the previous release could not decode the operation, and may be the leader.
            if let Err(rejection) = self.view().state.check_level(caller.operation) {
                return Ok(Err(rejection));
            }
        }
        let operation = caller.operation;
        let malformed = |rejection| {
            let subject = request.quotable_subject(operation);
            malformed_command(operation, request.environment(), &subject, rejection)
        };
        let command = match (&caller.error, command) {
            (None, Ok(command)) => match caller.edit.as_ref().filter(|_| caller.throttled.is_none()) {
                Some(edit) => return self.decide_edit(edit, caller, request, command).await,
                None => command,
            },
            // A login has no token, so as a `Malformed` command it would be refused as unauthenticated, hiding the real error.
            (Some(error), Ok(Command::Login(_))) => {
                Command::Login(Box::new(LoginCommand::Flawed { operation, subject: String::new(), rejection: error.clone() }))
            }
            (Some(error), _) => malformed(error.clone()),
            (None, Err(rejection)) => malformed(rejection),
        };
        let command = match &caller.throttled {
            None => command,
            Some(throttled) if throttled.is_recorded => malformed(throttled.rejection.clone()),
            Some(throttled) => return Ok(Err(throttled.rejection.clone())),
        };
        self.submit_instrumented(caller, command).await
    }

    /// Submits the command that `try_submit` has chosen, and records its metrics and trace.
    async fn submit_instrumented(&self, caller: &Caller, command: Command) -> Result<Result<Committed, Rejection>, Refused> {
        let operation = caller.operation;
        let started_at = Instant::now();
        let command = caller.with_attempt(command);
        let submitted = match self.submit_for(caller, command).await {
            Ok(submitted) => submitted,
            Err(rejection) => return Ok(Err(rejection)),
        };
        if let Some(trace) = caller.trace {
            let outcome = match &submitted {
                Ok((decided, _)) if decided.answer.is_ok() => Outcome::Done,
                Ok(_) => Outcome::Refused,
                Err(_) => Outcome::Lost,
            };
            self.traces.end(trace, caller.meta.request, operation.word(), outcome, started_at, self.authn.clock.now());
        }
        let (decided, view) = submitted
            .inspect_err(|_| metrics::counter!("holdfast_operations_lost_total", "operation" => operation.word()).increment(1))?;
        record_metrics(operation, started_at, decided.answer.as_ref().err());
        if caller.is_early && matches!(decided.answer, Err(Rejection::NotAuthenticated)) {
            return Err(Refused::unavailable(NOT_JOINED));
        }
        if decided.follows_lost_copy && decided.answer.as_ref().is_err_and(|why| caller.has_unknown_outcome(&view.state, why)) {
            return Err(SubmitError::Unknown("the leader did not answer the first attempt, and refused the second".into()).into());
        }
        if decided.answer.is_ok() && caller.operation.creates_key() {
            self.backup.save_through(view.state.stamp()).await;
        }
        let reply = decided.answer.map_err(|rejection| node_core::status::name_missing_environment(rejection, &view.state));
        Ok(reply.map(|reply| Committed { index: decided.index, reply, view }))
    }

    /// Submits a command to the leader, unless the caller is unauthenticated and too many such requests were refused.
    pub(crate) fn submit_for(
        &self,
        caller: &Caller,
        command: Command,
    ) -> impl Future<Output = Result<Result<(Decided, Arc<View>), SubmitError>, Rejection>> + Send {
        async move {
            if caller.auth.is_valid || self.is_valid_token(caller.meta.credential.as_ref(), caller.meta.address) {
                let command = caller.wrap_command(command);
                return Ok(self
                    .forwarder
                    .submit_for_caller(caller.meta.clone(), command, caller.deadline, caller.leader_timeout)
                    .await);
            }
            // Boxed, so that the future of every other call is smaller.
            Box::pin(self.submit_unauthenticated(caller, command)).await
        }
    }

    /// Looks up an environment. An unknown one may be new, so this node catches up once before it fails.
    pub async fn environment(
        &self,
        caller: &Caller,
        name: &str,
    ) -> Result<(EnvironmentName, Arc<EnvironmentMetadata>), Rejection> {
        caller.check_admitted()?;
        let name = EnvironmentName::parse(name)?;
        if let Ok(environment) = self.view().state.environment(&name) {
            return Ok((name, environment.metadata.clone()));
        }
        let view = self.catch_up(caller).await;
        let metadata = view.state.environment(&name)?.metadata.clone();
        Ok((name, metadata))
    }

    /// Returns a view at least as new as this call, or the local view if that fails. It costs an audit record (but no use of a
    /// limited-use token), so call it only when in doubt.
    pub fn catch_up(&self, caller: &Caller) -> impl Future<Output = Arc<View>> + Send {
        async move {
            let mut caller = caller.clone().with_operation(Operation::CatchUp);
            caller.meta.request = uuid::Uuid::new_v4().into_bytes();
            caller.attempt = Attempt::default();
            match self.submit_for(&caller, Command::CatchUp).await {
                Ok(Ok((_, view))) => view,
                _ => self.view(),
            }
        }
    }

    /// Waits for the system key, which is created at cluster bootstrap. A node may accept calls before it has applied that
    /// record.
    ///
    /// # Errors
    /// `Unavailable` if the node still does not know its cluster.
    pub(crate) async fn await_system_key(&self, caller: &Caller) -> Result<(), Refused> {
        if self.view().state.is_initialized() || self.catch_up(caller).await.state.is_initialized() {
            return Ok(());
        }
        Err(Refused::unavailable(NOT_JOINED))
    }

    /// Checks that the caller is admitted and has a valid token, before work is done ahead of the leader's decision.
    pub async fn check_authenticated(&self, caller: &Caller) -> Result<(), Rejection> {
        self.check_with_catch_up(caller, |view| caller.token(view).map(drop)).await
    }

    /// Like `check_authenticated`, but also requires a capability. Without an environment, `subject` is a system path.
    pub async fn authorize(
        &self,
        caller: &Caller,
        capability: Capability,
        environment: Option<&EnvironmentName>,
        subject: &str,
    ) -> Result<(), Rejection> {
        let check = |view: &View| {
            let access = caller.access(view, caller.token(view)?);
            view.state.authorize(&access, capability, environment, subject).map(drop)
        };
        self.check_with_catch_up(caller, check).await
    }

    /// Like `authorize`, for a subject in an environment.
    pub async fn authorize_in(
        &self,
        caller: &Caller,
        capability: Capability,
        environment: &EnvironmentName,
        subject: &str,
    ) -> Result<(), Rejection> {
        let check = |view: &View| {
            let access = caller.access(view, caller.token(view)?);
            view.state.authorize(&access, capability, Some(environment), subject).map(drop)
        };
        self.check_with_catch_up(caller, check).await
    }

    /// Like `authorize`, for the permission to manage a connection.
    pub(crate) async fn authorize_connection(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        connection: &ConnectionName,
    ) -> Result<(), Rejection> {
        let check = |view: &View| {
            let access = caller.access(view, caller.token(view)?);
            view.state.authorize_connection(&access, environment, connection.as_str())
        };
        self.check_with_catch_up(caller, check).await
    }

    /// Runs `check` on this node's view. The view may be stale, so a failed check is repeated after catching up.
    pub(crate) async fn check_with_catch_up(
        &self,
        caller: &Caller,
        check: impl Fn(&View) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        caller.check_admitted()?;
        if check(&self.view()).is_ok() { Ok(()) } else { check(&*self.catch_up(caller).await) }
    }
}

fn malformed_command(operation: Operation, environment: &str, subject: &str, rejection: Rejection) -> Command {
    // Redact a subject that was rejected as a path: a misplaced secret such as `KEY=c2VjcmV0/` is a valid folder, so it has not
    // been redacted yet.
    let is_refused = !subject.is_empty() && SecretPath::parse(subject).is_err_and(|error| Rejection::from(error) == rejection);
    Command::Malformed {
        operation,
        environment: environment_or_placeholder(environment).to_owned(),
        subject: if is_refused { PLACEHOLDER } else { subject }.to_owned(),
        // Truncated here, before it is sent to the leader.
        rejection: rejection.sanitize(),
    }
}

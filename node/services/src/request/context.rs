//! Where every call comes in: who asks, under which request id, until when; and where its outcome goes out.

use crate::authn::Authn;
use crate::outgoing::Outgoing;
use crate::pki::Lists;
use crate::request::call::bearer_token;
use crate::request::caller::{DEADLINE_DEFAULT, DEADLINE_MAX, calling_program, timeout};
use crate::request::operation_metrics::record_metrics;
use crate::request::rate_limit::Throttle;
use crate::request::refusals::Refusals;
use crate::request::streams::Streams;
use crate::request::{Asked, Call, Caller, Shown, Transition, UnwrapLocks, Warnings};
use crate::rotation::Pulse;
use crate::traces::{Outcome, Traces};
use axum::http::HeaderMap;
use node_core::archive::Archive;
use node_core::config::HttpConfig;
use node_core::engine::forwarder::{PATIENCE, PATIENCE_OF_ONE_ADDRESS};
use node_core::engine::proposer::Decided;
use node_core::engine::rules::RuleChecker;
use node_core::engine::{Engine, Lost, View};
use node_core::gate::Gate;
use node_core::repair::values::ValueRepair;
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::identity::LoginCommand;
use node_domain::ids::{ConnectionName, EnvironmentName, SecretPath, TokenHash};
use node_domain::operation::Operation;
use node_domain::policy::{Asking, Capability};
use node_domain::redaction::{PLACEHOLDER, environment_or_placeholder};
use node_domain::state::EnvironmentAbout;
use node_domain::{Answer, Ask, Command, Rejection};
use proto_record::source::Source;
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use tokio::time::Instant;

/// How often this node looks for a change that another node has just made.
pub(super) const NEWS_LOOK: Duration = Duration::from_millis(25);
/// How long a request that needs a feature level waits on a node that has just started, and has no state yet.
const JOIN_WAIT: Duration = Duration::from_secs(3);
const NOT_JOINED: &str = "this node has not joined its cluster yet; try again in a moment";

/// What all handlers share. It takes a call in, and brings its command to a committed outcome. A feature keeps its own state elsewhere.
pub struct ServiceContext {
    pub engine: Arc<Engine>,
    /// Where records lie that this node has let go of.
    pub archive: Arc<Archive>,
    /// Where values come from that are damaged here.
    pub mending: Arc<ValueRepair>,
    /// Rules for values, compiled.
    pub rules: RuleChecker,
    /// How much may be asked.
    pub throttle: Throttle,
    /// How many streams may be open.
    pub streams: Streams,
    /// How many refusals of callers without a valid token are recorded.
    pub refusals: Refusals,
    /// Wrappings that are being opened.
    pub unwrap_locks: UnwrapLocks,
    /// What is told of requests to a collector.
    pub traces: Traces,
    pub authn: Authn,
    /// How servers outside the cluster are asked.
    pub outgoing: Outgoing,
    /// Whether secrets that change by themselves are looked after.
    pub rotation: Arc<Pulse>,
    /// Closed when the node is drained or stops: streams end then.
    pub gate: Gate,
    /// Lists of revoked certificates.
    pub lists: Lists,
    /// The public URL and the trusted proxies.
    pub http: HttpConfig,
    /// `ObjectCatalog::report_access`, for change requests.
    pub report_access: fn(&Transition, &mut proto::v1::EditReport),
}

/// The committed outcome of a call.
pub struct Done {
    pub index: u64,
    pub answer: Answer,
    /// A view that holds the call's records.
    pub view: Arc<View>,
}

impl Deref for ServiceContext {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

impl ServiceContext {
    /// Takes a call in: its caller and its message. Before anything else it takes from the measure of what may be asked.
    pub fn receive<T: Asked>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (caller, message) = self.take_in(call, operation);
        (self.measured(caller, &message), message)
    }

    /// As `receive`, without the token that may have been shown: logging in needs none, and uses none up.
    pub fn receive_login<T: Asked>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let (mut caller, message) = self.take_in(call, operation);
        (caller.ask.credential, caller.vault) = (None, None);
        caller.shown = Shown::default();
        (self.measured(caller, &message), message)
    }

    /// The caller, admitted to ask this or not.
    pub(crate) fn measured(&self, mut caller: Caller, asked: &dyn Asked) -> Caller {
        caller.throttled = self.throttle.check(&self.view(), &caller, asked).err();
        caller
    }

    /// Whether the caller shows a valid token, as far as this node knows: for what is told more to some, and is on no journal.
    pub(crate) fn is_known<T>(&self, call: &Call<T>) -> bool {
        self.shown(call).is_known
    }

    fn take_in<T>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let Call { message, headers, address, certificates, has_one_address, shown, oversized, vault, edit, attempt, warnings } =
            call;
        let rest = Call {
            message: (),
            headers,
            address,
            certificates,
            has_one_address,
            shown,
            oversized,
            vault,
            edit,
            attempt,
            warnings,
        };
        (self.caller_of(rest, operation), message)
    }

    /// Who makes a call, and how long he waits.
    fn caller_of(&self, call: Call<()>, operation: Operation) -> Caller {
        let shown = self.shown(&call);
        let Call { headers, address, has_one_address, oversized, vault, edit, attempt, warnings, .. } = call;
        let asked_id =
            headers.get("x-request-id").map(|value| value.to_str().ok().and_then(|text| uuid::Uuid::try_parse(text).ok()));
        let flaw = matches!(asked_id, Some(None)).then(|| Rejection::invalid("x-request-id must be a UUID"));
        let flaw = oversized.map(|oversized| *oversized.0).or(flaw);
        let asked_id = asked_id.filter(|_| !injected_bugs::is_back("request-forgotten"));
        let id = asked_id.flatten().unwrap_or_else(uuid::Uuid::new_v4);
        let timeout = headers.get("grpc-timeout").and_then(|value| value.to_str().ok()).and_then(timeout);
        let deadline = Instant::now() + timeout.unwrap_or(DEADLINE_DEFAULT).min(DEADLINE_MAX);
        let patience = if has_one_address { PATIENCE_OF_ONE_ADDRESS } else { PATIENCE };
        let traced = self.traces.begin(&headers);
        let attempt = edit.as_ref().filter(|edit| edit.options.dry_run).map_or(attempt, |_| Attempt::UNTRACKED);
        Caller {
            attempt,
            flaw,
            deadline,
            patience,
            traced,
            vault,
            edit,
            warnings,
            ..self.caller(shown, (address, calling_program(&headers)), id, operation)
        }
    }

    /// Who shows this token, from there.
    pub(crate) fn caller(
        &self,
        shown: Shown,
        (address, program): (Option<IpAddr>, &str),
        request: uuid::Uuid,
        operation: Operation,
    ) -> Caller {
        let ask = Ask {
            credential: shown.credential,
            request: request.into_bytes(),
            fingerprint: 0,
            source: Source::of_client(self.node_id, address, program),
            address,
        };
        let deadline = Instant::now() + DEADLINE_DEFAULT;
        let view = self.view();
        Caller {
            ask,
            clock: self.authn.clock.clone(),
            operation,
            deadline,
            patience: PATIENCE,
            traced: None,
            shown,
            flaw: None,
            throttled: None,
            is_early: !view.state.is_founded(),
            attempt: Attempt::default(),
            revision_at_arrival: Some(view.state.revision().0),
            vault: None,
            edit: None,
            warnings: Warnings::default(),
        }
    }

    /// The caller's token, looked up.
    fn shown<T>(&self, call: &Call<T>) -> Shown {
        // Callers in this process have no connection, on which it would have been done.
        call.shown.unwrap_or_else(|| self.recognize(&call.headers, call.address))
    }

    /// Looks up the token in the headers of a call.
    pub fn recognize(&self, headers: &HeaderMap, address: Option<IpAddr>) -> Shown {
        let credential = bearer_token(headers).map(|text| self.sealing.token_hash(text));
        let is_known = credential.is_some() && self.knows(credential.as_ref(), address);
        Shown { credential, is_known, is_awaited: false }
    }

    /// Whether a token is valid from there, as far as this node knows.
    pub fn knows(&self, credential: Option<&TokenHash>, address: Option<IpAddr>) -> bool {
        let view = self.view();
        view.state.authenticate(credential, address, view.state.stamp()).is_ok()
    }

    /// Why the leader would refuse a command, as far as this node knows. Nothing is recorded.
    pub fn foresee(&self, caller: &Caller, command: &Command) -> Option<Rejection> {
        let view = self.view();
        let now = self.authn.clock.times(&view.state);
        node_domain::decide(&view.state, &caller.ask.at(now), caller.sending(command.clone())).err()
    }

    /// Whether the holder of a token may see the cluster, as far as this node knows: for what is looked at just when nobody can record it.
    ///
    /// # Errors
    /// The refusal.
    pub fn may_see_cluster(&self, credential: Option<&TokenHash>, address: Option<IpAddr>) -> Result<(), Rejection> {
        let view = self.view();
        let now = self.authn.clock.log_time(&view.state);
        let token = view.state.authenticate(credential, address, now)?;
        let permit = view.state.authorize(
            &Asking { token, address, now, clock: self.authn.clock.now(), vault: None },
            Capability::Cluster,
            None,
            format!("node-{}", self.node_id),
        );
        permit.map(drop)
    }

    /// Refuses a command that an older leader could not decode, although it knows the operation.
    pub(crate) fn check_feature(&self, level: u32, what: &str) -> Result<(), Rejection> {
        self.view().state.check_feature(level, what)
    }

    /// Brings a command, or the refusal of what could not become one, to its committed outcome.
    ///
    /// # Errors
    /// The refusal, or that there is no outcome.
    pub fn submit(
        &self,
        caller: &Caller,
        asked: &(dyn Asked + Sync),
        command: Result<Command, Rejection>,
    ) -> impl Future<Output = Result<Done, Refused>> + Send {
        async move { self.decided(caller, asked, command).await?.map_err(|rejection| self.refusal(caller, rejection)) }
    }

    /// As `submit`, for who goes on from a refusal: the outer error is that there is no outcome.
    pub async fn decided(
        &self,
        caller: &Caller,
        asked: &(dyn Asked + Sync),
        command: Result<Command, Rejection>,
    ) -> Result<Result<Done, Rejection>, Refused> {
        // Without a state, this node would refuse what its cluster supports.
        if caller.is_early && command.is_err() {
            return Err(Refused::unavailable(NOT_JOINED));
        }
        if caller.operation.level() > 0 {
            let started = tokio::time::timeout(JOIN_WAIT, self.conduit.published().started()).await;
            started.map_err(|_| Refused::unavailable(NOT_JOINED))?;
        }
        // Older members could not read the record, and the leader may be one.
        let view = self.view();
        let command = command.and_then(|command| view.state.check_level(caller.operation).map(|()| command));
        let operation = caller.operation.as_known_at(view.state.members().level());
        // It would keep everything alive that changes while this call waits.
        drop(view);
        let malformed = |rejection| {
            let subject = asked.quotable_subject(caller.operation);
            malformed(operation, (asked.environment(), &subject), rejection)
        };
        let command = match (&caller.flaw, command) {
            (None, Ok(command)) => match caller.edit.as_ref().filter(|_| caller.throttled.is_none()) {
                Some(edit) => return self.decide_edit(edit, caller, asked, command).await,
                None => command,
            },
            // A login has no token, so as a malformed request it would be refused for that instead.
            (Some(flaw), Ok(Command::Login(_))) => {
                Command::Login(Box::new(LoginCommand::Flawed { operation, subject: String::new(), rejection: flaw.clone() }))
            }
            (Some(flaw), _) => malformed(flaw.clone()),
            (None, Err(rejection)) => malformed(rejection),
        };
        let command = match &caller.throttled {
            None => command,
            Some(throttled) if throttled.is_recorded => malformed(throttled.rejection.clone()),
            Some(throttled) => return Ok(Err(throttled.rejection.clone())),
        };
        self.outcome_of(caller, operation, command).await
    }

    /// Submits the command that `decided` has chosen, and measures and traces it.
    async fn outcome_of(
        &self,
        caller: &Caller,
        operation: Operation,
        command: Command,
    ) -> Result<Result<Done, Rejection>, Refused> {
        let (began, command) = (Instant::now(), caller.with_attempt(&self.view().state, command));
        let submitted = match self.submit_for(caller, command).await {
            Ok(submitted) => submitted,
            Err(rejection) => return Ok(Err(rejection)),
        };
        if let Some(traced) = caller.traced {
            let outcome = match &submitted {
                Ok((decided, _)) if decided.answer.is_ok() => Outcome::Done,
                Ok(_) => Outcome::Refused,
                Err(_) => Outcome::Lost,
            };
            self.traces.end(traced, caller.ask.request, (operation.word(), outcome), (began, self.authn.clock.now()));
        }
        let (decided, view) = submitted
            .inspect_err(|_| metrics::counter!("holdfast_operations_lost_total", "operation" => operation.word()).increment(1))?;
        record_metrics(operation, began, decided.answer.as_ref().err());
        if caller.is_early && matches!(decided.answer, Err(Rejection::NotAuthenticated)) {
            return Err(Refused::unavailable(NOT_JOINED));
        }
        if decided.follows_lost_copy && decided.answer.as_ref().is_err_and(|why| caller.has_unknown_outcome(&view.state, why)) {
            return Err(Lost::Unknown("the leader did not answer the first attempt, and refused the second".into()).into());
        }
        if decided.answer.is_ok() && caller.operation.creates_key() {
            self.backup.save_through(view.state.stamp()).await;
        }
        let answer = decided.answer.map_err(|rejection| node_core::status::name_missing_environment(rejection, &view.state));
        Ok(answer.map(|answer| Done { index: decided.index, answer, view }))
    }

    /// Brings a command to its outcome, unless its caller has no valid token and too many of those were refused.
    pub(crate) fn submit_for(
        &self,
        caller: &Caller,
        command: Command,
    ) -> impl Future<Output = Result<Result<(Decided, Arc<View>), Lost>, Rejection>> + Send {
        async move {
            if caller.shown.is_known || self.knows(caller.ask.credential.as_ref(), caller.ask.address) {
                let command = caller.sending(command);
                return Ok(self.conduit.submit_for_caller(caller.ask.clone(), command, (caller.deadline, caller.patience)).await);
            }
            // Boxed, so that the future of every other call is smaller.
            Box::pin(self.submit_unknown(caller, command)).await
        }
    }

    /// The environment with this name. One that this node does not know may be new: it catches up once before it says no.
    pub async fn environment(&self, caller: &Caller, name: &str) -> Result<(EnvironmentName, Arc<EnvironmentAbout>), Rejection> {
        caller.admitted()?;
        let name = EnvironmentName::parse(name)?;
        if let Ok(environment) = self.view().state.environment(&name) {
            return Ok((name, environment.about.clone()));
        }
        let view = self.catch_up(caller).await;
        let about = view.state.environment(&name)?.about.clone();
        Ok((name, about))
    }

    /// A view that is not older than this call. It costs a record, though no use of a counted token, so it is asked for in doubt only.
    pub fn catch_up(&self, caller: &Caller) -> impl Future<Output = Arc<View>> + Send {
        async move {
            let mut caller = caller.clone().doing(Operation::CatchUp);
            (caller.ask.request, caller.attempt) = (uuid::Uuid::new_v4().into_bytes(), Attempt::default());
            match self.submit_for(&caller, Command::CatchUp).await {
                Ok(Ok((_, view))) => view,
                _ => self.view(),
            }
        }
    }

    /// Waits for the system key, which comes with the founding of the cluster: a node may take calls before it has applied that.
    ///
    /// # Errors
    /// `Unavailable` if the node still does not know its cluster.
    pub(crate) async fn await_system_key(&self, caller: &Caller) -> Result<(), Refused> {
        if self.view().state.is_founded() || self.catch_up(caller).await.state.is_founded() {
            return Ok(());
        }
        Err(Refused::unavailable(NOT_JOINED))
    }

    /// Whether the caller may have work done before the leader has decided: it may not ask too much, and its token must be one that
    /// this node knows, or the leader.
    pub async fn check_known(&self, caller: &Caller) -> Result<(), Rejection> {
        self.settled(caller, |view| caller.token(view).map(drop)).await
    }

    /// As `check_known`, for work that only holders of a capability may have done, or be told about. No environment is the system.
    pub async fn check_may(
        &self,
        caller: &Caller,
        capability: Capability,
        (environment, subject): (Option<&EnvironmentName>, &str),
    ) -> Result<(), Rejection> {
        let may = |view: &View| {
            let asking = caller.asking(view, caller.token(view)?);
            view.state.authorize(&asking, capability, environment, subject).map(drop)
        };
        self.settled(caller, may).await
    }

    /// As `check_may`, for something in an environment.
    pub async fn check_may_in(
        &self,
        caller: &Caller,
        capability: Capability,
        environment: &EnvironmentName,
        subject: &str,
    ) -> Result<(), Rejection> {
        let may = |view: &View| {
            let asking = caller.asking(view, caller.token(view)?);
            view.state.authorize(&asking, capability, Some(environment), subject).map(drop)
        };
        self.settled(caller, may).await
    }

    /// As `check_may`, for whoever governs a connection.
    pub(crate) async fn check_governs(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        connection: &ConnectionName,
    ) -> Result<(), Rejection> {
        let may = |view: &View| {
            let asking = caller.asking(view, caller.token(view)?);
            view.state.authorize_connection(&asking, environment, connection.as_str())
        };
        self.settled(caller, may).await
    }

    /// What `check` says of this node's view. One that refuses may be old: it counts after this node has caught up.
    pub(crate) async fn settled(&self, caller: &Caller, check: impl Fn(&View) -> Result<(), Rejection>) -> Result<(), Rejection> {
        caller.admitted()?;
        if check(&self.view()).is_ok() { Ok(()) } else { check(&*self.catch_up(caller).await) }
    }
}

fn malformed(operation: Operation, (environment, subject): (&str, &str), rejection: Rejection) -> Command {
    // `KEY=c2VjcmV0/` is a valid folder, but may just have been refused as a path.
    let is_refused = !subject.is_empty() && SecretPath::parse(subject).is_err_and(|bad| Rejection::from(bad) == rejection);
    Command::Malformed {
        operation,
        environment: environment_or_placeholder(environment).to_owned(),
        subject: if is_refused { PLACEHOLDER } else { subject }.to_owned(),
        // Cut here already, because it travels to the leader.
        rejection: rejection.quotable(),
    }
}

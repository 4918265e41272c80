//! Turns a request into events or a rejection. All authorization decisions are made here.

pub mod after_restore;
pub(crate) mod areas;
mod auth_mounts;
mod bootstrap;
mod characters;
mod checks;
mod comparisons;
pub(crate) mod concurrent_edits;
mod conditional;
mod departure;
mod describe;
pub(crate) mod disclosure;
mod eligibility;
mod environment_creation;
mod environment_deletion;
mod feature_level;
pub(crate) mod guard;
pub(crate) mod identity;
mod keys;
mod login_settings;
mod members;
mod new_names;
mod observe;
mod origins;
mod policies;
mod policy_check;
mod quota;
mod recovery;
mod repair;
mod retention;
mod retries;
mod rotation;
mod scoped_tokens;
mod secrets;
mod tokens;
mod transact;
mod transfer;
pub mod two_person;
mod unconfirmed_policies;
pub(crate) mod vault_actions;
mod vault_settings;

pub use areas::ProxyCall;
pub use areas::changes::AutoApply;
pub use bootstrap::SYSTEM_PRINCIPAL;
pub use disclosure::{Clearance, Purpose, Readable};
pub use eligibility::{Approvers, Headcount};
pub use guard::Approvals;
pub use guard::alerts::alert;
pub use rotation::copies::{ValueAt, ValueCopy};
pub use rotation::custody::{Custody, Origin, Pin, Trigger};

use describe::describe_briefly;

use crate::command::{Attempt, Command, SystemCommand};
use crate::event::Event;
use crate::guard::GuardReply;
use crate::identity::{IdentityCommand, IdentityReply, LoginCommand};
use crate::ids::{ClockTime, EnvironmentName, PrincipalName, RequestId, Revision, SecretPath, Stamp, Times, TokenHash};
use crate::keys::KeysReply;
use crate::limits;
use crate::operation::Operation;
use crate::policy::acl::AclRequest;
use crate::policy::{AccessContext, Capability};
use crate::rejection::{Reason, Rejection};
use crate::state::acl::Delegation;
use crate::state::{Permit, State};
use crate::token::{Login, Token};
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

/// The inputs of a decision other than the state and the command. The leader supplies the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    /// The leader's stamp for the first record.
    pub stamp: Stamp,
    /// The members' clock, for dates that other systems write or read.
    pub clock: ClockTime,
    /// The clock without recent forward jumps, for deletions by age.
    pub retention: ClockTime,
    /// The keyed hash of the presented token.
    pub credential: Option<TokenHash>,
    /// The client's address, if known.
    pub address: Option<IpAddr>,
    /// The caller's request id.
    pub request: RequestId,
    /// Keyed hash of the request's content.
    pub fingerprint: u64,
    /// The request to the Vault API that the command is part of. It travels in [`Command::Vault`].
    #[serde(skip)]
    pub vault: Option<Arc<AclRequest>>,
    /// How the command relates to the client's request. It travels in [`Command::Attempt`].
    #[serde(skip)]
    pub attempt: Attempt,
    /// For [`State::simulate`] and the trial of a proposal: promotions and changes of protected folders count as approved. No command
    /// can set it.
    #[serde(skip)]
    pub assumes_approval: bool,
    /// While an approved write is applied: who requested it. No command can set it.
    #[serde(skip)]
    pub requester: Option<PrincipalName>,
    /// For the steps of a change request: `promote` is enough to put a value. No command can set it.
    #[serde(skip)]
    pub accepts_promote: bool,
}

impl Context {
    /// Creates a context that has only a time, with the clock equal to log time.
    #[must_use]
    pub fn at(stamp: Stamp) -> Context {
        let Times { clock, retention, .. } = Times::at(stamp);
        Context {
            stamp,
            clock,
            retention,
            credential: None,
            address: None,
            request: [0; 16],
            fingerprint: 0,
            vault: None,
            attempt: Attempt::default(),
            assumes_approval: false,
            requester: None,
            accepts_promote: false,
        }
    }

    pub(crate) fn times(&self) -> Times {
        Times { log: self.stamp, clock: self.clock, retention: self.retention }
    }

    /// Unwraps `Command::Vault` and `Command::Attempt`, and moves their data into the context.
    pub(crate) fn unwrap_command(self, command: Command) -> (Context, Command) {
        let (context, command) = match command {
            Command::Vault { request, command } => (Context { vault: Some(request), ..self }, *command),
            command => (self, command),
        };
        match command {
            Command::Attempt { attempt, command } => (Context { attempt, ..context }, *command),
            command => (context, command),
        }
    }
}

/// The result that the caller gets once the records have committed. The receiving node reads listings from its own view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandReply {
    /// Success, without data.
    Done,
    /// A version was added.
    Written {
        /// Its number.
        version: u64,
        /// When it expires.
        expires: Option<Stamp>,
    },
    /// The changed versions, or the resulting version of each item of a transaction.
    Versions(Vec<u64>),
    /// For each requested item, in order, the version that may be decrypted or a rejection.
    Readable(Vec<Result<Readable, Rejection>>),
    /// The reply to a key management request.
    Keys(Box<KeysReply>),
    /// The reply to an identity request.
    Identity(Box<IdentityReply>),
    /// The reply to a request about alerts, promotions or value rules.
    Guard(Box<GuardReply>),
    /// A call through a proxy was recorded, and may be sent once.
    Proxy(Box<ProxyCall>),
}

impl CommandReply {
    /// The reply of a leader of the previous release to a SCIM deactivation that matches several people. It has changed nothing.
    pub const AMBIGUOUS: CommandReply = CommandReply::Versions(Vec::new());

    /// The first version that it allows a node to decrypt.
    #[must_use]
    pub fn into_readable(self) -> Option<Readable> {
        match self {
            CommandReply::Readable(readables) => readables.into_iter().flatten().next(),
            _ => None,
        }
    }
}

/// Decides one request on `state`, which it does not change.
///
/// # Errors
/// The rejection, which must be journaled (see [`refusal`]) before the client sees it.
pub fn decide(state: &State, context: &Context, command: Command) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let (context, command) = context.clone().unwrap_command(command);
    let token = authenticate(state, &context, &command);
    decide_as(state, &context, token.ok(), command)
}

/// Like [`decide()`], after authentication: `token` is the caller's valid token, if any.
pub(crate) fn decide_as(
    state: &State,
    context: &Context,
    token: Option<&Arc<Token>>,
    command: Command,
) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let command = match command {
        Command::FoundAtLevel { founding: spec, level } => return bootstrap::initialize(state, context, *spec, level),
        Command::Login(login) => return log_in(state, context, &login),
        Command::System(system_command) => {
            return Ok(areas::with_revocation_alerts(state, decide_system_command(state, context, &system_command)?));
        }
        command => command,
    };
    let token = token.ok_or(Rejection::NotAuthenticated)?;
    let ctx = RequestContext { state, context, token };
    checks::check_command(&ctx, &command)?;
    if let Some(receipt) = state.receipts.find(&context.request) {
        return ctx.replay_receipt(receipt, &command);
    }
    match context.final_answer(state) {
        Some(first) => ctx.replay_final(first, command),
        None => decide_new(&ctx, command),
    }
}

/// Decides a command as if its request id were new, and checks its effects.
fn decide_new(ctx: &RequestContext<'_>, command: Command) -> DecideResult {
    areas::break_glass::check_report_capacity(ctx, &command)?;
    let (mut events, reply) = dispatch(ctx, command)?;
    checks::check_effects(ctx, &events)?;
    areas::changes::check_effects(ctx, &mut events)?;
    disclosure::review(ctx, &mut events)?;
    two_person::record_effects(ctx, &mut events)?;
    Ok(areas::with_revocation_alerts(ctx.state, (events, reply)))
}

/// Passes a command to its handler.
fn dispatch(ctx: &RequestContext<'_>, command: Command) -> DecideResult {
    match command {
        Command::Put { environment, path, sealed, expect, about: metadata, patch } => {
            ctx.put(environment, path, sealed, expect, metadata, patch)
        }
        Command::Read { environment, path, version } => ctx.read(environment, path, version),
        Command::ReadMany { environment, items } => ctx.read_many(environment, items),
        Command::SetMetadata { environment, path, about: metadata, held: value_check } => {
            ctx.set_metadata(environment, path, metadata, value_check.as_deref())
        }
        Command::History { environment, path } => ctx.history(environment, path),
        Command::Rollback { environment, path, to, sealed, expect } => ctx.rollback(environment, path, to, sealed, expect),
        Command::Delete { environment, path, versions } => ctx.delete(environment, path, &versions),
        Command::Undelete { environment, path, versions } => ctx.undelete(environment, path, &versions),
        Command::Destroy { environment, path, versions } => ctx.destroy(environment, path, &versions),
        Command::Copy { environment, from, to, sealed, expect } => ctx.copy(environment, from, to, sealed, expect),
        Command::Move { environment, from, to, held: value_check } => ctx.rename(environment, from, to, value_check.as_deref()),
        Command::Transact { environment, items } => ctx.transact(environment, items),
        Command::TransactMany { parts } => ctx.transact_many(parts),
        Command::Transfer { commands } => ctx.transfer(commands),
        Command::Conditional { expect, command } => ctx.conditional(expect, *command),
        Command::List { environment, prefix } => ctx.list(environment, prefix, Operation::SecretList),
        Command::Search { environment, prefix } => ctx.list(environment, prefix, Operation::SecretSearch),
        Command::Watch { environment, prefix, .. } => ctx.list(environment, prefix, Operation::SecretWatch),
        Command::WatchPaths { environment, paths, prefix } => ctx.watch_paths(environment, &paths, prefix),
        Command::ListEnvironments => ctx.list_environments(),
        Command::CatchUp => ctx.catch_up(),
        Command::CreateEnvironment { name, id, description, wrapped_key } => {
            ctx.create_environment(name, id, description, 1, wrapped_key)
        }
        Command::CreateToken(spec) => ctx.create_token(*spec, None, Login::Token),
        Command::LookupSelf => ctx.lookup_self(),
        Command::ListTokens => ctx.observe_system(Capability::Tokens, Operation::TokenList, String::new()),
        Command::RevokeToken { accessor } => ctx.revoke_token(accessor),
        Command::PutPolicy { name, rules } => ctx.put_policy(name, rules),
        Command::ReadPolicy { name } => ctx.read_policy(&name),
        Command::ListPolicies => ctx.list_system(Capability::Policies, Operation::PolicyList),
        Command::DeletePolicy { name } => ctx.delete_policy(name),
        Command::AwaitPolicy { name } => ctx.ensure_policy(name),
        Command::Audit { operation, subject } => ctx.query_journal(operation, subject),
        Command::AskReaders { environment, path } => ctx.query_readers(environment, path),
        Command::Cluster { operation, node } => ctx.decide_cluster(operation, node),
        Command::Malformed { environment, subject, rejection, .. } => {
            Err(ctx.classify_api_denial(&environment, &subject, rejection))
        }
        Command::PutRole { name, description, policies } => ctx.put_role(name, description, policies),
        Command::ReadRole { name } => ctx.read_role(&name),
        Command::ListRoles => ctx.list_system(Capability::Policies, Operation::RoleList),
        Command::DeleteRole { name } => ctx.delete_role(name),
        Command::TestPolicy(request) => ctx.test_policy(&request),
        Command::SimulatePolicy { name, rules } => ctx.simulate_policy(&name, &rules),
        Command::Keys(command) => ctx.decide_keys(*command),
        Command::Identity(command) => ctx.decide_identity(*command),
        Command::Guard(command) => ctx.decide_guard(*command),
        Command::Recovery(command) => ctx.decide_recovery(*command),
        Command::Area(command) => areas::decide(ctx, &command),
        Command::Rotation(command) => ctx.decide_rotation(*command),
        Command::Vault { .. } | Command::Attempt { .. } => Err(Rejection::invalid("a command belongs to one request at most")),
        Command::Reserved => Err(Rejection::invalid("this command does not exist")),
        Command::FoundAtLevel { .. } | Command::Login(_) | Command::System(_) => {
            Err(Rejection::invalid("this request must be sent without a token"))
        }
    }
}

fn log_in(state: &State, context: &Context, login: &LoginCommand) -> Result<(Vec<Event>, CommandReply), Rejection> {
    match login {
        LoginCommand::SshPassword { environment, folder, hash } => areas::redeem_otp(state, context, environment, folder, hash),
        LoginCommand::Pipeline(request) => areas::pipelines::begin(state, context, request),
        login => identity::login::log_in(state, context, login),
    }
}

/// Decides a command that the cluster itself has issued.
fn decide_system_command(state: &State, context: &Context, system_command: &SystemCommand) -> DecideResult {
    match system_command {
        SystemCommand::Keys(system_command) => keys::system_command(state, context, system_command),
        SystemCommand::Identity(system_command) => identity::system_command(state, context, system_command),
        SystemCommand::Guard(system_command) => guard::system_command(state, context, system_command),
        SystemCommand::Recovery(system_command) => recovery::system_command(state, context, system_command),
        SystemCommand::Repair(system_command) => repair::system_command(state, system_command),
        SystemCommand::Members(system_command) => members::system_command(state, context, system_command),
        SystemCommand::Area(system_command) => areas::system_command(state, context, system_command),
        SystemCommand::Rotation(system_command) => {
            let (events, reply) = rotation::system_command(state, context, system_command)?;
            login_settings::check_rotation(state, &events)?;
            Ok((events, reply))
        }
    }
}

/// Returns the caller's token. A token that has just spent its last use is still accepted for wrapping the response to that use.
///
/// # Errors
/// If no valid token was presented.
pub(crate) fn authenticate<'a>(state: &'a State, context: &Context, command: &Command) -> Result<&'a Arc<Token>, Rejection> {
    let credential = context.credential.as_ref();
    let address = context.address;
    let now = context.stamp;
    match state.authenticate(credential, address, now) {
        Err(rejection) if wraps_response(command) => state.just_spent_token(credential, address, now).ok_or(rejection),
        authenticated => authenticated,
    }
}

/// Whether the command wraps the response to a request that has already consumed a token use.
fn wraps_response(command: &Command) -> bool {
    matches!(command, Command::Identity(command) if matches!(**command, IdentityCommand::Wrap(_)))
}

/// Whether the command consumes one of the token's uses. Commands that a node submits for its own purposes do not.
pub(crate) fn is_token_use(command: &Command, rejection: Option<&Rejection>) -> bool {
    let is_retried = matches!(rejection, Some(Rejection::RulesMoved { .. }));
    // Watching named paths is free: a client cache reopens its watch after each new read, which would otherwise cost two token
    // uses per read.
    let is_free = areas::acl::is_authorization_check(command) || matches!(command, Command::WatchPaths { prefix: None, .. });
    let is_granted = rejection.is_none() && is_free;
    !is_retried && !is_granted && !wraps_response(command) && !matches!(command, Command::CatchUp)
}

/// The event that journals a refusal of `command`.
#[must_use]
pub fn refusal(command: &Command, rejection: &Rejection) -> Event {
    let (operation, environment, subject) = describe_briefly(command);
    let denied_at = match rejection.reason() {
        Some(Reason::NoAccess { environment, subject, .. }) => Some((environment, subject)),
        _ => rejection.denied_access().map(|access| (access.environment, access.subject)),
    };
    // A request about several environments or paths is recorded where it was denied.
    let has_several =
        operation == Operation::PromotionPlan || matches!(command, Command::TransactMany { .. } | Command::WatchPaths { .. });
    let (environment, subject) = match denied_at.filter(|_| has_several) {
        Some((environment, subject)) => {
            (limits::truncate(environment, limits::NAME_BYTES_MAX), limits::truncate(subject, limits::PATH_BYTES_MAX))
        }
        None => (environment, subject),
    };
    Event::Refused { operation, environment, subject, rejection: rejection.clone() }
}

/// An authenticated request that is being decided: the state, the request's inputs and the caller's token.
pub(crate) struct RequestContext<'a> {
    pub(crate) state: &'a State,
    pub(crate) context: &'a Context,
    pub(crate) token: &'a Arc<Token>,
}

pub(crate) type DecideResult = Result<(Vec<Event>, CommandReply), Rejection>;

impl RequestContext<'_> {
    /// The caller's token, address and time, for policy evaluation.
    pub(crate) fn access(&self) -> AccessContext<'_> {
        let Context { address, stamp: now, clock, .. } = *self.context;
        AccessContext { token: self.token, address, now, clock, vault: self.context.vault.as_deref() }
    }

    /// The caller's request to the Vault API, if their Vault policies allow it.
    pub(crate) fn delegation(&self) -> Option<Delegation<'_>> {
        self.state.delegation(&self.access())
    }

    /// The record number that the event at `index` in this decision will get.
    pub(crate) fn seq(&self, index: usize) -> Revision {
        Revision(self.state.revision.0 + 1 + index as u64)
    }

    pub(crate) fn permit(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        path: SecretPath,
    ) -> Result<Permit<SecretPath>, Rejection> {
        // Paths are reference-counted, so the clone is cheap.
        let permit = self.state.authorize(&self.access(), capability, Some(environment), path.clone());
        let permit = permit.map_err(|rejection| self.classify_denial(environment, path.as_str(), rejection))?;
        // Checked after authorization, so that unauthorized callers do not learn that it is sealed. It applies to root too.
        self.gate().check_unsealed(environment, path.as_str())?;
        self.check_vault_setting(capability, environment, path.as_str())?;
        Ok(permit)
    }

    pub(crate) fn permit_system(&self, capability: Capability, subject: &str) -> Result<Permit<String>, Rejection> {
        self.state.authorize(&self.access(), capability, None, subject.to_owned())
    }

    /// Turns a denial into a violation if the caller has permissions only in other environments.
    pub(crate) fn classify_denial(&self, environment: &EnvironmentName, subject: &str, rejection: Rejection) -> Rejection {
        guard::isolation::classify_denial(self.state, &self.access(), environment, subject, rejection)
    }

    /// Like `classify_denial`, for a rejection from the API layer. A denial names its own environment and subject, which may
    /// differ from the request's.
    fn classify_api_denial(&self, environment: &str, subject: &str, rejection: Rejection) -> Rejection {
        let (name, path) = match rejection.denied_access() {
            Some(access) => (access.environment, access.subject),
            None => (environment.to_owned(), subject.to_owned()),
        };
        match EnvironmentName::parse(&name) {
            Ok(name) => self.classify_denial(&name, &path, rejection),
            Err(_) => rejection,
        }
    }
}

/// Rejects a decision that is too large for a batch, because it would fail all other decisions in that batch.
pub(crate) fn check_size(events: Vec<Event>, reply: CommandReply) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let bytes = codec::encoded_bytes(&events);
    if bytes <= limits::DECISION_BYTES_MAX {
        return Ok((events, reply));
    }
    let max = limits::DECISION_BYTES_MAX;
    Err(Rejection::Limit(format!(
        "the request needs {bytes} bytes in the log, but the limit is {max}: split it into smaller requests"
    )))
}

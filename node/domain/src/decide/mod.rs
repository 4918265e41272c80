//! What a request leads to: the one place where anything is allowed or refused.

mod access;
pub mod after_restore;
pub(crate) mod areas;
mod auth_mounts;
mod bootstrap;
pub(crate) mod concurrent_edits;
mod conditional;
mod describe;
pub(crate) mod disclosure;
mod eligibility;
mod environment_deletion;
pub(crate) mod guard;
pub(crate) mod identity;
mod keys;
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
mod secrets;
mod transact;
mod transfer;
mod two_person;
pub(crate) mod vault_actions;
mod vault_settings;

pub use areas::posture::start_at_level;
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
use crate::ids::{ClockTime, EnvironmentName, RequestId, Revision, SecretPath, Stamp, Times, TokenHash};
use crate::keys::KeysReply;
use crate::limits;
use crate::operation::Operation;
use crate::policy::acl::AclRequest;
use crate::policy::{AccessContext, Capability};
use crate::rejection::Rejection;
use crate::state::acl::Delegation;
use crate::state::{Permit, State};
use crate::token::Token;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

/// What is known of a request besides the command. Time is an input, stamped by the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    /// The leader's stamp for the first record.
    pub stamp: Stamp,
    /// The members' clock, for dates that other systems write or read.
    pub clock: ClockTime,
    /// The clock without recent forward jumps, for deletions by age.
    pub retention: ClockTime,
    /// Keyed hash of the token shown.
    pub credential: Option<TokenHash>,
    /// Where the request came from, where that is known.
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
    /// For [`State::simulate`] only: promotions and changes of protected folders count as approved. No command can set it.
    #[serde(skip)]
    pub assumes_approval: bool,
}

impl Context {
    /// A request of which only the time is known, while the clock agrees with the log.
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
        }
    }

    pub(crate) fn times(&self) -> Times {
        Times { log: self.stamp, clock: self.clock, retention: self.retention }
    }

    /// Moves what a command says about its request into the context.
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

/// What the caller is told when the records have committed. Listings are read from the view by the node that took the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandReply {
    /// Done; nothing more to say.
    Done,
    /// A version was added.
    Written {
        /// Its number.
        version: u64,
        /// When it stops being valid.
        expires: Option<Stamp>,
    },
    /// The versions that were changed, or that each item of a transaction is at.
    Versions(Vec<u64>),
    /// What may be opened, item by item, in the order asked.
    Readable(Vec<Result<Readable, Rejection>>),
    /// What only requests about keys are answered with.
    Keys(Box<KeysReply>),
    /// What only requests about identities are answered with.
    Identity(Box<IdentityReply>),
    /// What only requests about alerts, promotions and rules for values are answered with.
    Guard(Box<GuardReply>),
}

impl CommandReply {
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
/// The refusal. The caller journals it (see [`refusal`]) before anybody is told.
pub fn decide(state: &State, context: &Context, command: Command) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let (context, command) = context.clone().unwrap_command(command);
    let token = authenticate(state, &context, &command);
    decide_as(state, &context, token.ok(), command)
}

/// As [`decide()`], for a caller who is known already: `token` is the one that counts, where one does.
pub(crate) fn decide_as(
    state: &State,
    context: &Context,
    token: Option<&Arc<Token>>,
    command: Command,
) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let command = match command {
        Command::Found(spec) => return bootstrap::initialize(state, context, *spec, 0),
        Command::FoundAtLevel { founding: spec, level } => return bootstrap::initialize(state, context, *spec, level),
        Command::Login(login) => return log_in(state, context, &login),
        Command::System(system_command) => return decide_system_command(state, context, &system_command),
        command => command,
    };
    let token = token.ok_or(Rejection::NotAuthenticated)?;
    let ctx = RequestContext { state, context, token };
    areas::protection::check_not_suspended(&ctx, &command)?;
    areas::acl::check_command(&ctx, &command)?;
    if let Some(receipt) = state.receipts.find(&context.request) {
        return ctx.replay_receipt(receipt, &command);
    }
    match ctx.final_answer() {
        Some(first) => ctx.replay_final(first, command),
        None => decide_new(&ctx, command),
    }
}

/// Decides a command as if its request id were new, and checks its effects.
fn decide_new(ctx: &RequestContext<'_>, command: Command) -> DecideResult {
    areas::break_glass::check_report_capacity(ctx, &command)?;
    let (mut events, reply) = dispatch(ctx, command)?;
    areas::acl::check_effects(ctx, &events)?;
    areas::break_glass::check_effects(ctx, &events)?;
    areas::pipelines::check_effects(ctx, &events)?;
    areas::stores::check_effects(ctx, &events)?;
    areas::changes::check_effects(ctx, &mut events)?;
    new_names::check(ctx.state, &events)?;
    disclosure::review(ctx, &mut events)?;
    Ok((events, reply))
}

/// Decides a command whose request id is new.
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
            ctx.create_environment(name, id, description, (1, wrapped_key))
        }
        Command::CreateToken(spec) => ctx.create_token(*spec, None),
        Command::LookupSelf => ctx.lookup_self(),
        Command::ListTokens => ctx.observe_system(Capability::Tokens, Operation::TokenList, String::new()),
        Command::RevokeToken { accessor } => ctx.revoke_token(accessor),
        Command::PutPolicy { name, rules } => ctx.put_policy(name, rules),
        Command::ReadPolicy { name } => ctx.read_policy(&name),
        Command::ListPolicies => ctx.observe_system(Capability::Policies, Operation::PolicyList, String::new()),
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
        Command::ListRoles => ctx.observe_system(Capability::Policies, Operation::RoleList, String::new()),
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
        Command::Found(_) | Command::FoundAtLevel { .. } | Command::Login(_) | Command::System(_) => {
            Err(Rejection::invalid("this request must be sent without a token"))
        }
    }
}

fn log_in(state: &State, context: &Context, login: &LoginCommand) -> Result<(Vec<Event>, CommandReply), Rejection> {
    match login {
        LoginCommand::SshPassword { environment, folder, hash } => areas::redeem_otp(state, context, (environment, folder), hash),
        LoginCommand::Pipeline(request) => areas::pipelines::begin(state, context, request),
        login => identity::login::log_in(state, context, login),
    }
}

/// What nodes and managers ask by themselves.
fn decide_system_command(state: &State, context: &Context, system_command: &SystemCommand) -> DecideResult {
    match system_command {
        SystemCommand::Keys(system_command) => keys::system_command(state, context, system_command),
        SystemCommand::Identity(system_command) => identity::system_command(state, context, system_command),
        SystemCommand::Guard(system_command) => guard::system_command(state, context, system_command),
        SystemCommand::Recovery(system_command) => recovery::system_command(state, context, system_command),
        SystemCommand::Repair(system_command) => repair::system_command(state, system_command),
        SystemCommand::Members(system_command) => members::system_command(state, context, system_command),
        SystemCommand::Area(system_command) => areas::upkeep(state, context, system_command),
        SystemCommand::Rotation(system_command) => rotation::system_command(state, context, system_command),
    }
}

/// Whose token was shown. What goes with an answer needs no more than that the answer was earned.
///
/// # Errors
/// When none was that counts.
pub(crate) fn authenticate<'a>(state: &'a State, context: &Context, command: &Command) -> Result<&'a Arc<Token>, Rejection> {
    let (credential, address, now) = (context.credential.as_ref(), context.address, context.stamp);
    match state.authenticate(credential, address, now) {
        Err(rejection) if wraps_response(command) => state.just_spent_token(credential, address, now).ok_or(rejection),
        authenticated => authenticated,
    }
}

/// Whether it is the second half of a request that has been counted: wrapping what the caller was given.
fn wraps_response(command: &Command) -> bool {
    matches!(command, Command::Identity(command) if matches!(**command, IdentityCommand::Wrap(_)))
}

/// Whether it counts as a use of the token it is asked with: what a node asks for its own sake does not.
pub(crate) fn is_token_use(command: &Command, rejection: Option<&Rejection>) -> bool {
    let is_retried = matches!(rejection, Some(Rejection::RulesMoved { .. }));
    // A cache reopens its watch after reading another secret, which would halve the reads that a token is good for.
    let is_free = areas::acl::is_authorization_check(command) || matches!(command, Command::WatchPaths { prefix: None, .. });
    let is_granted = rejection.is_none() && is_free;
    !is_retried && !is_granted && !wraps_response(command) && !matches!(command, Command::CatchUp)
}

/// The event that journals a refusal of `command`.
#[must_use]
pub fn refusal(command: &Command, rejection: &Rejection) -> Event {
    let (operation, environment, subject) = describe_briefly(command);
    let (environment, subject) = match rejection {
        // A request about several environments or paths is recorded where it was denied.
        Rejection::Denied { environment, subject, .. } | Rejection::Violation { environment, subject, .. }
            if operation == Operation::PromotionPlan
                || matches!(command, Command::TransactMany { .. } | Command::WatchPaths { .. }) =>
        {
            let cut = |text: &str, max| limits::truncate(text.to_owned(), max);
            (cut(environment, limits::NAME_BYTES_MAX), cut(subject, limits::PATH_BYTES_MAX))
        }
        _ => (environment, subject),
    };
    Event::Refused { operation, environment, subject, rejection: rejection.clone() }
}

/// One request at the desk: who asks, on which state, when.
pub(crate) struct RequestContext<'a> {
    pub(crate) state: &'a State,
    pub(crate) context: &'a Context,
    pub(crate) token: &'a Arc<Token>,
}

pub(crate) type DecideResult = Result<(Vec<Event>, CommandReply), Rejection>;

impl RequestContext<'_> {
    /// Who asks, from where, when.
    pub(crate) fn access(&self) -> AccessContext<'_> {
        let Context { address, stamp: now, clock, .. } = *self.context;
        AccessContext { token: self.token, address, now, clock, vault: self.context.vault.as_deref() }
    }

    /// The caller's request to the Vault API, if their Vault policies allow it.
    pub(crate) fn delegation(&self) -> Option<Delegation<'_>> {
        self.state.delegation(&self.access())
    }

    /// Number of the record that the `at`-th event of this decision will be.
    pub(crate) fn seq(&self, index: usize) -> Revision {
        Revision(self.state.revision.0 + 1 + index as u64)
    }

    pub(crate) fn permit(
        &self,
        capability: Capability,
        environment: &EnvironmentName,
        path: SecretPath,
    ) -> Result<Permit<SecretPath>, Rejection> {
        // A path is a counted reference: keeping it costs nothing.
        let permit = self.state.authorize(&self.access(), capability, Some(environment), path.clone());
        let permit = permit.map_err(|rejection| self.classify_denial(environment, path.as_str(), rejection))?;
        // After the rules, so that whoever may do nothing there is not told that it is sealed; root is no exception.
        self.gate().check_unsealed(environment, path.as_str())?;
        self.check_vault_setting(capability, environment, path.as_str())?;
        Ok(permit)
    }

    pub(crate) fn permit_system(&self, capability: Capability, subject: &str) -> Result<Permit<String>, Rejection> {
        self.state.authorize(&self.access(), capability, None, subject.to_owned())
    }

    /// A denial in an environment that the caller has nothing to do with is told as what it is.
    pub(crate) fn classify_denial(&self, environment: &EnvironmentName, subject: &str, rejection: Rejection) -> Rejection {
        guard::isolation::classify_denial(self.state, &self.access(), environment, subject, rejection)
    }

    /// As `sharpened`, for a denial at the door: it says itself where it was, which need not be what the request is about.
    fn classify_api_denial(&self, environment: &str, subject: &str, rejection: Rejection) -> Rejection {
        let (name, path) = match &rejection {
            Rejection::Denied { environment, subject, .. } => (environment.clone(), subject.clone()),
            _ => (environment.to_owned(), subject.to_owned()),
        };
        match EnvironmentName::parse(&name) {
            Ok(name) => self.classify_denial(&name, &path, rejection),
            Err(_) => rejection,
        }
    }
}

/// What does not fit a batch would take everything down that is decided beside it.
pub(crate) fn check_size((events, reply): (Vec<Event>, CommandReply)) -> Result<(Vec<Event>, CommandReply), Rejection> {
    let bytes = codec::encoded_bytes(&events);
    if bytes <= limits::DECISION_BYTES_MAX {
        return Ok((events, reply));
    }
    let max = limits::DECISION_BYTES_MAX;
    Err(Rejection::Limit(format!(
        "the request needs {bytes} bytes in the log, but the limit is {max}: split it into smaller requests"
    )))
}

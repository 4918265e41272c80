//! Writing Vault policies, and the checks around every command of a token that has them.

use crate::areas::AreaCommand;
use crate::areas::AreaEvent;
use crate::areas::acl::{AclCommand, AclEvent, AclSystemCommand};
use crate::areas::entities::{Change, EntitiesEvent};
use crate::command::{Command, Selection};
use crate::decide::{Context, DecideResult, RequestContext, describe_briefly, wraps_response};
use crate::event::Event;
use crate::identity::{IdentityCommand, IdentityEvent};
use crate::ids::{Accessor, EnvironmentName, PolicyName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::acl::{AclCapability, AclPolicy, AclRequest};
use crate::policy::vault_settings::VAULT_ENV;
use crate::policy::{AccessContext, Capability, Rule};
use crate::record::Digest;
use crate::redaction::vault_path_or_placeholder;
use crate::rejection::{Access, ObjectKind, Rejection, SYSTEM};
use crate::state::State;
use crate::state::acl::AclDecision;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &AclCommand) -> DecideResult {
    match command {
        AclCommand::Put { policy, summary } => put(ctx, policy, summary.clone()),
        AclCommand::Confirm { policy, version } => {
            ctx.permit_system(Capability::Policies, policy.name.as_str())?;
            let stored = ctx.state.policy(&policy.name).ok_or_else(|| Rejection::missing(ObjectKind::Policy, &policy.name))?;
            if stored.version() != *version {
                return Err(Rejection::outdated(format!("policy {}", policy.name), stored.version(), *version));
            }
            put(ctx, policy, stored.for_display().rules.clone())
        }
        AclCommand::Authorize { .. } => ctx.catch_up(),
    }
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &AclSystemCommand) -> DecideResult {
    match *system_command {}
}

fn put(ctx: &RequestContext<'_>, policy: &Arc<AclPolicy>, summary: Vec<Rule>) -> DecideResult {
    let (mut events, reply) = ctx.put_policy(policy.name.clone(), summary)?;
    policy.check()?;
    let stored = &ctx.state.areas.acl;
    if stored.bytes() + policy.bytes() - stored.get(policy.name.as_str()).map_or(0, AclPolicy::bytes) > limits::ACL_BYTES_MAX {
        let max = limits::ACL_BYTES_MAX >> 20;
        return Err(Rejection::Limit(format!("all Vault policies together can have at most {max} MiB: delete or shorten some")));
    }
    events.push(Event::Area(AreaEvent::Acl(AclEvent::Enforced(policy.clone()))));
    Ok((events, reply))
}

/// Whether the command only asks the leader to authorize a Vault API request.
pub(in crate::decide) fn is_authorization_check(command: &Command) -> bool {
    matches!(command, Command::Area(command) if matches!(**command, AreaCommand::Acl(AclCommand::Authorize { .. })))
}

/// Refuses a command if the caller's Vault policies refuse the request that it belongs to.
pub(in crate::decide) fn check_command(ctx: &RequestContext<'_>, command: &Command) -> Result<(), Rejection> {
    let is_exempt = matches!(command, Command::CatchUp | Command::Malformed { .. }) || wraps_response(command);
    if is_exempt || !ctx.state.has_acl(ctx.token) {
        return Ok(());
    }
    let Some(request) = ctx.context.vault.as_deref() else { return check_native(ctx, command) };
    let Some(AclDecision::Refused(why)) = ctx.state.acl(ctx.token, request).map(|acl| acl.evaluate(request)) else {
        return Ok(());
    };
    // Whether a write needs `create` or `update` would tell the caller whether its target exists.
    let operation = match request.operation {
        AclCapability::Create | AclCapability::Update => "write",
        other => other.word(),
    };
    let (_, environment, subject) = describe_briefly(command);
    let path = vault_path_or_placeholder(request.path());
    let access = denied_access(ctx, operation, &environment, &subject);
    let rejection = match why {
        Some(why) => Rejection::denied(access, why),
        None => Rejection::no_rule(access),
    };
    let rejection = rejection.with_detail(&format!(" (Vault API: {operation} {path})"));
    // A request to a mistyped mount is recorded in the environment `vault`, and must not raise the alert for accessing another
    // environment.
    match EnvironmentName::parse(&environment) {
        Ok(environment) if environment.as_str() != VAULT_ENV => Err(ctx.classify_denial(&environment, &subject, rejection)),
        _ => Err(rejection),
    }
}

/// For a native request, checks the operations that Vault distinguishes by path, but Holdfast covers by one capability or by
/// none.
fn check_native(ctx: &RequestContext<'_>, command: &Command) -> Result<(), Rejection> {
    let check_secret =
        |capability: Capability, environment: &EnvironmentName, path: &SecretPath, (operation, part): (AclCapability, &str)| {
            let path = path.as_str();
            if ctx.state.may_use_endpoint(&ctx.access(), capability, environment, path, operation, part) {
                return Ok(());
            }
            let why = format!("no Vault policy of the token allows {} on the secret's path below {part}/", operation.word());
            Err(ctx.classify_denial(environment, path, denial(ctx, capability.word(), environment.as_str(), path, why)))
        };
    let check_token = |path: &str| match ctx.state.denies_own_token(ctx.token, path) {
        true => Err(denial(ctx, "tokens", "", &ctx.token.accessor.to_string(), format!("a Vault policy denies {path}"))),
        false => Ok(()),
    };
    match command {
        Command::Undelete { environment, path, .. } => {
            check_secret(Capability::Delete, environment, path, (AclCapability::Update, "undelete"))
        }
        Command::Delete { environment, path, versions } if *versions != Selection::Newest => {
            check_secret(Capability::Delete, environment, path, (AclCapability::Update, "delete"))
        }
        // Vault's clients do these two by reading a version and writing a new one.
        Command::Rollback { environment, path, .. } => {
            check_secret(Capability::Update, environment, path, (AclCapability::Read, "data"))
        }
        Command::Put { environment, path, patch: true, .. } => {
            check_secret(Capability::Update, environment, path, (AclCapability::Read, "data"))
                .or_else(|_| check_secret(Capability::Update, environment, path, (AclCapability::Patch, "data")))
        }
        // A move removes all versions from the old path, so it needs the permission to delete the secret's metadata.
        Command::Move { environment, from, .. } => {
            check_secret(Capability::Delete, environment, from, (AclCapability::Delete, "metadata"))
        }
        Command::LookupSelf => check_token("auth/token/lookup-self"),
        Command::RevokeToken { accessor } if *accessor == ctx.token.accessor => check_token("auth/token/revoke-self"),
        Command::Identity(command) => match **command {
            IdentityCommand::WrapGiven(_) => check_token("sys/wrapping/wrap"),
            IdentityCommand::RenewToken { accessor, .. } | IdentityCommand::ExtendToken { accessor, .. }
                if accessor.is_none_or(|target| target == ctx.token.accessor) =>
            {
                check_token("auth/token/renew-self")
            }
            _ => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Refuses a decision that relies on Vault policies and would affect a token or an entity with native policies, or one of another namespace.
pub(in crate::decide) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let Some(request) = ctx.context.vault.as_deref() else { return Ok(()) };
    for event in events {
        let (capability, protected) = match event {
            Event::TokenRevoked { accessor, .. }
            | Event::Identity(IdentityEvent::TokenRenewed { accessor, .. } | IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
                (Capability::Tokens, protected_token(ctx, request, accessor))
            }
            Event::Observed { operation: Operation::TokenLookup, subject, .. } if request.namespace.is_some() => {
                (Capability::Tokens, Accessor::parse(subject).ok().and_then(|accessor| protected_token(ctx, request, &accessor)))
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { subject, changes, .. })) => {
                (Capability::Identities, affects_native_login(ctx, request, changes).then(|| subject.clone()))
            }
            _ => continue,
        };
        let Some(subject) = protected.filter(|_| ctx.delegation().is_some()) else { continue };
        if !ctx.state.evaluate(&AccessContext { vault: None, ..ctx.access() }, capability, None, &subject).is_allowed() {
            let why = "it has native policies or belongs to another namespace, so a Vault policy cannot manage it".to_owned();
            return Err(denial(ctx, capability.word(), "", event.audit_target().subject, why));
        }
    }
    Ok(())
}

/// The principal of the token, if the request may not manage it.
fn protected_token(ctx: &RequestContext<'_>, request: &AclRequest, accessor: &Accessor) -> Option<String> {
    let state = ctx.state;
    let token = state.token_by_accessor(accessor).filter(|token| token.is_valid_at(ctx.context.stamp))?;
    let is_own = state.lineage(token).any(|ancestor| ancestor.accessor == ctx.token.accessor);
    let policies = [token.policies.clone(), state.policies_by_entity(token)].concat();
    let is_managed = state.manages(ctx.token, request, &policies, &token.roles)
        && request.namespace.as_ref().is_none_or(|namespace| state.is_token_of(namespace, token));
    (!is_own && !is_managed).then(|| token.principal.to_string())
}

/// Whether the changes affect a principal with native policies. An entity can disable its logins or give them a deny rule.
fn affects_native_login(ctx: &RequestContext<'_>, request: &AclRequest, changes: &[Change]) -> bool {
    let state = ctx.state;
    let before = &ctx.state.areas.entities;
    let mut after = before.clone();
    if after.apply(changes, ctx.context.stamp, &mut Digest::disabled()).is_err() {
        return true;
    }
    let touched: Vec<_> = changes
        .iter()
        .map(|change| match change {
            Change::Put(entry) => entry.id,
            Change::Drop(id) => *id,
        })
        .collect();
    let mut principals = [before, &after].into_iter().flat_map(|entities| entities.principals_below(touched.clone()));
    let policies: Vec<PolicyName> = touched.iter().flat_map(|id| before.policies_of(*id)).collect();
    !state.manages(ctx.token, request, &policies, &[]) || principals.any(|who| !state.manages_login(ctx.token, request, &who))
}

fn denial(ctx: &RequestContext<'_>, capability: &str, environment: &str, subject: &str, why: String) -> Rejection {
    Rejection::denied(denied_access(ctx, capability, environment, subject), why)
}

fn denied_access(ctx: &RequestContext<'_>, capability: &str, environment: &str, subject: &str) -> Access {
    Access {
        principal: ctx.token.principal.to_string(),
        capability: capability.to_owned(),
        subject: subject.to_owned(),
        environment: if environment.is_empty() { SYSTEM } else { environment }.to_owned(),
    }
}

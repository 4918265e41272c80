//! Writing Vault policies, and the checks around every command of a token that has them.

use crate::areas::AreaCommand;
use crate::areas::AreaEvent;
use crate::areas::acl::{AclCommand, AclEvent, AclUpkeep};
use crate::areas::entities::{Change, EntitiesEvent};
use crate::command::{Command, Selection};
use crate::decide::{Context, Decided, Desk, describe_briefly, is_of_answer};
use crate::event::Event;
use crate::identity::{IdentityCommand, IdentityEvent};
use crate::ids::{Accessor, EnvironmentName, PolicyName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::policy::acl::{AclCapability, AclPolicy, AclRequest};
use crate::policy::vault_settings::HOME;
use crate::policy::{Asking, Capability, Rule};
use crate::record::Digest;
use crate::redaction::vault_path_or_placeholder;
use crate::rejection::{Rejection, SYSTEM};
use crate::state::State;
use crate::state::acl::Standing;
use std::sync::Arc;

pub(super) fn decide(desk: &Desk<'_>, command: &AclCommand) -> Decided {
    match command {
        AclCommand::Put { policy, summary } => put(desk, policy, summary.clone()),
        AclCommand::Confirm { policy, version } => {
            desk.permit_system(Capability::Policies, policy.name.as_str())?;
            let stored = desk.state.policy(&policy.name).ok_or_else(|| Rejection::not_found("policy", &policy.name))?;
            if stored.version() != *version {
                let (found, expected) = (format!("v{}", stored.version()), format!("v{version}"));
                return Err(Rejection::Conflict { path: format!("policy {}", policy.name), found, expected });
            }
            put(desk, policy, stored.for_display().rules.clone())
        }
        AclCommand::Authorize { .. } => desk.catch_up(),
    }
}

pub(super) fn upkeep(_state: &State, _context: &Context, upkeep: &AclUpkeep) -> Decided {
    match *upkeep {}
}

fn put(desk: &Desk<'_>, policy: &Arc<AclPolicy>, summary: Vec<Rule>) -> Decided {
    let (mut events, answer) = desk.put_policy(policy.name.clone(), summary)?;
    desk.state.check_level(Operation::PolicyEnforce)?;
    policy.check()?;
    let known = &desk.state.areas.acl;
    if known.bytes() + policy.bytes() - known.get(policy.name.as_str()).map_or(0, AclPolicy::bytes) > limits::ACL_BYTES_MAX {
        let most = limits::ACL_BYTES_MAX >> 20;
        return Err(Rejection::Limit(format!("all Vault policies together can have at most {most} MiB: delete or shorten some")));
    }
    events.push(Event::Area(AreaEvent::Acl(AclEvent::Enforced(policy.clone()))));
    Ok((events, answer))
}

/// Whether the command only asks the leader about a request.
pub(in crate::decide) fn is_question(command: &Command) -> bool {
    matches!(command, Command::Area(command) if matches!(**command, AreaCommand::Acl(AclCommand::Authorize { .. })))
}

/// Refuses a command if the caller's Vault policies refuse the request that it belongs to.
pub(in crate::decide) fn check_command(desk: &Desk<'_>, command: &Command) -> Result<(), Rejection> {
    let is_exempt = matches!(command, Command::CatchUp | Command::Malformed { .. }) || is_of_answer(command);
    if is_exempt || !desk.state.has_acl(desk.token) {
        return Ok(());
    }
    let Some(request) = desk.context.vault.as_deref() else { return check_native(desk, command) };
    let Some(Standing::Refused(why)) = desk.state.acl(desk.token, request).map(|acl| acl.standing(request)) else {
        return Ok(());
    };
    // Whether a write needs `create` or `update` would tell the caller whether its target exists.
    let operation = match request.operation {
        AclCapability::Create | AclCapability::Update => "write",
        other => other.word(),
    };
    let (_, environment, subject) = describe_briefly(command);
    let path = vault_path_or_placeholder(request.path());
    let denial = denied(desk, operation, (&environment, &subject), format!("{why} (Vault API: {operation} {path})"));
    // A mistyped mount is recorded in `vault`, and must not raise the alert for crossing into another environment.
    match EnvironmentName::parse(&environment) {
        Ok(environment) if environment.as_str() != HOME => Err(desk.sharpened(&environment, &subject, denial)),
        _ => Err(denial),
    }
}

/// Checks what Vault tells apart by path, and Holdfast covers by one capability or by none.
fn check_native(desk: &Desk<'_>, command: &Command) -> Result<(), Rejection> {
    let of_secret =
        |capability: Capability, environment: &EnvironmentName, path: &SecretPath, (operation, part): (AclCapability, &str)| {
            let path = path.as_str();
            if desk.state.may_use_part(&desk.asking(), capability, (environment, path), (operation, part)) {
                return Ok(());
            }
            let why = format!("no Vault policy of the token allows {} on the secret's path below {part}/", operation.word());
            Err(desk.sharpened(environment, path, denied(desk, capability.word(), (environment.as_str(), path), why)))
        };
    let of_token = |path: &str| match desk.state.denies_own_token(desk.token, path) {
        true => Err(denied(desk, "tokens", ("", &desk.token.accessor.to_string()), format!("a Vault policy denies {path}"))),
        false => Ok(()),
    };
    match command {
        Command::Undelete { environment, path, .. } => {
            of_secret(Capability::Delete, environment, path, (AclCapability::Update, "undelete"))
        }
        Command::Delete { environment, path, versions } if *versions != Selection::Newest => {
            of_secret(Capability::Delete, environment, path, (AclCapability::Update, "delete"))
        }
        // Vault's clients do these two by reading a version and writing a new one.
        Command::Rollback { environment, path, .. } => {
            of_secret(Capability::Update, environment, path, (AclCapability::Read, "data"))
        }
        Command::Put { environment, path, patch: true, .. } => {
            of_secret(Capability::Update, environment, path, (AclCapability::Read, "data"))
                .or_else(|_| of_secret(Capability::Update, environment, path, (AclCapability::Patch, "data")))
        }
        // A move leaves no version behind.
        Command::Move { environment, from, .. } => {
            of_secret(Capability::Delete, environment, from, (AclCapability::Delete, "metadata"))
        }
        Command::LookupSelf => of_token("auth/token/lookup-self"),
        Command::RevokeToken { accessor } if *accessor == desk.token.accessor => of_token("auth/token/revoke-self"),
        Command::Identity(command) => match **command {
            IdentityCommand::WrapGiven(_) => of_token("sys/wrapping/wrap"),
            IdentityCommand::RenewToken { accessor, .. } | IdentityCommand::ExtendToken { accessor, .. }
                if accessor.is_none_or(|own| own == desk.token.accessor) =>
            {
                of_token("auth/token/renew-self")
            }
            _ => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Refuses a decision that relies on Vault policies and would affect a token or an entity with native policies, or one of another namespace.
pub(in crate::decide) fn check_effects(desk: &Desk<'_>, events: &[Event]) -> Result<(), Rejection> {
    let Some(request) = desk.context.vault.as_deref() else { return Ok(()) };
    for event in events {
        let (capability, protected) = match event {
            Event::TokenRevoked { accessor, .. }
            | Event::Identity(IdentityEvent::TokenRenewed { accessor, .. } | IdentityEvent::TokenRevokedAlone { accessor, .. }) => {
                (Capability::Tokens, protected_token(desk, request, accessor))
            }
            Event::Observed { operation: Operation::TokenLookup, subject, .. } if request.namespace.is_some() => {
                (Capability::Tokens, Accessor::parse(subject).ok().and_then(|accessor| protected_token(desk, request, &accessor)))
            }
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { subject, changes, .. })) => {
                (Capability::Identities, affects_native_login(desk, request, changes).then(|| subject.clone()))
            }
            _ => continue,
        };
        let Some(subject) = protected.filter(|_| desk.delegation().is_some()) else { continue };
        if !desk.state.judge(&Asking { vault: None, ..desk.asking() }, capability, None, &subject).is_allowed() {
            let why = "it has native policies or belongs to another namespace, so a Vault policy cannot manage it".to_owned();
            return Err(denied(desk, capability.word(), ("", event.about_what().subject), why));
        }
    }
    Ok(())
}

/// The principal of the token, if the request may not manage it.
fn protected_token(desk: &Desk<'_>, request: &AclRequest, accessor: &Accessor) -> Option<String> {
    let state = desk.state;
    let token = state.token_by_accessor(accessor).filter(|token| token.is_valid_at(desk.context.stamp))?;
    let is_own = state.lineage(token).any(|maker| maker.accessor == desk.token.accessor);
    let policies = [token.policies.clone(), state.policies_by_entity(token)].concat();
    let is_managed = state.manages(desk.token, request, (&policies, &token.roles))
        && request.namespace.as_ref().is_none_or(|namespace| state.is_token_of(namespace, token));
    (!is_own && !is_managed).then(|| token.principal.to_string())
}

/// Whether the changes concern somebody with native policies. An entity can disable its logins or give them a deny rule.
fn affects_native_login(desk: &Desk<'_>, request: &AclRequest, changes: &[Change]) -> bool {
    let (state, before) = (desk.state, &desk.state.areas.entities);
    let mut after = before.clone();
    if after.change(changes, desk.context.stamp, &mut Digest::idle()).is_err() {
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
    !state.manages(desk.token, request, (&policies, &[])) || principals.any(|who| !state.manages_login(desk.token, request, &who))
}

fn denied(desk: &Desk<'_>, capability: &str, (environment, subject): (&str, &str), why: String) -> Rejection {
    Rejection::Denied {
        principal: desk.token.principal.to_string(),
        capability: capability.to_owned(),
        subject: subject.to_owned(),
        environment: if environment.is_empty() { SYSTEM } else { environment }.to_owned(),
        why,
    }
}

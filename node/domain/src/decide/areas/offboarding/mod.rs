//! Revokes, pauses, transfers and signs off the items of a person who is leaving. `restrictions` prevents them from regaining access.

mod restrictions;

use super::exposures::{check_independent, parse_reason};
use super::{entities, pipelines};
use crate::areas::entities::{Change, EntitiesCommand, Entity, EntryBody};
use crate::areas::leases::creds_prefix;
use crate::areas::offboarding::{
    Action, Item, ItemId, ItemKind, Leaver, OffboardingCommand, OffboardingEvent, OffboardingSystemCommand,
};
use crate::areas::ssh::PathKind;
use crate::areas::{AreaEvent, Described, pki};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, SYSTEM_PRINCIPAL};
use crate::event::Event;
use crate::identity::{IdentityCommand, machine_principal};
use crate::ids::{Accessor, IdentityName, PrincipalName};
use crate::operation::Operation;
use crate::policy::{Capability, ROOT};
use crate::rejection::{ObjectKind, Rejection, SYSTEM};
use crate::state::State;

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &OffboardingCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    let mut events = match command {
        OffboardingCommand::Read { .. } => {
            ctx.permit_system_read(Capability::Identities, &subject)?;
            Vec::new()
        }
        OffboardingCommand::Apply { name, item, action } => {
            ctx.permit_system(Capability::Identities, &subject)?;
            apply(ctx, name, item, action)?
        }
    };
    events.insert(0, Event::Observed { operation, environment: None, subject });
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &OffboardingSystemCommand) -> DecideResult {
    let OffboardingSystemCommand::EndAccess { principal } = system_command;
    if state.areas.offboarding.left(principal).is_none_or(|left| left.access_ended.is_some()) {
        return Err(Rejection::not_found("departure of", principal));
    }
    if state.has_usable_credential(&state.leaver(principal), context.stamp) {
        return Err(Rejection::invalid(format!("{principal} still has a usable credential")));
    }
    Ok((vec![to_event(OffboardingEvent::AccessEnded { principal: principal.clone() })], CommandReply::Done))
}

fn apply(ctx: &RequestContext<'_>, name: &PrincipalName, id: &ItemId, action: &Action) -> Events {
    let state = ctx.state;
    let person = ctx.state.leaver(name);
    if !id.kind.actions().contains(&action.kind()) {
        let action = action.word();
        let kind = id.kind.word();
        return Err(Rejection::invalid(format!("cannot {action} an item of the kind {kind}: the inventory lists its actions")));
    }
    // As in the inventory, an item that the caller may not manage does not exist for them.
    let found = state.items_of_kind(&person, id.kind).into_iter().find(|item| item.id == *id);
    let item = found.filter(|item| state.authorize_item(&ctx.access(), item).is_ok());
    let item = item.ok_or_else(|| Rejection::not_found(&format!("among the items of {name} that you may manage,"), id))?;
    let subject = format!("{} {}", id.kind.word(), id.name);
    match action {
        Action::Revoke => revoke(ctx, &person, &item),
        Action::Pause => {
            let mut events = vec![to_event(OffboardingEvent::Paused { subject, item: item.id })];
            if id.kind == ItemKind::Pipeline {
                events.extend(pipelines::cancel_runs(state, &IdentityName::parse(&id.name)?));
            }
            Ok(events)
        }
        Action::Transfer(owner) => {
            check_new_owner(state, &person, owner)?;
            let subject = format!("{subject} to {owner}");
            Ok(vec![to_event(OffboardingEvent::Transferred { subject, item: item.id, owner: owner.clone() })])
        }
        Action::SignOff { reason } => {
            permit_sign_off(ctx, name, id)?;
            let holders = person.principals.iter().filter(|holder| state.areas.offboarding.holdings.get(holder, id).is_some());
            let holders: Vec<PrincipalName> = holders.cloned().collect();
            if holders.is_empty() {
                return Err(Rejection::invalid(format!("{id} has nothing to sign off: revoke the tokens of {name}")));
            }
            let subject = format!("{subject} of {name}");
            Ok(vec![to_event(OffboardingEvent::SignedOff { subject, item: item.id, holders, reason: parse_reason(reason)? })])
        }
    }
}

/// A sign-off needs another person, who is responsible for what issued the credential.
fn permit_sign_off(ctx: &RequestContext<'_>, leaver: &PrincipalName, id: &ItemId) -> Result<(), Rejection> {
    let Some(environment) = &id.environment else {
        ctx.permit_system(Capability::Identities, &id.name)?;
        return check_independent(ctx, leaver, SYSTEM, &id.name);
    };
    let path = match id.kind {
        ItemKind::Certificate => format!("{}{}/revoke", pki::FOLDER, id.name),
        ItemKind::SshCertificate => format!("{}{}", PathKind::Authority.folder(), id.name),
        _ => creds_prefix(id.name.split('/').next().unwrap_or_default()),
    };
    ctx.state.authorize(&ctx.access(), Capability::Governance, Some(environment), path.as_str())?;
    check_independent(ctx, leaver, environment.as_str(), &path)
}

fn revoke(ctx: &RequestContext<'_>, person: &Leaver, item: &Item) -> Events {
    if person.principals.iter().any(|name| [ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str())) {
        return Err(Rejection::invalid("root and the cluster itself cannot be offboarded: use `holdfast token revoke`"));
    }
    if let Some(own) = ctx.state.lineage(ctx.token).find(|token| person.principals.contains(&token.principal)) {
        let name = &own.principal;
        return Err(Rejection::invalid(format!(
            "your token would be revoked with those of {name}: use another administrator's login"
        )));
    }
    if ctx.state.scim_mount_of(item).is_some() {
        let remedy = ctx.state.item_remedy(item);
        return Err(Rejection::invalid(format!("without its SCIM token, the provider could not report leavers: {remedy}")));
    }
    let name = &item.id.name;
    let identity = |command| ctx.decide_identity(command).map(|(events, _)| events);
    match item.id.kind {
        ItemKind::User => identity(IdentityCommand::DisableUser { name: IdentityName::parse(name)? }),
        ItemKind::Entity => disable_entity(ctx, person, item),
        ItemKind::Tokens => Ok(vec![to_event(OffboardingEvent::TokensRevoked { principal: PrincipalName::parse(name)? })]),
        ItemKind::OrphanToken => Ok(ctx.revoke_token(Accessor::parse(name)?)?.0),
        ItemKind::Wrapping => identity(IdentityCommand::RevokeWrapped { accessor: Accessor::parse(name)? }),
        ItemKind::SecretId => {
            let machine = IdentityName::parse(&item.subject)?;
            // Revoke all of the machine's logins, because a token does not record which secret id it came from.
            let logins = to_event(OffboardingEvent::LoginsRevoked { principal: machine_principal(&machine) });
            let revoked = identity(IdentityCommand::RevokeSecretId { machine, accessor: Accessor::parse(name)? })?;
            Ok(revoked.into_iter().chain([logins]).collect())
        }
        _ => Err(Rejection::invalid(format!("{} cannot be revoked", item.id))),
    }
}

fn disable_entity(ctx: &RequestContext<'_>, person: &Leaver, item: &Item) -> Events {
    let found = person.entity.and_then(|id| ctx.state.areas.entities.entity(id));
    let (entry, entity) = found.ok_or_else(|| Rejection::missing(ObjectKind::Entity, &item.id.name))?;
    let changes = vec![Change::update(entry, EntryBody::Entity(Entity { disabled: true, ..entity.clone() }))];
    let command = EntitiesCommand::Change { operation: Operation::EntityPut, subject: item.subject.clone(), changes };
    Ok(entities::decide(ctx, &command)?.0)
}

fn check_new_owner(state: &State, person: &Leaver, owner: &PrincipalName) -> Result<(), Rejection> {
    if person.principals.contains(owner) {
        return Err(Rejection::invalid(format!("{owner} is the person who is being offboarded: name another owner")));
    }
    if state.identity.login_source(owner).is_none() || state.is_principal_disabled(owner) {
        return Err(Rejection::invalid(format!(
            "{owner} cannot log in: the new owner must be an enabled user, a machine or another login"
        )));
    }
    Ok(())
}

fn to_event(event: OffboardingEvent) -> Event {
    Event::Area(AreaEvent::Offboarding(event))
}

//! Which entity a login belongs to: the one with an alias of this name at this mount, or a new one.

use data_encoding::HEXLOWER;

use super::{changed, done, is_there, is_vouched};
use crate::areas::entities::{About, Alias, Change, Entities, Entity, EntityId, Entry, Meeting, Owned};
use crate::decide::{Context, Decided};
use crate::identity::{CertRole, IdentityState, LoginSource, SIGNED_BY, folded, jwt_principal};
use crate::ids::{EnvironmentName, IdentityName, PrincipalName};
use crate::limits;
use crate::operation::{ENTITIES_LEVEL, Operation};
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn upkeep(state: &State, context: &Context, meeting: &Meeting) -> Decided {
    state.check_feature(ENTITIES_LEVEL, "an entity")?;
    let changes = met(state, meeting)?;
    if changes.iter().any(|change| matches!(change, Change::Put(entry) if state.gets_stranger(entry))) {
        return Err(Rejection::invalid(format!("{:?} is reserved for users who log in with that mount's keys", meeting.name)));
    }
    changed(&state.areas.entities, &changes, context)?;
    done(Operation::EntityMet, meeting.principal.as_str(), changes)
}

/// The changes that follow from a login: the alias of this name gets the principal. If there is no such alias, there is a new entity.
///
/// A principal that has an entity keeps it, unless an alias of another entity has its new name. A login never takes a denial away.
pub(super) fn met(state: &State, meeting: &Meeting) -> Result<Vec<Change>, Rejection> {
    let known = &state.areas.entities;
    let Meeting { principal, mount, name, .. } = meeting;
    match (known.login_of(principal), known.login(false, mount, name)) {
        (Some((own, _)), Some((wanted, _))) if own.id == wanted.id => {
            Err(Rejection::Exists { what: "entity of".into(), name: principal.to_string() })
        }
        (Some(own), Some(wanted)) => {
            check_leaving(state, own.1.of, wanted.1.of)?;
            Ok(vec![left(own, principal), taken(state, wanted, meeting)?])
        }
        (Some(own), None) => Ok(vec![renamed(known, own, meeting)?]),
        (None, Some(wanted)) => Ok(vec![taken(state, wanted, meeting)?]),
        (None, None) => Ok(new(state, meeting)),
    }
}

fn put(entry: &Entry, alias: Alias) -> Change {
    Change::Put(Arc::new(entry.next(About::Alias(alias))))
}

/// Refuses a change of entity by which somebody would lose a denial, or leave an entity that is disabled.
fn check_leaving(state: &State, own: EntityId, wanted: EntityId) -> Result<(), Rejection> {
    let known = &state.areas.entities;
    let kept = known.policies_of(wanted);
    let loses = known.policies_of(own).iter().any(|name| !kept.contains(name) && state.has_denials(name));
    if loses || known.entity(own).is_some_and(|(_, entity)| entity.disabled) {
        return Err(Rejection::invalid(
            "the entity of this name lacks a deny rule that the user has: someone who may remove that rule must write the alias \
             again",
        ));
    }
    Ok(())
}

/// The alias without this principal.
fn left((entry, alias): Owned<'_, Alias>, principal: &PrincipalName) -> Change {
    let mut alias = alias.clone();
    alias.principals.retain(|other| other != principal);
    put(entry, alias)
}

/// The alias with this principal.
///
/// An alias that gives policies is only for principals whom an issuer or a certificate authority vouches for: whoever set that up had to hold
/// these policies himself. A machine, in contrast, can be given any role id.
fn taken(state: &State, (entry, alias): Owned<'_, Alias>, meeting: &Meeting) -> Result<Change, Rejection> {
    let (known, identity, principal) = (&state.areas.entities, &state.identity, &meeting.principal);
    // An alias is found in any case, and issuers tell `Main` from `main`.
    let is_other_case = |other: &PrincipalName| alias.name != meeting.name && subject_of(principal) != subject_of(other);
    let is_another =
        |other: &PrincipalName| is_there(identity, other) && (is_other_case(other) || !may_be_one(identity, principal, other));
    if !is_called(meeting, &alias.name) || alias.principals.iter().any(is_another) {
        return Err(Rejection::invalid(format!("{:?} is already the name of another user at that mount", alias.name)));
    }
    let gives_nothing =
        known.entity(alias.of).is_some_and(|(_, entity)| entity.disabled) || known.policies_of(alias.of).is_empty();
    if !is_vouched(principal) && !gives_nothing {
        let name = &alias.name;
        return Err(Rejection::invalid(format!(
            "{name:?} grants policies: someone who may grant them must write that alias again"
        )));
    }
    let mut alias = alias.clone();
    // The principals that logged in longest ago make room. Their next login brings them back.
    let surplus = (alias.principals.len() + 1).saturating_sub(limits::ALIAS_PRINCIPALS_MAX);
    alias.principals.drain(..surplus);
    alias.principals.push(principal.clone());
    Ok(put(entry, alias))
}

/// Whether an alias of this name, which differs from his in case at most, is about whoever logs in: also where nobody is known by it yet.
///
/// Case counts in what an issuer or an authority calls him by, and not in other claims, such as a mail address.
fn is_called(Meeting { principal, name, .. }: &Meeting, known: &str) -> bool {
    let mut parts = principal.as_str().split('/');
    match parts.next() {
        Some("cert") => folded(name) == folded(known),
        Some("jwt") => {
            let issuer = parts.next().and_then(|issuer| IdentityName::parse(issuer).ok());
            let by_subject = issuer.and_then(|issuer| jwt_principal(&issuer, name).ok());
            let is_subject = name == principal.as_str() || by_subject.as_ref() == Some(principal);
            name == known || !is_subject
        }
        _ => true,
    }
}

/// Whether two principals that have one name at a mount may be one person.
///
/// The same name of two issuers, or in certificates of two authorities, is two people. The roles of one mount have one issuer, with the same
/// keys.
fn may_be_one(identity: &IdentityState, one: &PrincipalName, other: &PrincipalName) -> bool {
    match (identity.login_source(one), identity.login_source(other)) {
        (Some(LoginSource::Issuer(one)), Some(LoginSource::Issuer(other))) => (&one.url, &one.keys) == (&other.url, &other.keys),
        (Some(LoginSource::CertRole(one)), Some(LoginSource::CertRole(other))) => {
            let (one, other) = (authorities_of(one), authorities_of(other));
            // A role that names no authority accepts certificates of each.
            one.is_empty() || other.is_empty() || one == other
        }
        _ => one == other,
    }
}

/// What an issuer or an authority calls somebody, as it tells people apart: case counts in subjects, and in the paths of URIs. `None` for users
/// and machines.
fn subject_of(principal: &PrincipalName) -> Option<String> {
    let (kind, by_role) = principal.as_str().split_once('/')?;
    let (_, subject) = by_role.split_once('/')?;
    match kind {
        "jwt" => Some(subject.to_owned()),
        "cert" => Some(folded(subject)),
        _ => None,
    }
}

/// The authorities whose certificates a role accepts; empty where it names none.
fn authorities_of(role: &CertRole) -> Vec<String> {
    role.names().map(ToString::to_string).filter(|name| name.starts_with(SIGNED_BY)).collect()
}

/// The alias of a principal under its new name, for example after a change of the role id or the mail address.
fn renamed(known: &Entities, (entry, alias): Owned<'_, Alias>, meeting: &Meeting) -> Result<Change, Rejection> {
    let Meeting { mount, name, .. } = meeting;
    let mut others = known.aliases_of(alias.of).filter(|(other, _)| other.id != entry.id);
    if let Some((_, other)) = others.find(|(_, other)| other.mount == *mount) {
        return Err(Rejection::Exists { what: "an alias at this mount:".into(), name: other.name.clone() });
    }
    Ok(put(entry, Alias { mount: mount.clone(), name: name.clone(), ..alias.clone() }))
}

/// A new entity with a name made from its id, and an alias for the principal. At a mount of a namespace, it belongs to that namespace.
fn new(state: &State, meeting: &Meeting) -> Vec<Change> {
    let Meeting { principal, mount, name, ids } = meeting;
    let digits = HEXLOWER.encode(&ids[0].0);
    let path = state.auth_mount_path(mount).unwrap_or_default();
    let namespace = path.split_once('/').and_then(|(first, _)| EnvironmentName::parse(first).ok());
    let prefix = namespace.filter(|name| state.environment(name).is_ok()).map(|name| format!("{name}/")).unwrap_or_default();
    let entity = Entity { name: format!("{prefix}entity_{digits}"), ..Entity::default() };
    let alias = Alias {
        of: ids[0],
        is_of_group: false,
        mount: mount.clone(),
        name: name.clone(),
        metadata: BTreeMap::new(),
        merged_from: Vec::new(),
        principals: vec![principal.clone()],
    };
    let new = [Entry::new(ids[0], About::Entity(entity)), Entry::new(ids[1], About::Alias(alias))];
    new.map(|entry| Change::Put(Arc::new(entry))).into()
}

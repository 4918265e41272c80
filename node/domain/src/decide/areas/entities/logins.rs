//! Links a login to its entity: the one with an alias of this name at this mount, or a new one.

use data_encoding::HEXLOWER;

use super::{apply_changes, changed_result, is_federated, principal_exists};
use crate::areas::entities::{Alias, AliasLogin, Change, Entities, Entity, EntityId, Entry, EntryBody, GENERATED_NAME_PREFIX};
use crate::decide::{Context, DecideResult};
use crate::identity::{CertRole, IdentityState, LoginSource, SIGNED_BY, jwt_principal, normalize_case};
use crate::ids::{EnvironmentName, IdentityName, PrincipalName};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn system_command(state: &State, context: &Context, login: &AliasLogin) -> DecideResult {
    let changes = link_login(state, login)?;
    if changes.iter().any(|change| matches!(change, Change::Put(entry) if state.adds_foreign_login(entry))) {
        return Err(Rejection::invalid(format!("{:?} is reserved for users who log in with that mount's keys", login.name)));
    }
    apply_changes(&state.areas.entities, &changes, context)?;
    changed_result(Operation::EntityMet, login.principal.as_str(), changes)
}

/// Returns the changes that add the principal to the alias of this name. If neither has an entity yet, one is created.
///
/// A principal keeps its entity, unless an alias of another entity has its new name. A login never removes a deny rule.
pub(super) fn link_login(state: &State, login: &AliasLogin) -> Result<Vec<Change>, Rejection> {
    let entities = &state.areas.entities;
    let AliasLogin { principal, mount, name, .. } = login;
    match (entities.alias_for(principal), entities.alias_at(false, mount, name)) {
        (Some((own, _)), Some((wanted, _))) if own.id == wanted.id => {
            Err(Rejection::Exists { what: "entity of".into(), name: principal.to_string() })
        }
        (Some(own), Some(wanted)) => {
            check_entity_switch(state, own.1.of, wanted.1.of)?;
            Ok(vec![remove_principal(own.0, own.1, principal), add_principal(state, wanted.0, wanted.1, login)?])
        }
        (Some((entry, alias)), None) => Ok(vec![rename_alias(entities, entry, alias, login)?]),
        (None, Some((entry, alias))) => Ok(vec![add_principal(state, entry, alias, login)?]),
        (None, None) => Ok(create_entity(state, login)),
    }
}

fn put(entry: &Entry, alias: Alias) -> Change {
    Change::Put(Arc::new(entry.next_version(EntryBody::Alias(alias))))
}

/// Rejects a switch of entity that would drop a deny rule or escape a disabled entity.
fn check_entity_switch(state: &State, own: EntityId, wanted: EntityId) -> Result<(), Rejection> {
    let entities = &state.areas.entities;
    let kept = entities.policies_of(wanted);
    let loses = entities.policies_of(own).iter().any(|name| !kept.contains(name) && state.has_denials(name));
    if loses || entities.entity(own).is_some_and(|(_, entity)| entity.disabled) {
        return Err(Rejection::invalid(
            "the entity of this name lacks a deny rule that the user has: someone who may remove that rule must write the alias \
             again",
        ));
    }
    Ok(())
}

fn remove_principal(entry: &Entry, alias: &Alias, principal: &PrincipalName) -> Change {
    let mut alias = alias.clone();
    alias.principals.retain(|other| other != principal);
    put(entry, alias)
}

/// Adds the principal to an alias.
///
/// An alias that grants policies accepts only principals authenticated by an issuer or a CA, because configuring those required
/// holding the policies. A machine, in contrast, can be given any role id.
fn add_principal(state: &State, entry: &Entry, alias: &Alias, login: &AliasLogin) -> Result<Change, Rejection> {
    let entities = &state.areas.entities;
    let identity = &state.identity;
    let principal = &login.principal;
    // Alias lookup ignores case, but issuers distinguish `Main` from `main`.
    let is_other_case = |other: &PrincipalName| alias.name != login.name && subject_of(principal) != subject_of(other);
    let is_another = |other: &PrincipalName| {
        principal_exists(identity, other) && (is_other_case(other) || !may_be_same_user(identity, principal, other))
    };
    if !matches_alias(login, &alias.name) || alias.principals.iter().any(is_another) {
        return Err(Rejection::invalid(format!("{:?} is already the name of another user at that mount", alias.name)));
    }
    let grants_nothing =
        entities.entity(alias.of).is_some_and(|(_, entity)| entity.disabled) || entities.policies_of(alias.of).is_empty();
    if !is_federated(principal) && !grants_nothing {
        let name = &alias.name;
        return Err(Rejection::invalid(format!(
            "{name:?} grants policies: someone who may grant them must write that alias again"
        )));
    }
    let mut alias = alias.clone();
    // Evicts the oldest principals. Their next login adds them again.
    let surplus = (alias.principals.len() + 1).saturating_sub(limits::ALIAS_PRINCIPALS_MAX);
    alias.principals.drain(..surplus);
    alias.principals.push(principal.clone());
    Ok(put(entry, alias))
}

/// Whether an alias name, which differs from the login's at most in case, refers to this user, even if the alias has no principal
/// yet.
///
/// Case is significant in JWT subjects and in the paths of certificate URIs, but not in other claims, such as an email address.
fn matches_alias(AliasLogin { principal, name, .. }: &AliasLogin, alias_name: &str) -> bool {
    let mut parts = principal.as_str().split('/');
    match parts.next() {
        Some("cert") => normalize_case(name) == normalize_case(alias_name),
        Some("jwt") => {
            let issuer = parts.next().and_then(|issuer| IdentityName::parse(issuer).ok());
            let by_subject = issuer.and_then(|issuer| jwt_principal(&issuer, name).ok());
            let is_subject = name == principal.as_str() || by_subject.as_ref() == Some(principal);
            name == alias_name || !is_subject
        }
        _ => true,
    }
}

/// Whether two principals with the same alias name at a mount may be the same user.
///
/// The same name from two issuers or two CAs means two users. All roles of a mount share one issuer and its keys.
fn may_be_same_user(identity: &IdentityState, one: &PrincipalName, other: &PrincipalName) -> bool {
    match (identity.login_source(one), identity.login_source(other)) {
        (Some(LoginSource::Issuer(one)), Some(LoginSource::Issuer(other))) => (&one.url, &one.keys) == (&other.url, &other.keys),
        (Some(LoginSource::CertRole(one)), Some(LoginSource::CertRole(other))) => {
            let one = authorities_of(one);
            let other = authorities_of(other);
            // A role that names no CA accepts certificates from any trusted CA.
            one.is_empty() || other.is_empty() || one == other
        }
        _ => one == other,
    }
}

/// The JWT or certificate subject, normalized for comparison: JWT subjects and URI paths keep their case. `None` for users and
/// machines.
fn subject_of(principal: &PrincipalName) -> Option<String> {
    let (kind, rest) = principal.as_str().split_once('/')?;
    let (_, subject) = rest.split_once('/')?;
    match kind {
        "jwt" => Some(subject.to_owned()),
        "cert" => Some(normalize_case(subject)),
        _ => None,
    }
}

/// The CAs that a role is restricted to; empty if it names none.
fn authorities_of(role: &CertRole) -> Vec<String> {
    role.names().map(ToString::to_string).filter(|name| name.starts_with(SIGNED_BY)).collect()
}

/// Renames a principal's alias, for example after its role id or email address has changed.
fn rename_alias(entities: &Entities, entry: &Entry, alias: &Alias, login: &AliasLogin) -> Result<Change, Rejection> {
    let AliasLogin { mount, name, .. } = login;
    let mut others = entities.aliases_of(alias.of).filter(|(other, _)| other.id != entry.id);
    if let Some((_, other)) = others.find(|(_, other)| other.mount == *mount) {
        return Err(Rejection::Exists { what: "an alias at this mount:".into(), name: other.name.clone() });
    }
    Ok(put(entry, Alias { mount: mount.clone(), name: name.clone(), ..alias.clone() }))
}

/// A new entity with a name made from its id, and an alias for the principal. At a mount of a namespace, it belongs to that namespace.
fn create_entity(state: &State, login: &AliasLogin) -> Vec<Change> {
    let AliasLogin { principal, mount, name, ids } = login;
    let digits = HEXLOWER.encode(&ids[0].0);
    let path = state.auth_mount_path(mount).unwrap_or_default();
    let namespace = path.split_once('/').and_then(|(first, _)| EnvironmentName::parse(first).ok());
    let prefix = namespace.filter(|name| state.environment(name).is_ok()).map(|name| format!("{name}/")).unwrap_or_default();
    let entity = Entity { name: format!("{prefix}{GENERATED_NAME_PREFIX}{digits}"), ..Entity::default() };
    let alias = Alias {
        of: ids[0],
        is_of_group: false,
        mount: mount.clone(),
        name: name.clone(),
        metadata: BTreeMap::new(),
        merged_from: Vec::new(),
        principals: vec![principal.clone()],
    };
    let new = [Entry::new(ids[0], EntryBody::Entity(entity)), Entry::new(ids[1], EntryBody::Alias(alias))];
    new.map(|entry| Change::Put(Arc::new(entry))).into()
}

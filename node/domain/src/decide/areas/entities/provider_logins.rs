//! Ties a JWT, OIDC or LDAP login to its entity and groups, in the decision that admits it.
//!
//! A person is their subject at their provider, whichever role they use. Providers reuse names, so a name joins two subjects only in the cases of
//! `may_use_name`.

use super::external_groups::reported_groups;
use super::idle::record_login;
use super::logins::link_login;
use super::{apply_changes, changed_event};
use crate::areas::entities::{Alias, AliasLogin, Change, EntityId, EntryAndBody};
use crate::areas::scim::LoginKeys;
use crate::decide::Context;
use crate::decide::areas::scim::check_first_login;
use crate::event::Event;
use crate::identity::{Issuer, ProviderAssertion, jwt_principal};
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::rejection::{Rejection, RejectionKind};
use crate::state::State;

/// A user whom their provider has authenticated.
pub(in crate::decide) struct AuthenticatedUser<'a> {
    pub(in crate::decide) issuer: &'a Issuer,
    pub(in crate::decide) principal: &'a PrincipalName,
    pub(in crate::decide) subject: &'a str,
    pub(in crate::decide) statement: &'a ProviderAssertion,
}

impl AuthenticatedUser<'_> {
    /// The records that tie the login to its entity and external groups. Most logins need none.
    ///
    /// # Errors
    /// `NotLoggedIn`, with the cause for the operator, if the person is disabled. Others if a group cannot take them.
    pub(in crate::decide) fn entity_records(&self, state: &State, context: &Context) -> Result<Vec<Event>, Rejection> {
        let entities = &state.areas.entities;
        let statement = self.statement;
        let groups = statement.attributes.groups.as_ref();
        let reported = reported_groups(state, self.issuer, groups.into_iter().flatten().chain(&statement.local_groups));
        self.check_not_evading(state)?;
        let mut planned = self.plan_link(state, !reported.is_empty())?;
        if planned.is_empty() {
            planned.extend(record_login(state, self.principal, context.stamp));
        }
        let (link, linked) = match apply_changes(entities, &planned, context) {
            Ok(linked) => (planned, linked),
            // If the entity limit is reached, let the user log in without an entity, unless they are in groups whose deny rules
            // would then not apply.
            Err(rejection) if rejection.kind() == RejectionKind::Limit && reported.is_empty() => (Vec::new(), entities.clone()),
            Err(rejection) => return Err(rejection),
        };
        if linked.is_disabled(self.principal) {
            return Err(refused("their entity is disabled"));
        }
        let memberships = state.plan_memberships(&linked, self.issuer, self.principal, &reported, groups.is_some());
        apply_changes(&linked, &memberships, context)?;
        let records = [(Operation::EntityMet, link), (Operation::GroupSync, memberships)].into_iter();
        let records = records.filter(|(_, changes)| !changes.is_empty());
        Ok(records.map(|(operation, changes)| changed_event(operation, self.principal.as_str(), changes)).collect())
    }

    /// Refuses a login that would get around a disabled entity, a SCIM deactivation or a deny rule, by another role, another subject or another provider.
    fn check_not_evading(&self, state: &State) -> Result<(), Rejection> {
        let entities = &state.areas.entities;
        let is_of_person = |other: &Issuer| state.identifies_people(self.issuer) || state.identifies_people(other);
        if entities.has_disabled()
            && self.other_roles(state).any(|(role, login)| is_of_person(role) && entities.is_disabled(&login))
        {
            return Err(refused("the entity that they have through another role is disabled"));
        }
        if entities.alias_for(self.principal).is_some() || self.alias_by_subject(state).is_some() {
            return Ok(());
        }
        let account = self.statement.alias_name.as_deref().unwrap_or_default();
        check_first_login(
            state,
            self.issuer,
            LoginKeys { subject: self.subject, account, email: &self.statement.attributes.email },
        )?;
        if !state.identifies_people(self.issuer) {
            return Ok(());
        }
        let named = self.named_alias(state).map(|(_, alias)| alias);
        let is_restricted = |alias: &Alias| {
            entities.entity(alias.of).is_some_and(|(_, entity)| entity.disabled)
                || entities.policies_of(alias.of).iter().any(|name| state.has_denials(name))
        };
        let why = match named {
            Some(alias) if self.may_use_name(state, named) && alias.principals.is_empty() => return Ok(()),
            Some(alias) if !self.may_use_name(state, named) && is_restricted(alias) => {
                "their name belongs to an entity that is disabled or has deny rules".to_owned()
            }
            _ => match state.disabled_login_with(&self.statement.attributes.email) {
                Some(other) => format!("{other} has the same email address, and is disabled"),
                None => return Ok(()),
            },
        };
        let principal = self.principal;
        Err(refused(&format!(
            "{why}. If this is another person, run `holdfast entity put NAME` and `holdfast entity link NAME {principal}`"
        )))
    }

    fn plan_link(&self, state: &State, has_groups: bool) -> Result<Vec<Change>, Rejection> {
        let entities = &state.areas.entities;
        let principal = self.principal;
        let Some((mount, fallback)) = state.alias_for(principal) else { return Ok(Vec::new()) };
        let link = |name: &str| {
            let ids = self.statement.ids.map(EntityId);
            let login = AliasLogin { principal: principal.clone(), mount: mount.clone(), name: name.to_owned(), ids };
            link_login(state, &login).and_then(|changes| state.check_link(principal, changes))
        };
        // CI jobs and services are short-lived, so they get an entity here only if they belong to a group.
        let needs_entity = has_groups || state.identifies_people(self.issuer);
        let named = self.named_alias(state).map(|(_, alias)| alias);
        let name = self.statement.alias_name.as_deref().filter(|_| self.may_use_name(state, named));
        let name = name.filter(|_| needs_entity || named.is_some());
        let name = name.map(|name| named.filter(|_| self.statement.ignores_case).map_or(name, |alias| &alias.name));
        if let Some((_, own)) = entities.alias_for(principal) {
            let name = name.filter(|_| named.is_some() || self.may_rename(state, own));
            return Ok(name.and_then(|name| link(name).ok()).unwrap_or_default());
        }
        let by_subject = self.alias_by_subject(state).map(|(_, alias)| alias.name.as_str());
        let names = [name.filter(|_| named.is_some()), by_subject, name, needs_entity.then_some(fallback.as_str())];
        match names.into_iter().flatten().find_map(|name| link(name).ok()) {
            None if has_groups => link(&fallback),
            found => Ok(found.unwrap_or_default()),
        }
    }

    /// The alias that has the stated name.
    fn named_alias<'s>(&self, state: &'s State) -> Option<EntryAndBody<'s, Alias>> {
        let (mount, _) = state.alias_for(self.principal)?;
        state.areas.entities.alias_at(false, &mount, self.statement.alias_name.as_deref()?)
    }

    /// The alias that this person has through another role of the same mount.
    fn alias_by_subject<'s>(&self, state: &'s State) -> Option<EntryAndBody<'s, Alias>> {
        let (mount, _) = state.alias_for(self.principal).filter(|_| state.identifies_people(self.issuer))?;
        let mut aliases = self.other_roles(state).filter_map(|(_, login)| state.areas.entities.alias_for(&login));
        aliases.find(|(_, alias)| alias.mount == mount)
    }

    /// The other roles with the same provider, each with the principal that this subject has there.
    fn other_roles<'s>(&'s self, state: &'s State) -> impl Iterator<Item = (&'s Issuer, PrincipalName)> {
        let own = self.issuer;
        let is_other = move |role: &&Issuer| (&role.url, &role.keys) == (&own.url, &own.keys) && role.name != own.name;
        // All users of a directory log in by one role.
        let roles = (!own.is_ldap()).then(|| state.identity.issuers().filter(is_other)).into_iter().flatten();
        roles.filter_map(|role| Some((role, jwt_principal(&role.name, self.subject).ok()?)))
    }

    /// Whether the stated name may create an alias, or select this one.
    ///
    /// An address that the provider marks as unverified does neither. If the provider does not say, the address is trusted
    /// because the role's author chose it, but it never links two subjects. For OIDC logins, another subject of the same provider
    /// is another person, unless the role has moved to a new provider since that subject last logged in.
    fn may_use_name(&self, state: &State, named: Option<&Alias>) -> bool {
        let by_email = state.names_by_email(self.issuer);
        let verified = self.statement.attributes.email_verified;
        let may_share = |login: &PrincipalName| {
            let Some(role) = state.issuer_of(login) else { return true };
            if jwt_principal(&role.name, self.subject).is_ok_and(|own| own == *login) {
                return true;
            }
            let profile = state.areas.people.profile(login);
            let is_verified = verified == Some(true) && profile.is_none_or(|other| other.attributes.email_verified == Some(true));
            let is_another =
                self.issuer.is_oidc_only() && profile.is_some_and(|other| !state.has_other_provider(role, other.updated));
            (is_verified || !by_email) && !is_another
        };
        !(by_email && verified == Some(false)) && named.into_iter().flat_map(|alias| &alias.principals).all(may_share)
    }

    /// Whether this login may rename the alias. Roles with different user claims would otherwise keep renaming a shared one.
    fn may_rename(&self, state: &State, alias: &Alias) -> bool {
        let claim = state.user_claim(self.issuer);
        let roles = alias.principals.iter().filter_map(|login| state.issuer_of(login));
        roles.filter(|role| state.identifies_people(role)).all(|role| state.user_claim(role) == claim)
    }
}

fn refused(cause: &str) -> Rejection {
    Rejection::NotLoggedIn(cause.to_owned())
}

//! Changes of a login that keep its tokens valid: added policies, and all changes through the Vault API.

use crate::command::Command;
use crate::decide::{DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{Grants, IdentityCommand, IdentityEvent, Issuer, LoginSource, RoleUpdate};
use crate::ids::PolicyName;
use crate::policy::PolicyView;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token};
use std::collections::BTreeSet;

impl Command {
    /// For a command that only adds policies or roles to a login: the same change without revoking its tokens. A token keeps the policies that
    /// it was issued with, so a command that adds a deny rule stays as it is.
    #[must_use]
    pub fn preserve_tokens(self, state: &State) -> Command {
        let update = match &self {
            Command::Identity(command) => as_update(IdentityCommand::clone(command)),
            _ => None,
        };
        match update.filter(|update| adds_no_denial(state, update)) {
            Some(update) => Command::Identity(Box::new(IdentityCommand::UpdateRole(Box::new(update)))),
            None => self,
        }
    }
}

impl RequestContext<'_> {
    /// Decided like the change that revokes tokens, so it needs the same permissions.
    pub(super) fn update_role(&self, update: RoleUpdate) -> DecideResult {
        let (events, reply) = self.decide_identity(update.into_revoking_command())?;
        let events = events.into_iter().map(|event| match event {
            Event::Identity(event) => Event::Identity(self.preserve_tokens(event)),
            other => other,
        });
        Ok((events.collect(), reply))
    }

    pub(in crate::decide) fn preserve_tokens(&self, event: IdentityEvent) -> IdentityEvent {
        use IdentityEvent as E;
        let identity = &self.state.identity;
        // A token's link to its entity rests on the issuer, so it must not outlive the keys that verified it.
        let has_same_keys =
            |new: &Issuer| identity.issuer(&new.name).is_some_and(|old| (&old.url, &old.keys) == (&new.url, &new.keys));
        match event {
            E::UserGrantsSet { name, before, after } => E::UserGrantsUpdated { name, before, after },
            E::MachineGrantsSet { name, before, after } => E::MachineGrantsUpdated { name, before, after },
            E::CertRolePut { role } if identity.cert_role(&role.name).is_some() => E::CertRoleUpdated { role },
            E::IssuerPut { issuer } if has_same_keys(&issuer) => E::IssuerUpdated { issuer },
            other => other,
        }
    }

    /// Rejects the renewal of a password or certificate login whose policies have changed since, as Vault does. With
    /// `allow_added`, added policies without deny rules do not prevent it, so that the token's leases stay valid.
    pub(super) fn check_policies_unchanged(&self, token: &Token, allow_added: bool) -> Result<(), Rejection> {
        let grants = match (token.login, self.state.identity.login_source(&token.principal)) {
            (Login::Password, Some(LoginSource::User(user))) => &user.grants,
            (Login::Certificate, Some(LoginSource::CertRole(role))) => &role.grants,
            _ => return Ok(()),
        };
        let granted = policy_names(&grants.policies);
        let held = policy_names(&token.policies);
        let escapes_denial = grants.policies.iter().any(|name| !token.policies.contains(name) && self.state.has_denials(name));
        if granted == held || (allow_added && granted.is_superset(&held) && !escapes_denial) {
            return Ok(());
        }
        Err(Rejection::invalid("policies have changed, not renewing: log in again"))
    }
}

/// The inverse of [`RoleUpdate::into_revoking_command`].
fn as_update(command: IdentityCommand) -> Option<RoleUpdate> {
    use IdentityCommand as C;
    Some(match command {
        C::SetUserGrants { name, grants } => RoleUpdate::User { name, grants },
        C::SetMachineGrants { name, grants } => RoleUpdate::Machine { name, grants },
        C::PutCertRole { name, names, common_names, grants } => RoleUpdate::CertRole { name, names, common_names, grants },
        C::PutIssuer(issuer) => RoleUpdate::Issuer(*issuer),
        C::PutIssuerWithGroups { issuer, groups_claim } => RoleUpdate::IssuerWithGroups { issuer: *issuer, groups_claim },
        _ => return None,
    })
}

fn adds_no_denial(state: &State, update: &RoleUpdate) -> bool {
    let identity = &state.identity;
    let (before, after): (Option<&Grants>, &Grants) = match update {
        RoleUpdate::User { name, grants } => (identity.user(name).map(|user| &user.grants), grants),
        RoleUpdate::Machine { name, grants } => (identity.machine(name).map(|machine| &machine.grants), grants),
        RoleUpdate::CertRole { name, grants, .. } => (identity.cert_role(name).map(|role| &role.grants), grants),
        RoleUpdate::Issuer(issuer) | RoleUpdate::IssuerWithGroups { issuer, .. } => {
            (identity.issuer(&issuer.name).map(|old| &old.grants), &issuer.grants)
        }
    };
    let Some(before) = before else { return false };
    let held: Vec<_> = state.policies_of(&before.policies, &before.roles).map(PolicyView::name).collect();
    state.policies_of(&after.policies, &after.roles).all(|policy| !policy.has_denials() || held.contains(&policy.name()))
}

/// Without `default`, which a token may lack although its role names it.
fn policy_names(policies: &[PolicyName]) -> BTreeSet<&str> {
    policies.iter().map(PolicyName::as_str).filter(|name| *name != "default").collect()
}

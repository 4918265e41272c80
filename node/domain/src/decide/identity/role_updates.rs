//! Changes of a role through the Vault API, where the tokens of earlier logins stay valid.

use crate::decide::{Decided, Desk};
use crate::event::Event;
use crate::identity::{IdentityEvent, Issuer, LoginSource, RoleUpdate};
use crate::ids::PolicyName;
use crate::operation::ACL_LEVEL;
use crate::rejection::Rejection;
use crate::token::{Login, Token};
use std::collections::BTreeSet;

impl Desk<'_> {
    /// Decided like the change that revokes tokens, so it needs the same permissions.
    pub(super) fn update_role(&self, update: RoleUpdate) -> Decided {
        self.state.check_feature(ACL_LEVEL, "changing a role without revoking its tokens")?;
        let (events, answer) = self.decide_identity(update.revoking())?;
        let events = events.into_iter().map(|event| match event {
            Event::Identity(event) => Event::Identity(self.keeping_tokens(event)),
            other => other,
        });
        Ok((events.collect(), answer))
    }

    pub(in crate::decide) fn keeping_tokens(&self, event: IdentityEvent) -> IdentityEvent {
        use IdentityEvent as E;
        let identity = &self.state.identity;
        // A token belongs to an entity by the word of its issuer, so it must not outlive the keys that verified it.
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

    /// Refuses to renew a login by password or certificate whose policies have changed since, as Vault does.
    pub(super) fn check_policies_unchanged(&self, token: &Token) -> Result<(), Rejection> {
        let grants = match (token.login, self.state.identity.login_source(&token.principal)) {
            (Login::Password, Some(LoginSource::User(user))) => &user.grants,
            (Login::Certificate, Some(LoginSource::CertRole(role))) => &role.grants,
            _ => return Ok(()),
        };
        if named(&grants.policies) == named(&token.policies) {
            return Ok(());
        }
        Err(Rejection::invalid("policies have changed, not renewing: log in again"))
    }
}

/// Without `default`, which a token may lack although its role names it.
fn named(policies: &[PolicyName]) -> BTreeSet<&str> {
    policies.iter().map(PolicyName::as_str).filter(|name| *name != "default").collect()
}

//! Applies the two-person rule to changes of an identity provider. Until such a change is confirmed, its author could impersonate
//! anyone who logs in through that provider, so those logins are not independent of the author.
//!
//! This applies to tokens, not principals: a session from before the change is independent, and can confirm it.

use crate::areas::administration::Grantee;
use crate::areas::people::ProviderChange;
use crate::ids::PrincipalName;
use crate::limits;
use crate::state::State;
use crate::token::{Login, Token};
use std::collections::BTreeSet;

impl State {
    /// The unconfirmed provider change that would affect a new login through this role.
    pub(crate) fn unconfirmed_change(&self, role: &Grantee) -> Option<&ProviderChange> {
        self.areas.people.provider_change(role).filter(|change| change.undone.is_none())
    }

    /// The provider changes of all roles that use the same identity provider as `role`.
    pub(crate) fn changes_of_provider(&self, role: &Grantee) -> Vec<&ProviderChange> {
        let provider = self.provider_fingerprint(role);
        self.areas.people.provider_changes().filter(|change| self.provider_fingerprint(&change.role) == provider).collect()
    }

    /// The changes that applied to the login from which a token derives.
    pub(crate) fn provider_changes_behind(&self, token: &Token) -> Vec<&ProviderChange> {
        let applied = |change: &&ProviderChange| self.may_date_from(token, change);
        let roles: BTreeSet<Grantee> = self.lineage_principals(token).into_iter().filter_map(Grantee::from_principal).collect();
        roles.iter().filter_map(|role| self.areas.people.provider_change(role)).filter(applied).collect()
    }

    /// Whether the login from which a token derives may have happened while the change applied.
    pub(crate) fn may_date_from(&self, token: &Token, change: &ProviderChange) -> bool {
        let first = self.lineage(token).last().unwrap_or(token);
        // An orphan token does not tell when its creator logged in.
        change.since <= first.created && change.undone.is_none_or(|undone| first.created < undone || self.outlives_resets(token))
    }

    /// A team that has set up no approvals trusts its unrestricted administrators.
    pub(super) fn is_trusted_change(&self, change: &ProviderChange) -> bool {
        change.is_by_unrestricted && !self.requires_approvals()
    }

    /// Whether new logins through this role are tied to the authors of a change that the cluster does not trust.
    pub(crate) fn needs_provider_confirmation(&self, role: &Grantee) -> bool {
        self.unconfirmed_change(role).is_some_and(|change| !self.is_trusted_change(change))
    }

    /// The principals who could have obtained this token by changing an identity provider.
    pub(crate) fn provider_authors(&self, token: &Token) -> Vec<&PrincipalName> {
        self.provider_changes_behind(token).into_iter().flat_map(|change| &change.authors).collect()
    }

    /// Explains who made the change, and how logins become independent of its authors again.
    pub(crate) fn explain_provider_change(&self, change: &ProviderChange) -> String {
        format!("{}. {}", self.describe_provider_change(change), provider_remedy(change))
    }

    pub(super) fn describe_provider_change(&self, change: &ProviderChange) -> String {
        let authors = change.authors.iter().map(|name| self.label(name)).collect::<Vec<_>>().join(" or ");
        format!("{authors} changed who can log in through {}", role_name(change))
    }

    /// The warning for an administrator who has configured this auth mount, if it has an unconfirmed change and the cluster uses
    /// approvals.
    #[must_use]
    pub fn unconfirmed_provider_warning(&self, mount: &str) -> Option<String> {
        let roles = self.identity.issuers().filter(|role| role.is_interactive());
        let mut own =
            roles.filter(|role| self.auth_mount(Login::Jwt, role.name.as_str()).is_some_and(|found| found.path == mount));
        let change = own.find_map(|role| self.unconfirmed_change(&Grantee::Issuer(role.name.clone())))?;
        let why = self.explain_provider_change(change);
        self.requires_approvals().then(|| format!(
            "new logins cannot approve protected changes, or each other's promotions and break-glass requests, because {why}. \
             Do that before the earlier sessions expire. If there is no such approver, restore the previous settings"
        ))
    }

    /// Whether approvals have been configured: a protected folder, a break-glass profile, approval of emergency rotations, or
    /// more than the default number of approvals for promotions.
    ///
    /// The default for promotions is ignored, because it already applies to a new cluster, which has no approver who could
    /// confirm a provider.
    pub(crate) fn requires_approvals(&self) -> bool {
        self.areas.changes.has_rules()
            || self.areas.break_glass.profiles().next().is_some()
            || self.rotation.environments().any(|(_, rotation)| rotation.approvals > 0)
            || self.environments().any(|env| self.guard.settings.get(&env.metadata.name).approvals > limits::APPROVALS_DEFAULT)
    }
}

/// How logins become independent of the authors of a change again.
pub(super) fn provider_remedy(change: &ProviderChange) -> String {
    if change.undone.is_some() {
        return "Those settings were replaced: log in again".to_owned();
    }
    let role = role_name(change);
    format!("Run `holdfast issuer confirm {role} --propose`, and ask an approver who logged in before that, or in another way")
}

fn role_name(change: &ProviderChange) -> String {
    if let Grantee::Issuer(name) = &change.role { name.to_string() } else { change.role.to_string() }
}

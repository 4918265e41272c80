//! Lists the logins whose owner at an identity provider is unknown. Such a login may belong to anyone there, and stays enabled when
//! the provider reports that its owner has left.

use super::likeness::Source;
use crate::areas::administration::Grantee;
use crate::identity::{Issuer, user_principal};
use crate::ids::PrincipalName;
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::state::State;
use std::collections::BTreeSet;

/// A login that may belong to anyone at some identity providers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnownedLogin {
    /// A local user, or a login at another provider.
    pub login: PrincipalName,
    /// The paths of the providers' auth mounts.
    pub providers: Vec<String>,
}

impl State {
    /// The enabled logins that are not settled. Between two providers, settling the people of one settles all pairs, so only the
    /// side with fewer of them is listed.
    #[must_use]
    pub fn unowned_logins(&self) -> Vec<UnownedLogin> {
        let providers = self.providers();
        let mut found = Vec::new();
        for login in self.identity.users().map(|user| user_principal(&user.name)) {
            if self.can_log_in(&login) && self.owners(&login).is_empty() {
                found.extend(self.unowned_at(&login, &providers));
            }
        }
        for own in &providers {
            let others = self.larger_unsettled_providers(own);
            let logins = self.logins_at(own).filter(|login| !others.is_empty() && self.can_log_in(login));
            found
                .extend(logins.filter(|login| self.account(login).is_some()).filter_map(|login| self.unowned_at(login, &others)));
        }
        found
    }

    /// The entry that `unowned_logins` has for this login, or would have if it were enabled.
    #[must_use]
    pub fn unowned(&self, login: &PrincipalName) -> Option<UnownedLogin> {
        match self.source(login)? {
            Source::Local => self.unowned_at(login, &self.providers()).filter(|_| self.owners(login).is_empty()),
            Source::Provider(own) => self.unowned_at(login, &self.larger_unsettled_providers(&own)),
        }
    }

    /// Like `unowned`, for the checklist of an offboarding. It does not reopen one that ended before a login needed an owner there.
    pub(in crate::state) fn unowned_leaver(&self, login: &PrincipalName) -> Option<UnownedLogin> {
        self.identity.login_source(login)?;
        let mut unowned = self.unowned(login)?;
        if let Some(ended) = self.access_ended(login) {
            let people = &self.areas.people;
            let is_older = |role: &&Issuer| people.role(&role.name).is_none_or(|history| history.updated < ended);
            let older: BTreeSet<String> =
                self.identity.issuers().filter(is_older).map(|role| self.provider_path_of(role)).collect();
            unowned.providers.retain(|provider| older.contains(provider) && people.owners_required_since() < Some(ended));
        }
        (!unowned.providers.is_empty()).then_some(unowned)
    }

    /// The command that settles whose login this is. The sentence has no capital letter or period.
    #[must_use]
    pub fn how_to_settle(&self, login: &PrincipalName) -> String {
        let owners = self.owners(login);
        let linked = self.linked_accounts(login);
        if let Some(owner) = linked.iter().find(|it| !owners.iter().any(|owner| owner.provider == it.provider)) {
            let change = Grantee::from_principal(&owner.login).filter(|role| self.needs_provider_confirmation(role));
            let first = change.map_or_default(|role| {
                format!("confirm the provider with `holdfast issuer confirm {} --propose`; then ", role.parts().1)
            });
            let label = self.label(&owner.login);
            return format!(
                "{first}{label} must accept the link, by running `holdfast entity link {} {login}` with that login",
                owner.login
            );
        }
        if self.members.level() < SAFE_DEFAULTS_LEVEL {
            return format!(
                "link it with `holdfast entity link THEIR_EMAIL {login}`; if it has no owner, separate the pair with `holdfast entity \
                 distinct`, or finish the upgrade of the cluster"
            );
        }
        let is_witnessed =
            self.login_ownership(login).is_some_and(|it| it.absences.iter().any(|absence| !absence.witnesses.is_empty()));
        if is_witnessed || self.identity.login_source(login).is_none() {
            return format!("another colleague, or the root token, must run `holdfast user confirm {login} --no-owner`");
        }
        format!(
            "its owner must log in at the provider, and run `holdfast entity link THEIR_EMAIL {login}`; if they have no account \
             there, a colleague runs `holdfast user confirm {login} --no-owner`"
        )
    }

    /// Of two logins that nothing tells apart, the one to settle, and the provider of the other.
    pub(crate) fn login_to_settle(&self, pair: [&PrincipalName; 2]) -> Option<(PrincipalName, String)> {
        // The question about a user with an owner is a question about that owner.
        let [one, other] = pair.map(|login| match self.source(login) {
            Some(Source::Local) => self.owners(login).pop().map_or_else(|| login.clone(), |owner| owner.login),
            _ => login.clone(),
        });
        let is_swapped = match (self.account(&one), self.account(&other)) {
            (Some(own), Some(others)) => self.is_smaller(&others.provider, &own.provider),
            (own, _) => own.is_some(),
        };
        let [one, other] = if is_swapped { [other, one] } else { [one, other] };
        Some((one, self.account(&other)?.provider))
    }

    /// The auth mounts at which people log in through an identity provider.
    pub(crate) fn providers(&self) -> BTreeSet<String> {
        self.identity.issuers().filter(|issuer| issuer.is_interactive()).map(|issuer| self.provider_path_of(issuer)).collect()
    }

    fn unowned_at(&self, login: &PrincipalName, providers: &BTreeSet<String>) -> Option<UnownedLogin> {
        let providers: Vec<String> = providers.iter().filter(|provider| !self.is_settled_at(login, provider)).cloned().collect();
        (!providers.is_empty()).then(|| UnownedLogin { login: login.clone(), providers })
    }

    /// The other providers at which more logins are unsettled at `own` than the reverse.
    fn larger_unsettled_providers(&self, own: &str) -> BTreeSet<String> {
        let mut providers = self.providers();
        providers.retain(|other| {
            other != own && {
                // Compares the lengths, without counting the longer list to its end.
                let order = self.unsettled(own, other).map(|_| 1).cmp(self.unsettled(other, own).map(|_| 1));
                order.is_lt() || (order.is_eq() && own < other.as_str() && self.unsettled(other, own).next().is_some())
            }
        });
        providers
    }

    /// The enabled logins at the provider `own` that are not settled at `other`.
    fn unsettled<'a>(&'a self, own: &'a str, other: &'a str) -> impl Iterator<Item = &'a PrincipalName> {
        self.logins_at(own)
            .filter(move |login| self.can_log_in(login) && self.account(login).is_some() && !self.is_settled_at(login, other))
    }

    fn is_smaller(&self, one: &str, other: &str) -> bool {
        (self.logins_at(one).count(), one) < (self.logins_at(other).count(), other)
    }

    fn logins_at<'a>(&'a self, provider: &'a str) -> impl Iterator<Item = &'a PrincipalName> {
        self.areas.people.profiles().filter(move |profile| profile.provider == provider).map(|profile| &profile.principal)
    }
}

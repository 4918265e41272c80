//! Lists the logins whose owner at an identity provider is unknown. Such a login may belong to anyone there, and stays enabled when
//! the provider reports that its owner has left.

use super::likeness::Source;
use crate::identity::user_principal;
use crate::ids::PrincipalName;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// A login that may belong to anyone at some identity providers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnownedLogin {
    /// A local user, or a login at another provider.
    pub login: PrincipalName,
    /// The paths of the providers' auth mounts.
    pub providers: Vec<String>,
}

/// For an ordered pair of providers, the enabled logins at the first that are not settled at the second.
type Unsettled<'a> = BTreeMap<[String; 2], Vec<&'a PrincipalName>>;

impl State {
    /// The enabled logins that are not settled. Between two providers, settling the people of one settles all pairs, so only the
    /// side with fewer is listed.
    #[must_use]
    pub fn unowned_logins(&self) -> Vec<UnownedLogin> {
        let providers = self.providers();
        let unsettled = self.unsettled_between(&providers);
        let users = self.identity.users().map(|user| user_principal(&user.name));
        let at_providers: BTreeSet<PrincipalName> = unsettled.values().flatten().copied().cloned().collect();
        let logins = users.chain(at_providers).filter(|login| self.can_log_in(login));
        logins.filter_map(|login| self.unowned_among(&login, &providers, &unsettled)).collect()
    }

    /// The entry that `unowned_logins` has for this login, or would have if it were enabled.
    #[must_use]
    pub fn unowned(&self, login: &PrincipalName) -> Option<UnownedLogin> {
        let providers = self.providers();
        self.unowned_among(login, &providers, &self.unsettled_between(&providers))
    }

    /// The command that settles whose login this is. The sentence has no capital letter or period.
    #[must_use]
    pub fn how_to_settle(&self, login: &PrincipalName) -> String {
        let owners = self.owners(login);
        let linked = self.linked_accounts(login);
        if let Some(owner) = linked.iter().find(|it| !owners.iter().any(|owner| owner.provider == it.provider)) {
            let label = self.label(&owner.login);
            return format!(
                "{label} must accept the link, by running `holdfast entity link {} {login}` with that login",
                owner.login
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
        let [one, other] =
            if self.source(&other) == Some(Source::Local) || (self.account(&one).is_some() && self.unowned(&other).is_some()) {
                [other, one]
            } else {
                [one, other]
            };
        Some((one, self.account(&other)?.provider))
    }

    /// The auth mounts at which people log in through an identity provider.
    pub(crate) fn providers(&self) -> BTreeSet<String> {
        self.identity.issuers().filter(|issuer| issuer.is_interactive()).map(|issuer| self.provider_path_of(issuer)).collect()
    }

    fn unowned_among(
        &self,
        login: &PrincipalName,
        providers: &BTreeSet<String>,
        unsettled: &Unsettled<'_>,
    ) -> Option<UnownedLogin> {
        let source = self.source(login)?;
        let count = |at: &String, other: &String| unsettled.get(&[at.clone(), other.clone()]).map_or(0, Vec::len);
        let is_its_turn = |other: &String| match &source {
            Source::Local => self.owners(login).is_empty(),
            Source::Provider(own) => count(other, own) > 0 && (count(own, other), own) < (count(other, own), other),
        };
        let open = providers.iter().filter(|provider| is_its_turn(provider) && !self.is_settled_at(login, provider));
        let providers: Vec<String> = open.cloned().collect();
        (!providers.is_empty()).then(|| UnownedLogin { login: login.clone(), providers })
    }

    fn unsettled_between(&self, providers: &BTreeSet<String>) -> Unsettled<'_> {
        let mut unsettled = Unsettled::new();
        let profiles = (providers.len() > 1).then(|| self.areas.people.profiles()).into_iter().flatten();
        for login in profiles.map(|profile| &profile.principal).filter(|login| self.can_log_in(login)) {
            let Some(account) = self.account(login) else { continue };
            for other in providers.iter().filter(|other| !self.is_settled_at(login, other)) {
                unsettled.entry([account.provider.clone(), other.clone()]).or_default().push(login);
            }
        }
        unsettled
    }
}

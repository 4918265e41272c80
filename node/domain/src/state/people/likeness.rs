//! Decides whether two logins may belong to the same person.
//!
//! A source tells its own users apart: the local users, or one identity provider. Logins of different sources belong to different
//! people only by evidence. Each piece of it needs a second person, or else is true of the one who gave it:
//!
//! - A provider's login has accepted the other login as its own. So that one differs from everyone else at the provider.
//! - Someone has confirmed that a login's holder has no account at a provider. That tells it from everyone but the witness.
//! - An impartial administrator has separated the pair.

use crate::areas::administration::Grantee;
use crate::areas::people::{Absence, Ownership};
use crate::identity::LoginSource;
use crate::ids::{PrincipalName, Stamp};
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::state::State;

/// Why two logins may belong to the same person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Likeness {
    /// They are one login, or logins of one entity.
    Linked,
    /// They are likely duplicates, for this reason.
    Duplicate(String),
    /// They come from different sources, and nothing shows that they belong to different people.
    Unowned,
}

/// Where a person's login comes from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Local,
    /// The path of an auth mount.
    Provider(String),
}

/// A login at an identity provider.
pub(crate) struct Account {
    pub(crate) login: PrincipalName,
    pub(crate) provider: String,
}

/// What is proven about the holder of a login.
struct Evidence<'a> {
    /// The login itself, and the logins that have accepted it.
    logins: Vec<PrincipalName>,
    accounts: Vec<Account>,
    absences: Vec<&'a Absence>,
}

impl State {
    /// `None` if they belong to different people.
    pub(crate) fn likeness(&self, one: &PrincipalName, other: &PrincipalName) -> Option<Likeness> {
        if self.areas.entities.all_logins_of(one).contains(other) {
            return Some(Likeness::Linked);
        }
        if let Some(reason) = self.duplicate_reason(one, other) {
            return Some(Likeness::Duplicate(reason));
        }
        if self.source(one)? == self.source(other)? {
            return None;
        }
        let [own, others] = [one, other].map(|login| self.evidence(login));
        // A deleted user has no entity, but still has an owner.
        if own.logins.iter().any(|login| others.logins.contains(login)) {
            return Some(Likeness::Linked);
        }
        let is_apart = self.proves_apart(&own, &others) || self.is_witnessed(&own, &others) || self.is_witnessed(&others, &own);
        (!is_apart).then_some(Likeness::Unowned)
    }

    /// Whether both are known to be one person's: logins of one entity, or likely duplicates.
    pub(crate) fn is_same_person(&self, one: &PrincipalName, other: &PrincipalName) -> bool {
        self.areas.entities.all_logins_of(one).contains(other) || self.duplicate_reason(one, other).is_some()
    }

    /// Whether two witnesses are different people, whatever either of them has confirmed.
    pub(crate) fn are_proven_apart(&self, one: &PrincipalName, other: &PrincipalName) -> bool {
        self.proves_apart(&self.evidence(one), &self.evidence(other))
    }

    /// `None` for a workload, or a name that only tokens have. A deleted user or role keeps its source, because requests outlive it.
    pub(crate) fn source(&self, login: &PrincipalName) -> Option<Source> {
        match self.identity.login_source(login) {
            Some(LoginSource::User(_)) => Some(Source::Local),
            Some(LoginSource::Issuer(issuer)) if issuer.is_interactive() => Some(Source::Provider(self.provider_path_of(issuer))),
            Some(_) => None,
            None => match self.areas.people.profile(login) {
                Some(profile) => Some(Source::Provider(profile.provider.clone())),
                None => self.areas.credentials.history(login).map(|_| Source::Local),
            },
        }
    }

    pub(crate) fn account(&self, login: &PrincipalName) -> Option<Account> {
        let Source::Provider(provider) = self.source(login)? else { return None };
        Some(Account { login: login.clone(), provider })
    }

    /// The accounts at other sources that are linked to this login, whether or not they have accepted it.
    pub(crate) fn linked_accounts(&self, login: &PrincipalName) -> Vec<Account> {
        let Some(own) = self.source(login) else { return Vec::new() };
        let accounts = self.areas.entities.all_logins_of(login).into_iter().filter_map(|other| self.account(&other));
        accounts.filter(|account| own != Source::Provider(account.provider.clone())).collect()
    }

    /// The accounts that have accepted this login as their own. Before the cluster can record that, every link counts.
    pub(crate) fn owners(&self, login: &PrincipalName) -> Vec<Account> {
        if self.members.level() < SAFE_DEFAULTS_LEVEL {
            return self.linked_accounts(login);
        }
        let Some(ownership) = self.login_ownership(login) else { return Vec::new() };
        let linked = self.areas.entities.all_logins_of(login);
        let is_deleted = self.identity.login_source(login).is_none();
        let owners = ownership.owners.iter().filter(|owner| is_deleted || linked.contains(*owner));
        owners.filter(|owner| !self.is_outdated(owner, ownership.updated)).filter_map(|owner| self.account(owner)).collect()
    }

    /// What is recorded about this login, unless its name has passed to someone else since.
    pub(crate) fn login_ownership(&self, login: &PrincipalName) -> Option<&Ownership> {
        let ownership = self.areas.people.ownership(login)?;
        let is_newer = self.login_exists_since(login).is_some_and(|since| ownership.updated < since);
        (!is_newer && !self.is_outdated(login, ownership.updated)).then_some(ownership)
    }

    /// Whether it is proven which account the login's holder has at this provider, or that they have none.
    pub(super) fn is_settled_at(&self, login: &PrincipalName, provider: &str) -> bool {
        let evidence = self.evidence(login);
        evidence.accounts.iter().any(|account| account.provider == provider)
            || evidence.absences.iter().any(|absence| absence.provider == provider && absence.witnesses.is_empty())
    }

    /// Whether a login may be another person's than at `since`. Until a change of its provider is confirmed, the evidence stays:
    /// without it, nobody might be independent enough to confirm the change.
    fn is_outdated(&self, login: &PrincipalName, since: Stamp) -> bool {
        self.may_be_reassigned(login, since)
            && !Grantee::from_principal(login).is_some_and(|role| self.needs_provider_confirmation(&role))
    }

    fn evidence(&self, login: &PrincipalName) -> Evidence<'_> {
        let owners = self.owners(login);
        let logins: Vec<_> = std::iter::once(login).chain(owners.iter().map(|owner| &owner.login)).cloned().collect();
        let absences = logins.iter().filter_map(|login| self.login_ownership(login)).flat_map(|it| &it.absences).collect();
        Evidence { logins, accounts: self.account(login).into_iter().chain(owners).collect(), absences }
    }

    fn proves_apart(&self, one: &Evidence<'_>, other: &Evidence<'_>) -> bool {
        let are_colleagues = |own: &Account| {
            other.accounts.iter().any(|it| it.provider == own.provider && !self.is_same_person(&it.login, &own.login))
        };
        let is_absent = |one: &Evidence<'_>, other: &Evidence<'_>| one.absent_from(other).any(|it| it.witnesses.is_empty());
        one.accounts.iter().any(are_colleagues)
            || is_absent(one, other)
            || is_absent(other, one)
            || one.logins.iter().any(|own| other.logins.iter().any(|it| self.is_separated(own, it)))
    }

    /// Whether someone other than the holder of `other` has confirmed that the holder of `one` has no account at their provider.
    fn is_witnessed(&self, one: &Evidence<'_>, other: &Evidence<'_>) -> bool {
        let is_third_person = |witness: &PrincipalName| self.proves_apart(&self.evidence(witness), other);
        one.absent_from(other).any(|absence| absence.witnesses.iter().all(is_third_person))
    }
}

impl Evidence<'_> {
    /// The statements that this person has no account at a provider of the other.
    fn absent_from<'a>(&'a self, other: &'a Evidence<'_>) -> impl Iterator<Item = &'a Absence> {
        self.absences.iter().copied().filter(|absence| other.accounts.iter().any(|account| account.provider == absence.provider))
    }
}

//! Likely duplicates: logins that are not linked, although they have the same subject at one provider, have the same email address by
//! their providers' word, or were split without a confirmation. They count as one person until someone links or separates them.

use super::names::LoginNames;
use crate::ids::PrincipalName;
use crate::limits;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// A list compares each login with this many others that share a name with it. Approvals compare their participants directly.
const NEIGHBOURS_MAX: usize = 32;

/// Two logins that probably belong to one person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Duplicate {
    /// One login of each.
    pub logins: [PrincipalName; 2],
    /// What they share, such as `both have the same subject`.
    pub reason: String,
}

impl State {
    /// Why the people with these logins are probably one. `None` if nothing suggests it, they are linked, or someone has separated them.
    #[must_use]
    pub fn duplicate_reason(&self, one: &PrincipalName, other: &PrincipalName) -> Option<String> {
        let own = self.areas.entities.all_logins_of(one);
        let others = self.areas.entities.all_logins_of(other);
        let pairs = || own.iter().flat_map(|one| others.iter().map(move |other| (one, other)));
        if own.contains(other) {
            return None;
        }
        // An earlier decision that they are two people does not apply to a later split.
        if pairs().any(|(one, other)| self.areas.people.former_logins(one).contains(other)) {
            return Some("they were linked, and nobody else has confirmed the split".to_owned());
        }
        if pairs().any(|(one, other)| self.is_separated(one, other)) {
            return None;
        }
        // An unlinked account can log in through another role, and so under another name.
        let with_former = |logins: &BTreeSet<PrincipalName>| -> Vec<PrincipalName> {
            logins.iter().chain(logins.iter().flat_map(|login| self.areas.people.former_logins(login))).cloned().collect()
        };
        let others = with_former(&others);
        with_former(&own).iter().find_map(|one| others.iter().find_map(|other| self.shared_attribute(one, other)))
    }

    /// The likely duplicates of the person with these logins, including disabled ones. Each has the person's own login first.
    #[must_use]
    pub fn duplicates_of(&self, logins: &BTreeSet<PrincipalName>) -> Vec<Duplicate> {
        let keys: BTreeSet<String> = logins.iter().filter_map(|login| self.login_names(login)).flat_map(index_keys).collect();
        if keys.is_empty() {
            return Vec::new();
        }
        let alike = self.personal_logins().filter(|(_, names)| index_keys(*names).any(|key| keys.contains(&key)));
        let found = alike.filter_map(|(other, _)| logins.iter().find_map(|own| self.duplicate(own, &other)));
        self.one_per_pair_of_people(found)
    }

    /// The likely duplicates of which at least one can log in: at most `LISTED_DUPLICATES_MAX`.
    #[must_use]
    pub fn duplicates(&self) -> Vec<Duplicate> {
        let mut index: BTreeMap<String, Vec<PrincipalName>> = BTreeMap::new();
        for (login, names) in self.personal_logins().filter(|(login, _)| self.identity.login_source(login).is_some()) {
            for key in index_keys(names).collect::<BTreeSet<_>>() {
                index.entry(key).or_default().push(login.clone());
            }
        }
        let pairs = index.values().flat_map(|logins| {
            let numbered = logins.iter().enumerate();
            numbered.flat_map(move |(at, one)| logins[at + 1..].iter().take(NEIGHBOURS_MAX).map(move |other| (one, other)))
        });
        let people = &self.areas.people;
        let split = people.splits().flat_map(|one| people.former_logins(one).iter().map(move |other| (one, other)));
        let split = split.filter(|(one, other)| self.can_log_in(one) && self.can_log_in(other));
        let pairs = pairs.chain(split).filter(|(one, other)| self.can_log_in(one) || self.can_log_in(other));
        self.one_per_pair_of_people(pairs.filter_map(|(one, other)| self.duplicate(one, other)))
    }

    /// A login whose entity is disabled, and that has this email address. It looks at all people.
    pub(crate) fn disabled_login_with(&self, email: &str) -> Option<PrincipalName> {
        let entities = &self.areas.entities;
        let logins = (entities.has_disabled() && !email.is_empty()).then(|| self.personal_logins());
        let mut disabled =
            logins.into_iter().flatten().filter(|(login, names)| entities.is_disabled(login) && !names.is_unverified);
        disabled.find(|(_, names)| common_name([names.email, names.account], [email]).is_some()).map(|(login, _)| login)
    }

    /// Whether the user or provider of a login still exists, and nothing disables it.
    #[must_use]
    pub fn can_log_in(&self, login: &PrincipalName) -> bool {
        self.identity.login_source(login).is_some() && !self.is_principal_disabled(login)
    }

    fn duplicate(&self, one: &PrincipalName, other: &PrincipalName) -> Option<Duplicate> {
        Some(Duplicate { reason: self.duplicate_reason(one, other)?, logins: [one.clone(), other.clone()] })
    }

    fn one_per_pair_of_people(&self, all: impl Iterator<Item = Duplicate>) -> Vec<Duplicate> {
        let mut seen = BTreeSet::new();
        let person = |login: &PrincipalName| self.areas.entities.all_logins_of(login).pop_first();
        let new = all.filter(|found| seen.insert(found.logins.iter().map(person).collect::<BTreeSet<_>>()));
        new.take(limits::LISTED_DUPLICATES_MAX).collect()
    }

    pub(super) fn is_separated(&self, one: &PrincipalName, other: &PrincipalName) -> bool {
        let existed = |login, decided| self.login_exists_since(login).is_none_or(|since| since <= decided);
        self.areas.people.distinct_since(one, other).is_some_and(|decided| existed(one, decided) && existed(other, decided))
    }

    fn shared_attribute(&self, one: &PrincipalName, other: &PrincipalName) -> Option<String> {
        let a = self.login_names(one)?;
        let b = self.login_names(other)?;
        if let Some(email) = common_name([stated_email(a)], [stated_email(b)]) {
            return Some(format!("both have the email address {email}"));
        }
        let is_same_subject =
            !a.subject.is_empty() && a.subject == b.subject && self.provider_path(one) == self.provider_path(other);
        is_same_subject.then(|| "both have the same subject".to_owned())
    }
}

/// Empty if the provider has not verified it: anyone could have chosen it.
fn stated_email(names: LoginNames<'_>) -> &str {
    if names.is_unverified { "" } else { names.email }
}

/// Two logins can be alike only if they share one of these.
fn index_keys(names: LoginNames<'_>) -> impl Iterator<Item = String> {
    [stated_email(names), names.subject].into_iter().filter(|name| !name.is_empty()).map(str::to_lowercase)
}

fn common_name<'a>(names: impl IntoIterator<Item = &'a str>, others: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let others: Vec<String> = others.into_iter().map(str::to_lowercase).collect();
    names.into_iter().find(|name| !name.is_empty() && others.contains(&name.to_lowercase()))
}

//! The list of people: users, and everyone who has logged in through an identity provider.
//!
//! A person is listed once, at the first of their logins. A page reads only its own range of each index.

use crate::areas::lifecycle::PersonKey;
use crate::identity::{LoginSource, user_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::state::State;
use std::collections::BTreeSet;

/// One person in the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedPerson {
    /// The first of their logins. The list is sorted by it.
    pub name: PrincipalName,
    /// Their users and their logins through identity providers, in order.
    pub logins: Vec<PrincipalName>,
    /// Whether they can log in.
    pub status: PersonStatus,
    /// See [`State::end_date`].
    pub ends: Option<Stamp>,
    /// See [`State::last_activity`].
    pub last_activity: Option<Stamp>,
}

/// Whether a person can log in. Of the statuses of their logins, the one that comes first here applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PersonStatus {
    /// They can log in, as far as Holdfast knows. Their identity provider may refuse them.
    Active,
    /// They have yet to choose a password.
    Invited,
    /// Their user or entity is disabled, or their end date has passed.
    Disabled,
    /// The role through which they logged in was deleted.
    NoLogin,
}

impl State {
    /// The first `count` people whose names come after `after`.
    #[must_use]
    pub fn people_after(&self, after: Option<&PrincipalName>, count: usize, now: Stamp) -> Vec<ListedPerson> {
        let start = after.map_or("", PrincipalName::as_str);
        let is_first = |login: &PrincipalName| self.logins_of_person(login).first() == Some(login);
        let users = self.identity.users_after(start).map(|user| user_principal(&user.name));
        let profiles = self.areas.people.profiles_after(start).map(|profile| profile.principal.clone());
        let mut names: BTreeSet<PrincipalName> = users.filter(is_first).take(count).collect();
        names.extend(profiles.filter(is_first).take(count));
        // Those who last logged in under an earlier release have only an alias. So do CI jobs, of which there may be many.
        let end = count.checked_sub(1).and_then(|last| names.iter().nth(last)).cloned();
        let aliased = self.areas.entities.principals_after(after).take_while(|login| end.as_ref().is_none_or(|end| *login < end));
        let others = aliased.filter(|login| login.as_str().starts_with("jwt/") && self.areas.people.profile(login).is_none());
        names.extend(others.filter(|login| is_first(login)).take(count).cloned());
        names.iter().take(count).filter_map(|name| self.listed_person(name, now)).collect()
    }

    /// The person who has this login. `None` if no person has it.
    #[must_use]
    pub fn listed_person(&self, login: &PrincipalName, now: Stamp) -> Option<ListedPerson> {
        let logins = self.logins_of_person(login);
        Some(ListedPerson {
            name: logins.first()?.clone(),
            status: logins.iter().map(|login| self.login_status(login, now)).min()?,
            ends: self.end_date(&PersonKey::Login(login.clone())),
            last_activity: self.last_activity(login),
            logins,
        })
    }

    fn logins_of_person(&self, login: &PrincipalName) -> Vec<PrincipalName> {
        self.areas.entities.all_logins_of(login).into_iter().filter(|login| self.login_names(login).is_some()).collect()
    }

    fn login_status(&self, login: &PrincipalName, now: Stamp) -> PersonStatus {
        match self.identity.login_source(login) {
            _ if self.is_principal_disabled(login) || self.has_login_ended(login, now) => PersonStatus::Disabled,
            Some(LoginSource::User(user)) if user.is_invited() => PersonStatus::Invited,
            Some(_) => PersonStatus::Active,
            None => PersonStatus::NoLogin,
        }
    }
}

//! Decides whether two participants in an approval are treated as one person. Used by break-glass, promotions, emergency
//! rotations, change requests, administration requests and identity provider changes.
//!
//! They are one person if they are logins of one entity or likely duplicates, if one created the other's login or token, or if
//! a credential reset links them. A common creator is not enough: in most teams, one administrator has created every account.

use crate::ids::{PrincipalName, Stamp};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

/// A requester, approver or reviewer.
pub(crate) struct Person<'a> {
    state: &'a State,
    pub(crate) name: &'a PrincipalName,
    /// The name itself, and the principals of the tokens from which its tokens derive.
    logins: BTreeSet<&'a PrincipalName>,
    /// The principals in `logins`, their creators, and all other logins of the same entities.
    controllers: BTreeSet<PrincipalName>,
    /// Resets that were undone after this time still apply.
    since: Option<Stamp>,
}

impl State {
    /// The person who logs in under this name.
    pub(crate) fn person<'a>(&'a self, name: &'a PrincipalName) -> Person<'a> {
        Person { state: self, name, logins: [name].into(), controllers: self.creators(name), since: None }
    }

    fn creators(&self, name: &PrincipalName) -> BTreeSet<PrincipalName> {
        let mut creators = self.login_controllers(name);
        let admission = self.workload_named(name).and_then(|workload| self.areas.administration.admission(&workload));
        let recorded = self.created_under(name).iter().chain(admission.into_iter().flat_map(|admission| &admission.creators));
        creators.extend(recorded.flat_map(|by| self.areas.entities.all_logins_of(by)));
        creators
    }
}

impl<'a> Person<'a> {
    /// Also considers every valid token in this name.
    pub(crate) fn with_tokens(self, now: Stamp) -> Person<'a> {
        let state = self.state;
        let name = self.name;
        let tokens: Vec<&'a Token> = state.tokens_of(name).filter(|token| state.is_active_at(token, now)).collect();
        let person = if tokens.iter().any(|token| state.outlives_resets(token)) { self.since(Stamp(0)) } else { self };
        person.with_ancestors(tokens.into_iter().flat_map(|token| state.lineage_principals(token)))
    }

    /// Also considers a token that derives from tokens of these principals.
    pub(crate) fn with_ancestors(mut self, names: impl IntoIterator<Item = &'a PrincipalName>) -> Person<'a> {
        for name in names {
            if self.logins.insert(name) {
                self.controllers.extend(self.state.creators(name));
            }
        }
        self
    }

    /// Also considers credential resets that were still in effect at `since`, the earliest time at which the person may have
    /// acted.
    pub(crate) fn since(self, since: Stamp) -> Person<'a> {
        Person { since: Some(self.since.map_or(since, |earlier| earlier.min(since))), ..self }
    }

    /// Everyone who may be able to act in this name: its creators, and those who reset it.
    pub(crate) fn possible_users(&self) -> BTreeSet<PrincipalName> {
        let resetters = self.logins.iter().flat_map(|login| self.state.resetters(login, self.since));
        self.controllers.iter().chain(resetters).cloned().collect()
    }

    /// Why both count as one person; `None` if they are two.
    pub(crate) fn why_same(&self, other: &Person<'a>) -> Option<String> {
        if self.state.areas.entities.all_logins_of(self.name).contains(other.name) {
            return Some(format!(
                "{} and {} are logins of one entity",
                self.state.label(self.name),
                self.state.label(other.name)
            ));
        }
        let created = self.why_created_by(other).or_else(|| other.why_created_by(self));
        created
            .or_else(|| self.why_duplicate_of(other))
            .or_else(|| other.why_duplicate_of(self))
            .or_else(|| self.why_same_by_reset(other))
    }

    /// Explains why `other` is a likely duplicate of this person, or of a principal who controls this person's login. `None` if
    /// it is neither.
    pub(crate) fn why_duplicate_of(&self, other: &Person<'a>) -> Option<String> {
        let state = self.state;
        self.controllers.iter().find_map(|own| {
            let reason = state.duplicate_reason(own, other.name)?;
            Some(format!(
                "{} and {} are likely duplicates ({reason}), which `holdfast entity duplicates` helps an administrator to resolve",
                state.label(own),
                state.label(other.name)
            ))
        })
    }

    /// The part of `why_same` that follows from resets.
    pub(crate) fn why_same_by_reset(&self, other: &Person<'a>) -> Option<String> {
        self.why_reset_by(other).or_else(|| other.why_reset_by(self))
    }

    fn why_created_by(&self, other: &Person<'a>) -> Option<String> {
        self.controllers.contains(other.name).then(|| {
            let what = if self.state.creators(self.name).contains(other.name) { "the login" } else { "a token" };
            format!("{} created {what} of {}", self.state.label(other.name), self.state.label(self.name))
        })
    }

    fn why_reset_by(&self, other: &Person<'a>) -> Option<String> {
        let state = self.state;
        // A login that both derive from is a common creator, no matter who reset it.
        let other_resets: Vec<_> = other.resets_apart_from(self).collect();
        self.resets_apart_from(other).find_map(|(login, by)| {
            let is_resetter = |name: &PrincipalName| state.is_same_person(by, name);
            let more = if is_resetter(other.name) {
                String::new()
            } else if let Some((second, _)) = other_resets.iter().find(|(_, by)| is_resetter(by)) {
                format!(" and of {}", state.label(second))
            } else if other.controllers.iter().any(is_resetter) && !state.creators(login).contains(by) {
                format!(" and created the login or token of {}", state.label(other.name))
            } else {
                return None;
            };
            Some(format!("{} reset the credentials of {}{more}", state.label(by), state.label(login)))
        })
    }

    /// The logins of this person that `other` does not share, each paired with a principal who reset its credentials.
    fn resets_apart_from(&self, other: &Person<'a>) -> impl Iterator<Item = (&'a PrincipalName, &'a PrincipalName)> {
        let own = self.logins.iter().copied().filter(move |login| !other.logins.contains(login));
        own.flat_map(move |login| self.state.resetters(login, self.since).into_iter().map(move |by| (login, by)))
    }
}

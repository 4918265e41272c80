//! Who a recorded review must decide on: every person, machine and token holder who has access now.

use super::PrincipalUsage;
use crate::areas::reviews::{ReviewSubject, SubjectKind};
use crate::identity::{LoginSource, machine_principal, user_principal};
use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::policy::{ROOT, SYSTEM_PRINCIPAL};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};

/// Names in ascending order.
pub(super) type SortedNames<'a> = Box<dyn Iterator<Item = PrincipalName> + 'a>;

impl State {
    /// The subject to whom a login belongs. `None` if they can neither log in nor use a token, and for the logins of CI jobs,
    /// certificates and other workloads, which get their access from a role.
    #[must_use]
    pub fn review_subject(&self, login: &PrincipalName, now: Stamp) -> Option<ReviewSubject> {
        let logins = self.areas.entities.all_logins_of(login);
        let (kind, name) = logins.iter().filter_map(|login| Some((self.subject_kind(login, now)?, login))).min()?;
        let name = name.clone();
        if !logins.iter().any(|login| self.can_log_in(login) || self.active_tokens(login, now).next().is_some()) {
            return None;
        }
        Some(ReviewSubject {
            kind,
            display_name: logins.iter().find_map(|login| self.display_name(login.as_str())).unwrap_or_default(),
            policies: logins.iter().flat_map(|login| self.policies_held_by(login, now)).collect(),
            last_used: self.last_activity(&name),
            name,
            logins,
        })
    }

    /// The tokens in this name that come from no login in this name.
    pub(crate) fn standalone_tokens<'a>(&'a self, name: &'a PrincipalName, now: Stamp) -> impl Iterator<Item = &'a Token> {
        let is_own_login = move |token: &Token| token.login.is_auth_method() && token.principal == *name;
        self.active_tokens(name, now).filter(move |token| !self.lineage(token).any(is_own_login))
    }

    /// The names after `after` in every index that can contain the name of a subject.
    pub(super) fn subject_indexes<'a>(&'a self, after: Option<&'a PrincipalName>) -> Vec<SortedNames<'a>> {
        let start = after.map_or("", PrincipalName::as_str);
        let range = (Excluded(start), Unbounded);
        let machine_start = start.strip_prefix("machine/").or((start < "machine/").then_some(""));
        let machines = machine_start.into_iter().flat_map(move |name| self.identity.machines_after(name));
        vec![
            Box::new(self.identity.users_after(start).map(|user| user_principal(&user.name))),
            Box::new(machines.map(|machine| machine_principal(&machine.name))),
            Box::new(self.areas.people.profiles_after(start).map(|profile| profile.principal.clone())),
            Box::new(self.areas.entities.principals_after(after).cloned()),
            Box::new(self.logins.range::<_, str>(range).map(|(name, _)| name.clone())),
            Box::new(self.issued.range::<_, str>(range).map(|(name, _)| name.clone())),
        ]
    }

    fn subject_kind(&self, login: &PrincipalName, now: Stamp) -> Option<SubjectKind> {
        match self.identity.login_source(login) {
            Some(LoginSource::User(_)) => Some(SubjectKind::Person),
            // A token can have any name below that of a machine.
            Some(LoginSource::Machine(machine)) if machine_principal(&machine.name) == *login => Some(SubjectKind::Machine),
            Some(LoginSource::Issuer(issuer)) if self.areas.people.profile(login).is_some() || self.identifies_people(issuer) => {
                Some(SubjectKind::Person)
            }
            // Reports test the root token separately.
            _ if [ROOT, SYSTEM_PRINCIPAL].contains(&login.as_str()) => None,
            _ => self.standalone_tokens(login, now).next().map(|_| SubjectKind::Token),
        }
    }

    fn active_tokens<'a>(&'a self, name: &PrincipalName, now: Stamp) -> impl Iterator<Item = &'a Token> + use<'a> {
        self.tokens_of(name).filter(move |token| self.is_active_at(token, now))
    }

    fn policies_held_by(&self, login: &PrincipalName, now: Stamp) -> BTreeSet<PolicyName> {
        let mut holder = PrincipalUsage::from_login(self, login).unwrap_or_default();
        for token in self.active_tokens(login, now) {
            holder.add_token(self, token);
        }
        holder.policies.into_keys().collect()
    }
}

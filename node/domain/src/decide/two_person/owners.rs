//! Records the evidence that tells logins of different sources apart: who owns a login, and who has no account at a provider.
//!
//! Anyone who manages entities can link two logins, but only the owner's own word makes the link evidence. Otherwise an administrator
//! could link her local user to a colleague, and approve its requests with her own single sign-on.

use super::control::Party;
use super::table::Purpose;
use super::verdict::Assurance;
use crate::areas::AreaEvent;
use crate::areas::people::{Absence, Ownership, PeopleEvent};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::rejection::{Access, Rejection, SYSTEM};
use crate::state::{Likeness, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl RequestContext<'_> {
    /// The records of a repeated link, by which the owner or the root token accepts it. `linked` are the logins of the entity. `None`
    /// if the link is new, or the caller cannot accept it.
    pub(in crate::decide) fn accept_link(
        &self,
        linked: &BTreeSet<PrincipalName>,
        named: &PrincipalName,
    ) -> Option<Result<Vec<Event>, Rejection>> {
        // The two logins may be named in either order. With a third, the owner could accept a login that she has not seen.
        let pairs = linked.iter().flat_map(|other| [[named, other], [other, named]]);
        let is_meant = |[login, _]: &[&PrincipalName; 2]| *login == named || linked.len() == 2 || self.is_root_token();
        let accepted: Vec<_> =
            pairs.filter(is_meant).filter(|[login, owner]| self.may_accept(self.state, login, owner)).collect();
        (linked.contains(named) && !accepted.is_empty()).then(|| acceptances(self.state, accepted, self.context.stamp))
    }

    /// The records which state that the holder of `login` has no account at the providers to which it is not linked.
    pub(in crate::decide) fn confirm_no_owner(&self, login: &PrincipalName) -> Result<Vec<Event>, Rejection> {
        let state = self.state;
        let own = state.account(login).into_iter().chain(state.linked_accounts(login));
        let mut providers = state.providers();
        for account in own {
            providers.remove(&account.provider);
        }
        if providers.is_empty() {
            return Err(Rejection::invalid(format!(
                "{} has no other identity provider to be confirmed for. If a link to it is wrong, remove that with `holdfast entity unlink`",
                state.label(login)
            )));
        }
        let witnesses = if self.is_root_token() { Vec::new() } else { self.witnesses(login)? };
        let mut ownership = editable(state, login, self.context.stamp)?;
        for provider in providers {
            let earlier = ownership.absences.extract_if(.., |absence| absence.provider == provider).next();
            let witnesses =
                earlier.map_or_else(|| witnesses.clone(), |earlier| possible_owners(state, &earlier.witnesses, &witnesses));
            ownership.absences.push(Absence { provider, witnesses });
        }
        Ok(vec![Event::Area(AreaEvent::People(PeopleEvent::NoOwnerConfirmed(Arc::new(ownership))))])
    }

    /// The logins behind the caller that could be the owner themselves. It refuses a caller who is tied to `login` in another way.
    fn witnesses(&self, login: &PrincipalName) -> Result<Vec<PrincipalName>, Rejection> {
        let state = self.state;
        let now = self.context.stamp;
        let denied = |why: String| {
            let principal = self.token.principal.to_string();
            Rejection::denied(
                Access { principal, capability: "confirm".into(), subject: login.to_string(), environment: SYSTEM.into() },
                why,
            )
        };
        let ties =
            state.ties(Purpose::Headcount, Party::holding(self.token).with_tokens(now), Party::named(login).with_tokens(now));
        if let Some(tie) = ties.iter().find(|tie| tie.likeness != Some(Likeness::Unowned)) {
            let why = if tie.is_same_entity() {
                "it is your own login".to_owned()
            } else {
                state.explain_tie(tie, ": ask another colleague")
            };
            return Err(denied(format!("another person must, because {why}")));
        }
        state.check_approver_login(self.token, Assurance::Confirmation).map_err(|refusal| denied(refusal.to_string()))?;
        let names: BTreeSet<_> = ties.into_iter().map(|tie| tie.caller.name).collect();
        Ok(names.into_iter().collect())
    }

    /// Whether the caller speaks for `owner`, an account at another source than `login`.
    fn may_accept(&self, state: &State, login: &PrincipalName, owner: &PrincipalName) -> bool {
        let is_owner = || {
            let is_trusted =
                self.state.provider_changes_behind(self.token).into_iter().all(|change| self.state.is_trusted_change(change));
            *owner == self.token.principal && self.is_own_login() && !self.token.is_scoped() && is_trusted
        };
        (self.is_root_token() || is_owner()) && state.linked_accounts(login).iter().any(|account| account.login == *owner)
    }
}

/// The records of the links that `after` adds, and that the caller accepts by making them. `logins` are those whose entities changed.
pub(super) fn records(
    ctx: &RequestContext<'_>,
    after: &State,
    logins: &BTreeSet<PrincipalName>,
) -> Result<Vec<Event>, Rejection> {
    let mut new = Vec::new();
    for login in logins {
        let before = ctx.state.areas.entities.all_logins_of(login);
        let added = after.areas.entities.all_logins_of(login).into_iter().filter(|other| !before.contains(other));
        new.extend(added.map(|other| (login, other)));
    }
    let pairs = new.iter().flat_map(|(login, other)| [[*login, other], [other, *login]]);
    acceptances(after, pairs.filter(|[login, owner]| ctx.may_accept(after, login, owner)).collect(), ctx.context.stamp)
}

impl State {
    /// The records that accept every link which exists, for the upgrade to the first level that tells accepted links from others.
    pub(crate) fn accept_current_links(&self) -> Vec<Event> {
        let aliases = self.areas.entities.entries().filter_map(|entry| entry.alias());
        let mut logins: Vec<&PrincipalName> = aliases.flat_map(|alias| &alias.principals).collect();
        // Local users come first, in case not all fit.
        logins.sort_by_key(|login| login.as_str().contains('/'));
        let ownerships = logins.into_iter().filter_map(|login| {
            let owners: Vec<_> = self.linked_accounts(login).into_iter().map(|account| account.login).collect();
            (!owners.is_empty()).then(|| Ownership { login: login.clone(), owners, absences: Vec::new(), updated: self.stamp() })
        });
        let required =
            (!self.providers().is_empty()).then(|| Event::Area(AreaEvent::People(PeopleEvent::OwnersRequired(self.stamp()))));
        required.into_iter().chain(ownerships.take(limits::LINKS_ACCEPTED_AT_UPGRADE_MAX).map(accepted_event)).collect()
    }
}

/// Each pair is a login and its owner.
fn acceptances(state: &State, pairs: Vec<[&PrincipalName; 2]>, now: Stamp) -> Result<Vec<Event>, Rejection> {
    if state.members().level() < SAFE_DEFAULTS_LEVEL {
        return Ok(Vec::new());
    }
    let mut by_login: BTreeMap<&PrincipalName, BTreeSet<&PrincipalName>> = BTreeMap::new();
    for [login, owner] in pairs {
        by_login.entry(login).or_default().insert(owner);
    }
    let mut events = Vec::new();
    for (login, owners) in by_login {
        let mut ownership = editable(state, login, now)?;
        let added: Vec<_> = owners.into_iter().filter(|owner| !ownership.owners.contains(owner)).cloned().collect();
        if !added.is_empty() {
            let providers: Vec<_> =
                added.iter().filter_map(|owner| state.account(owner)).map(|account| account.provider).collect();
            ownership.absences.retain(|absence| !providers.contains(&absence.provider));
            ownership.owners.extend(added);
            events.push(accepted_event(ownership));
        }
    }
    Ok(events)
}

/// What is recorded about a login, without what no longer applies.
fn editable(state: &State, login: &PrincipalName, now: Stamp) -> Result<Ownership, Rejection> {
    let people = &state.areas.people;
    if people.ownership(login).is_none() && people.distinct_count() >= limits::DISTINCT_PAIRS_MAX {
        return Err(Rejection::Limit(format!("the limit of {} decisions about people is reached", limits::DISTINCT_PAIRS_MAX)));
    }
    let providers = state.providers();
    let stored = state.login_ownership(login).filter(|it| !state.may_be_reassigned(login, it.updated));
    let absences = stored.into_iter().flat_map(|it| &it.absences);
    let is_current = |owner: &PrincipalName| stored.is_some_and(|it| !state.may_be_reassigned(owner, it.updated));
    Ok(Ownership {
        login: login.clone(),
        owners: state.owners(login).into_iter().map(|owner| owner.login).filter(is_current).collect(),
        absences: absences.filter(|absence| providers.contains(&absence.provider)).cloned().collect(),
        updated: now,
    })
}

/// Only someone who is behind both confirmations can have made them about their own login.
fn possible_owners(state: &State, earlier: &[PrincipalName], later: &[PrincipalName]) -> Vec<PrincipalName> {
    let may_be_in =
        |name: &PrincipalName, others: &[PrincipalName]| others.iter().any(|other| !state.are_proven_apart(name, other));
    let behind_both =
        earlier.iter().filter(|name| may_be_in(name, later)).chain(later.iter().filter(|name| may_be_in(name, earlier)));
    let names: BTreeSet<_> = behind_both.collect();
    // Either list alone is a sound answer, so the limit does not cut names from one.
    if names.len() > limits::CONTROLLERS_MAX { later.to_vec() } else { names.into_iter().cloned().collect() }
}

fn accepted_event(ownership: Ownership) -> Event {
    Event::Area(AreaEvent::People(PeopleEvent::OwnerAccepted(Arc::new(ownership))))
}

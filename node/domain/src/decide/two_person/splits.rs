//! Remembers logins that were linked, so that they stay one person until someone else confirms the split.
//!
//! Splits are derived from the entities before and after a decision, which covers every API and every kind of edit.

use crate::areas::AreaEvent;
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::people::PeopleEvent;
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::PrincipalName;
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The logins whose alias, entity or groups these events change.
pub(super) fn edited_logins(state: &State, events: &[Event]) -> BTreeSet<PrincipalName> {
    let mut ids = Vec::new();
    let mut logins = BTreeSet::new();
    for event in events {
        let Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) = event else { continue };
        for change in changes {
            match change {
                Change::Drop(id) => ids.push(*id),
                Change::Put(entry) => {
                    ids.push(entry.id);
                    ids.extend(entry.group().into_iter().flat_map(|_| entry.references()));
                    logins.extend(entry.alias().into_iter().flat_map(|alias| &alias.principals).cloned());
                }
            }
        }
    }
    logins.extend(state.areas.entities.principals_below(ids));
    logins
}

/// The records of the people's logins that `after` no longer links. An impartial caller confirms a split by making it.
pub(super) fn records(
    ctx: &RequestContext<'_>,
    after: &State,
    logins: &BTreeSet<PrincipalName>,
) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let is_personal = |login: &&PrincipalName| state.workload_named(login).is_none();
    let mut edits = Edits::new(state);
    for login in logins.iter().filter(is_personal) {
        let before = state.areas.entities.all_logins_of(login);
        for other in before.difference(&after.areas.entities.all_logins_of(login)).filter(is_personal) {
            edits.set([login, other], !state.is_impartial(ctx.token, [login, other]));
        }
    }
    edits.into_events()
}

/// The records that confirm the split of two people, under all their logins.
pub(crate) fn confirm_split(state: &State, people: [&PrincipalName; 2]) -> Result<Vec<Event>, Rejection> {
    let [own, others] = people.map(|login| state.areas.entities.all_logins_of(login));
    let mut edits = Edits::new(state);
    for one in &own {
        for other in &others {
            edits.set([one, other], false);
        }
    }
    edits.into_events()
}

/// The new former logins of each login that a decision concerns.
struct Edits<'a> {
    state: &'a State,
    former: BTreeMap<PrincipalName, BTreeSet<PrincipalName>>,
}

impl<'a> Edits<'a> {
    fn new(state: &'a State) -> Edits<'a> {
        Edits { state, former: BTreeMap::new() }
    }

    fn set(&mut self, [one, other]: [&PrincipalName; 2], is_one_person: bool) {
        let people = &self.state.areas.people;
        for [login, partner] in [[one, other], [other, one]] {
            let former =
                self.former.entry(login.clone()).or_insert_with(|| people.former_logins(login).iter().cloned().collect());
            if is_one_person {
                former.insert(partner.clone());
            } else {
                former.remove(partner);
            }
        }
    }

    fn into_events(self) -> Result<Vec<Event>, Rejection> {
        let people = &self.state.areas.people;
        let mut events = Vec::new();
        for (login, former) in self.former {
            let former = Vec::from_iter(former);
            let stored = people.former_logins(&login);
            let is_full = former.len() > limits::FORMER_LOGINS_MAX || people.splits().len() >= limits::DISTINCT_PAIRS_MAX;
            if former.len() > stored.len() && is_full {
                return Err(Rejection::Limit(format!(
                    "{login} would have too many unconfirmed splits: ask another administrator to unlink it"
                )));
            }
            if former != stored {
                events.push(Event::Area(AreaEvent::People(PeopleEvent::FormerLoginsSet { login, former })));
            }
        }
        Ok(events)
    }
}

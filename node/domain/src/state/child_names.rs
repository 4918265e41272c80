//! What a person has set up with a token in another name. Such objects record only that name, and they outlast the token. So
//! each of the token's creators gets a holding of the name.

use super::State;
use super::held_items::last_expiry;
use super::owners::changed_object;
use crate::areas::AreaEvent;
use crate::areas::offboarding::{Holding, IssuedCredential, Item, ItemId, ItemKind, Leaver, NEVER, OffboardingEvent};
use crate::event::Event;
use crate::identity::IdentityEvent;
use crate::ids::{PrincipalName, Stamp};
use crate::record::RecordContext;
use std::collections::BTreeSet;

/// The most former names of one person that are examined one by one. The others are listed if any name has something open.
const NAMES_EXAMINED_MAX: usize = 64;

impl State {
    /// Records that `creators` could use the token with which something was set up in `name`.
    pub(super) fn track_child_name(
        &mut self,
        name: &PrincipalName,
        creators: &BTreeSet<PrincipalName>,
        expires: Stamp,
        ctx: &RecordContext<'_>,
    ) {
        let item = ItemId::global(ItemKind::ChildName, name);
        let record = IssuedCredential { name: ctx.seq.0.to_string(), expires };
        for creator in creators.iter().filter(|creator| *creator != name) {
            self.track_issued(creator, &item, &record, expires, ctx);
        }
    }

    /// An earlier release did not record which token set something up, so it may have been any token of that name.
    pub(super) fn adopt_child_names(&mut self, ctx: &RecordContext<'_>) {
        let secret_ids = self.identity.machines().flat_map(|machine| self.identity.secret_ids_of(&machine.name));
        let mut names: BTreeSet<PrincipalName> = secret_ids.map(|secret| secret.created_by.clone()).collect();
        names.extend(self.identity.users().map(|user| user.created_by.clone()));
        names.extend(self.identity.all_wrapped().map(|wrapped| wrapped.created_by.clone()));
        let ownerships = self.owned_objects().filter_map(|item| self.ownership(&item.id));
        names.extend(ownerships.flat_map(|ownership| [ownership.owner, ownership.editor]));
        for name in names {
            let creators = self.tokens_of(&name).flat_map(|token| self.lineage_principals(token)).cloned().collect();
            self.track_child_name(&name, &creators, NEVER, ctx);
        }
    }

    /// The other names in which a person has child tokens, or has set up something that is still open.
    pub(super) fn child_name_items(&self, person: &Leaver) -> Vec<Item> {
        let tokens =
            self.token_holders(person).into_iter().flat_map(|name| self.tokens_named(name)).map(|token| token.accessor).collect();
        let current = self.descendant_principals(tokens);
        let former = self.open_child_names(person);
        let items = current.union(&former).filter(|name| !person.principals.contains(*name)).map(|name| {
            let detail = if current.contains(name) {
                "they have child tokens in this name: offboard it too, for what these set up"
            } else {
                "they set something up with a token in this name: offboard it too, or check it and sign it off"
            };
            let id = ItemId::global(ItemKind::ChildName, name);
            Item { id, subject: name.to_string(), is_active: true, detail: detail.to_owned(), expires: None }
        });
        items.collect()
    }

    fn open_child_names(&self, person: &Leaver) -> BTreeSet<PrincipalName> {
        let held = person.principals.iter().flat_map(|name| self.areas.offboarding.holdings.held_by(name, ItemKind::ChildName));
        let names: BTreeSet<PrincipalName> = held
            .filter(|(_, holding)| matches!(holding, Holding::Issued(issued) if issued.expires() > Some(self.stamp)))
            .filter_map(|(item, _)| PrincipalName::parse(&item.name).ok())
            .collect();
        if names.is_empty() || !self.has_left_something(names.clone()) {
            return BTreeSet::new();
        }
        let is_open = |index: usize, name: &PrincipalName| {
            index >= NAMES_EXAMINED_MAX || self.has_left_something(BTreeSet::from([name.clone()]))
        };
        names.into_iter().enumerate().filter(|(index, name)| is_open(*index, name)).map(|(_, name)| name).collect()
    }

    /// Whether something that was set up in these names is open. A machine login always counts, because what it read stays known.
    fn has_left_something(&self, principals: BTreeSet<PrincipalName>) -> bool {
        use ItemKind as K;
        let names = Leaver { principals, entity: None };
        let mut kinds = [K::SecretId, K::Wrapping, K::Account, K::OrphanToken].into_iter().chain(K::OWNED);
        names.principals.iter().any(|name| self.machine_access(name).next().is_some())
            || kinds.any(|kind| self.items_of_kind(&names, kind).iter().any(|item| item.is_active))
    }
}

/// If a record sets up something that outlasts the caller's token, until when that can be used.
pub(super) fn set_up_until(event: &Event) -> Option<Stamp> {
    match event {
        Event::Identity(IdentityEvent::Wrapped { wrapped } | IdentityEvent::SecretWrapped { wrapped, .. }) => {
            Some(wrapped.expires)
        }
        Event::Identity(
            IdentityEvent::SecretIdIssued { .. } | IdentityEvent::SecretIdIssuedWith { .. } | IdentityEvent::UserCreated { .. },
        )
        | Event::Area(AreaEvent::Offboarding(OffboardingEvent::Transferred { .. })) => Some(NEVER),
        _ if changed_object(event).is_some_and(|(_, exists)| exists) => Some(NEVER),
        _ => {
            let orphan = event.new_token().filter(|token| token.terms.parent.is_none() && !token.login.is_auth_method())?;
            Some(last_expiry(&[orphan]).unwrap_or(NEVER))
        }
    }
}

//! The offboarding inventory: what a person holds and has set up.

use super::held_items::last_expiry;
use super::{Duplicate, State, UnownedLogin};
use crate::areas::break_glass::{Requester, profile_path};
use crate::areas::entities::ENTITIES_FOLDER;
use crate::areas::offboarding::{ActionKind, Item, ItemId, ItemKind, Leaver};
use crate::identity::{LoginSource, user_principal};
use crate::ids::PrincipalName;
use crate::policy::{AccessContext, Capability};
use crate::rejection::Rejection;
use crate::token::Token;
use std::collections::BTreeSet;

impl State {
    /// Resolves the person to offboard from a principal or, if no login has that name, from an entity name.
    #[must_use]
    pub fn leaver(&self, name: &PrincipalName) -> Leaver {
        let entities = &self.areas.entities;
        let by_name = || entities.find(false, name.as_str()).filter(|_| self.identity.login_source(name).is_none());
        let entity = entities.entity_for(name).map(|(entry, _)| entry).or_else(by_name).map(|entry| entry.id);
        let mut principals = entities.principals_below(entity.into_iter().collect());
        principals.insert(name.clone());
        Leaver { principals, entity }
    }

    /// All items of a person.
    #[must_use]
    pub fn inventory(&self, person: &Leaver) -> Vec<Item> {
        ItemKind::ALL.iter().flat_map(|kind| self.items_of_kind(person, *kind)).collect()
    }

    /// Checks the permission to see and change an item. It is the one that the item's own commands need, but seals are ignored.
    ///
    /// # Errors
    /// If permission is denied.
    pub fn authorize_item(&self, access: &AccessContext<'_>, item: &Item) -> Result<(), Rejection> {
        use ItemKind as K;
        let capability = match (item.id.kind, &item.id.environment) {
            (K::Connection, Some(environment)) => return self.authorize_connection(access, environment, &item.subject),
            (K::Machine | K::Certificate | K::SshCertificate | K::ForgottenLease, _) => {
                return self.authorize(access, Capability::Identities, None, item.subject.as_str()).map(drop);
            }
            (K::User | K::Entity | K::SecretId | K::Pipeline | K::Login | K::Account | K::Duplicate, _) => Capability::Identities,
            (K::Tokens | K::OrphanToken | K::Wrapping | K::ChildName, _) => Capability::Tokens,
            (K::Route | K::Store | K::Connection | K::Schedule | K::Proxy | K::BreakGlass, _) => Capability::Governance,
            (K::Lease, _) => Capability::List,
        };
        self.authorize(access, capability, item.id.environment.as_ref(), item.subject.as_str()).map(drop)
    }

    /// Whether an offboarding lists an item for this caller. An auditor can read its name in the audit log anyway.
    #[must_use]
    pub fn may_list_item(&self, access: &AccessContext<'_>, item: &Item) -> bool {
        self.authorize_item(access, item).is_ok()
            || (self.evaluate(access, Capability::Audit, None, "").is_allowed()
                && self.evaluate(access, Capability::Audit, item.id.environment.as_ref(), &item.subject).is_allowed())
    }

    /// The mount whose identity provider holds this item as its SCIM token. An offboarding does not revoke that, or the provider
    /// could not report the next leaver. It stays open until the token is replaced.
    #[must_use]
    pub fn scim_mount_of(&self, item: &Item) -> Option<&str> {
        let mut connections = self.areas.scim.connections().filter(|_| item.id.kind == ItemKind::OrphanToken);
        connections.find(|connection| connection.token.to_string() == item.id.name).map(|connection| connection.mount.as_str())
    }

    /// What an administrator has to do about an open item.
    #[must_use]
    pub fn item_remedy(&self, item: &Item) -> String {
        match self.scim_mount_of(item) {
            Some(mount) => format!("run `holdfast scim enable {mount}`, and enter the new token at the identity provider"),
            None => item.id.kind.ending().remedy().unwrap_or_default().to_owned(),
        }
    }

    /// The actions that would have an effect on an item now. A disabled entity's tokens can still be revoked, because enabling the
    /// entity would make them valid again. So can an entity that only SCIM has disabled, because a reactivation would enable it.
    #[must_use]
    pub fn item_actions(&self, item: &Item) -> Vec<ActionKind> {
        let kind = item.id.kind;
        let entry = || self.areas.entities.find(false, &item.id.name);
        let is_provisional =
            kind == ItemKind::Entity && entry().is_some_and(|entry| self.areas.scim.has_disabled(entry.id, entry.version));
        let is_open = (item.is_active || kind == ItemKind::Tokens || is_provisional) && self.scim_mount_of(item).is_none();
        kind.actions().iter().copied().filter(|action| is_open || *action == ActionKind::Transfer).collect()
    }

    /// The items of one kind.
    #[must_use]
    pub fn items_of_kind(&self, person: &Leaver, kind: ItemKind) -> Vec<Item> {
        use ItemKind as K;
        let names = person.principals.iter();
        match kind {
            K::User | K::Login => names.filter_map(|name| self.login_item(name)).filter(|item| item.id.kind == kind).collect(),
            K::Entity => self.entity_item(person).into_iter().collect(),
            K::Tokens => self.token_holders(person).into_iter().filter_map(|name| self.tokens_item(name)).collect(),
            K::OrphanToken => self.orphan_items(person),
            K::Wrapping => self.wrapping_items(person),
            K::SecretId => self.secret_id_items(person),
            K::Pipeline | K::Route | K::Store | K::Connection | K::Schedule | K::Proxy => {
                self.objects_of_kind(kind).into_iter().filter_map(|item| self.owned_item(person, item)).collect()
            }
            K::Lease => self.lease_items(person),
            K::BreakGlass => self.profile_items(person),
            K::Account => self.account_items(person),
            K::ChildName => self.child_name_items(person),
            K::Duplicate => self.duplicate_items(person),
            K::Machine => self.machine_items(person),
            K::Certificate | K::SshCertificate | K::ForgottenLease => self.issued_items(person, kind),
        }
    }

    fn login_item(&self, name: &PrincipalName) -> Option<Item> {
        Some(match self.identity.login_source(name)? {
            LoginSource::User(user) => {
                Item { is_active: !user.disabled, ..item(ItemKind::User, name, name, "logs in with a password") }
            }
            _ => {
                let who = self.display_name(name.as_str()).map(|display| format!("{display} ")).unwrap_or_default();
                let detail =
                    format!("{who}is blocked only while it is linked to a disabled entity; also remove it at its source");
                Item { is_active: !self.is_principal_disabled(name), ..item(ItemKind::Login, name, name, detail) }
            }
        })
    }

    fn entity_item(&self, person: &Leaver) -> Option<Item> {
        let (entry, entity) = self.areas.entities.entity(person.entity?)?;
        let groups: Vec<&str> = self.areas.entities.groups_of(entry.id).map(|(_, group)| group.name.as_str()).collect();
        let mut detail = if groups.is_empty() { "in no group".to_owned() } else { format!("member of {}", groups.join(", ")) };
        if self.areas.scim.has_disabled(entry.id, entry.version) {
            detail.push_str("; disabled only by SCIM: the provider can reactivate it until you revoke it");
        }
        let subject = format!("{ENTITIES_FOLDER}{}", entity.name);
        Some(Item { is_active: !entity.disabled, ..item(ItemKind::Entity, &entity.name, subject, detail) })
    }

    /// The names that may have tokens. It takes one pass over all tokens, however many names there are.
    pub(super) fn token_holders<'a>(&self, person: &'a Leaver) -> BTreeSet<&'a PrincipalName> {
        let aliases = person.principals.iter().filter(|name| name.as_str().starts_with("token/"));
        self.tokens.values().filter_map(|token| person.principals.get(&token.principal)).chain(aliases).collect()
    }

    fn tokens_item(&self, name: &PrincipalName) -> Option<Item> {
        let tokens: Vec<&Token> = self.tokens_named(name).filter(|token| token.is_valid_at(self.stamp)).collect();
        let logins = tokens.iter().filter(|token| token.login.is_auth_method()).count();
        let children: usize = tokens.iter().map(|token| self.children_count(&token.accessor)).sum();
        let detail = format!("from logins: {logins}, issued: {}, their children: {children}", tokens.len() - logins);
        let is_active = tokens.iter().any(|token| !self.is_disabled(token));
        (!tokens.is_empty()).then(|| Item {
            is_active,
            expires: last_expiry(&tokens),
            ..item(ItemKind::Tokens, name, name, detail)
        })
    }

    fn duplicate_items(&self, person: &Leaver) -> Vec<Item> {
        let items = self.duplicates_of(&person.principals).into_iter().map(|Duplicate { logins: [_, other], reason }| {
            let detail = format!(
                "{} is probably their login too ({reason}): offboard it as well, or run `holdfast entity distinct`",
                self.label(&other)
            );
            Item { is_active: self.can_log_in(&other), ..item(ItemKind::Duplicate, &other, &other, detail) }
        });
        let unowned =
            person.principals.iter().filter_map(|login| self.unowned_leaver(login)).map(|UnownedLogin { login, providers }| {
                let detail =
                    format!("they may also have an account at {}: {}", providers.join(" or "), self.how_to_settle(&login));
                Item { is_active: true, ..item(ItemKind::Duplicate, &login, &login, detail) }
            });
        items.chain(unowned).collect()
    }

    fn orphan_items(&self, person: &Leaver) -> Vec<Item> {
        let is_leaver = |name: &PrincipalName| person.principals.contains(name);
        let orphans = self.tokens.values().filter(|token| token.terms.parent.is_none() && !token.login.is_auth_method());
        let mut items: Vec<Item> = orphans
            .filter(|token| token.is_valid_at(self.stamp) && !is_leaver(&token.principal))
            .filter(|token| self.lineage_principals(token).into_iter().any(is_leaver))
            .map(|token| {
                let detail = match self.areas.scim.connections().find(|connection| connection.token == token.accessor) {
                    Some(connection) => {
                        format!("the identity provider's SCIM token: replace it with `holdfast scim enable {}`", connection.mount)
                    }
                    None => format!("for {}", token.principal),
                };
                Item { expires: last_expiry(&[token]), ..item(ItemKind::OrphanToken, token.accessor, &token.principal, detail) }
            })
            .collect();
        items.sort_by(|one, other| one.id.cmp(&other.id));
        items
    }

    fn wrapping_items(&self, person: &Leaver) -> Vec<Item> {
        let unused = self.identity.all_wrapped().filter(|wrapped| wrapped.unwrapped.is_none() && self.stamp < wrapped.expires);
        let owned = unused.filter(|wrapped| person.principals.contains(&wrapped.created_by));
        let detail = "not unwrapped yet";
        owned
            .map(|wrapped| Item { expires: Some(wrapped.expires), ..item(ItemKind::Wrapping, wrapped.accessor, "", detail) })
            .collect()
    }

    fn secret_id_items(&self, person: &Leaver) -> Vec<Item> {
        let all = self.identity.machines().flat_map(|machine| self.identity.secret_ids_of(&machine.name));
        all.filter(|secret| person.principals.contains(&secret.created_by) && secret.expires.is_none_or(|end| self.stamp < end))
            .map(|secret| {
                let detail = format!("of machine {}; revoking it also ends that machine's current logins", secret.machine);
                // The logins from a secret id outlast it, so its expiry does not end the item.
                item(ItemKind::SecretId, secret.accessor, &secret.machine, detail)
            })
            .collect()
    }

    fn owned_item(&self, person: &Leaver, item: Item) -> Option<Item> {
        let ownership = self.ownership(&item.id)?;
        let note = match person.principals.contains(&ownership.owner) {
            true if ownership.is_owner_deleted => format!("; set up before {} was deleted", self.label(&ownership.owner)),
            true => String::new(),
            false if person.principals.contains(&ownership.editor) => {
                format!("; owned by {}, last changed by {}", self.label(&ownership.owner), self.label(&ownership.editor))
            }
            false => return None,
        };
        Some(Item { detail: format!("{}{note}", item.detail), ..item })
    }

    fn profile_items(&self, person: &Leaver) -> Vec<Item> {
        let named = self.areas.break_glass.profiles().filter(|profile| {
            let is_named = |name: &PrincipalName| {
                profile.is_approver_or_reviewer(name) || profile.requesters.contains(&Requester::Person(name.clone()))
            };
            person.principals.iter().any(is_named)
        });
        let detail = "names them: write the profile again with someone else";
        named.map(|profile| item(ItemKind::BreakGlass, &profile.name, profile_path(profile.name.as_str()), detail)).collect()
    }

    fn account_items(&self, person: &Leaver) -> Vec<Item> {
        let created = self.identity.users().filter(|user| {
            let name = user_principal(&user.name);
            // The creator knew only the first password.
            let is_first = self.areas.credentials.history(&name).is_none_or(|history| history.replaced.0 == 0);
            let mut setters = self.resetters(&name, None).into_iter().chain(is_first.then_some(&user.created_by));
            setters.any(|setter| person.principals.contains(setter) && !self.areas.exposures.is_account_signed_off(&name, setter))
        });
        let others = created.filter(|user| !user.disabled && !person.principals.contains(&user_principal(&user.name)));
        let detail = "they created it or reset its credentials: check who uses it, then reset it or sign it off";
        others.map(|user| item(ItemKind::Account, &user.name, &user.name, detail)).collect()
    }
}

/// An active item of the whole cluster.
fn item(kind: ItemKind, name: impl ToString, subject: impl ToString, detail: impl Into<String>) -> Item {
    Item { id: ItemId::global(kind, name), subject: subject.to_string(), is_active: true, detail: detail.into(), expires: None }
}

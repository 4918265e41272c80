//! The state of SCIM, with its indexes.

use super::{LoginKeys, MatchKind, ScimCommand, ScimConnection, ScimEvent, ScimId, ScimRow, ScimUser};
use crate::areas::Area;
use crate::areas::credentials::NoRequest;
use crate::areas::entities::EntityId;
use crate::ids::{Accessor, EnvironmentName, Stamp};
use crate::limits;
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::record::{Digest, RecordContext, Table};
use crate::schemas;
use crate::token::Token;
use imbl::{OrdMap, OrdSet, Vector};
use std::sync::Arc;

/// The mounts that have SCIM, and their users.
#[derive(Clone, Debug, Default)]
pub struct Scim {
    connections: Table<ConnectionRows>,
    users: Table<UserRows>,
    replaced_tokens: Table<ReplacedTokenRows>,
    /// Invariant: the mount, each of [`ScimUser::names`] and the id of every user.
    names: OrdSet<(String, String, ScimId)>,
    /// The users that are not deleted, by mount and oldest first. SCIM pages by position, which a vector finds without a scan.
    listed: OrdMap<String, Vector<(Stamp, ScimId)>>,
    /// Invariant: each entity and version of every user's deactivation, with the id of that user.
    blocks: OrdSet<(EntityId, u64, ScimId)>,
}

schemas! {
    kind = Scim::ROWS;
    ConnectionRows = |_: &String, connection: &ScimConnection| ScimRow::Connection(connection.clone());
    UserRows = |_: &ScimId, user: &Arc<ScimUser>| ScimRow::User(user.clone());
    ReplacedTokenRows = |mount: &String, tokens: &Vec<Accessor>| ScimRow::ReplacedTokens(mount.clone(), tokens.clone());
}

impl Scim {
    /// The mounts for which SCIM is enabled.
    pub fn connections(&self) -> impl Iterator<Item = &ScimConnection> {
        self.connections.values()
    }

    /// The settings of a mount, if SCIM is enabled for it.
    #[must_use]
    pub fn connection(&self, mount: &str) -> Option<&ScimConnection> {
        self.connections.get(mount)
    }

    /// Whether this is the token of a provider.
    #[must_use]
    pub fn owns(&self, token: &Token) -> bool {
        self.connections().any(|connection| connection.token == token.accessor)
    }

    /// The mount whose provider was given this token, even if it has expired, or was revoked or replaced.
    pub(crate) fn mount_of_token(&self, accessor: Accessor) -> Option<&str> {
        let was_replaced = |mount: &str| self.replaced_tokens.get(mount).is_some_and(|tokens| tokens.contains(&accessor));
        let connection = self.connections().find(|connection| connection.token == accessor || was_replaced(&connection.mount));
        connection.map(|connection| connection.mount.as_str())
    }

    /// Whether the user with this id was deleted.
    pub(crate) fn has_deleted(&self, id: ScimId) -> bool {
        self.users.get(&id).is_some_and(|user| user.is_deleted)
    }

    /// The users of all mounts, including deleted ones.
    pub fn users(&self) -> impl ExactSizeIterator<Item = &ScimUser> {
        self.users.values().map(|user| &**user)
    }

    /// A user of this mount who is not deleted.
    #[must_use]
    pub fn user(&self, mount: &str, id: ScimId) -> Option<&ScimUser> {
        self.users.get(&id).map(|user| &**user).filter(|user| user.mount == mount && !user.is_deleted)
    }

    /// How many users of this mount are not deleted.
    #[must_use]
    pub fn count(&self, mount: &str) -> usize {
        self.listed.get(mount).map_or(0, Vector::len)
    }

    /// The users of this mount who are not deleted, oldest first, from position `start`.
    pub fn listed_from(&self, mount: &str, start: usize) -> impl Iterator<Item = &ScimUser> + use<'_> {
        let ids = self.listed.get(mount).into_iter().flat_map(move |listed| (start..).map_while(move |index| listed.get(index)));
        ids.filter_map(|(_, id)| self.users.get(id)).map(|user| &**user)
    }

    /// The users of this mount, including deleted ones, who have or had this name, address or external id, in any case.
    pub fn named(&self, mount: &str, name: &str) -> impl Iterator<Item = &ScimUser> + use<'_> {
        let key = |byte| (mount.to_owned(), name.to_lowercase(), ScimId([byte; 16]));
        self.names.range(key(0)..=key(u8::MAX)).filter_map(|(_, _, id)| self.users.get(id)).map(|user| &**user)
    }

    /// The users who match a login, best first. Addresses get reassigned, so a deleted user comes last unless its external id matches.
    #[must_use]
    pub fn matching(&self, mount: &str, login: LoginKeys<'_>) -> Vec<(MatchKind, &ScimUser)> {
        let named = [login.subject, login.account, login.email].into_iter().flat_map(|name| self.named(mount, name));
        let mut found: Vec<_> = named.filter_map(|user| Some((user.match_kind(login)?, user))).collect();
        found.sort_by_key(|(kind, user)| (*kind != MatchKind::ExternalId, user.is_deleted, *kind, user.deactivation.is_some()));
        found
    }

    /// The number of users of all mounts that are not deleted.
    #[must_use]
    pub fn total_count(&self) -> usize {
        self.listed.values().map(Vector::len).sum()
    }

    /// Whether a deactivation wrote this version of an entity, so that a reactivation would enable it.
    #[must_use]
    pub fn has_disabled(&self, entity: EntityId, version: u64) -> bool {
        let key = |byte| (entity, version, ScimId([byte; 16]));
        self.blocks.range(key(0)..=key(u8::MAX)).next().is_some()
    }

    fn remember_replaced(&mut self, old: ScimConnection, digest: &mut Digest) {
        let mut tokens = self.replaced_tokens.get(&old.mount).cloned().unwrap_or_default();
        // The oldest is the one that the provider is known to have.
        tokens.truncate(limits::SCIM_REPLACED_TOKENS_MAX - 1);
        tokens.push(old.token);
        self.replaced_tokens.put(old.mount, tokens, digest);
    }

    fn index(&mut self, user: &ScimUser) {
        self.blocks.extend(blocks_of(user));
        self.names.extend(user.names().map(|name| (user.mount.clone(), name, user.id)));
        if !user.is_deleted {
            let listed = self.listed.entry(user.mount.clone()).or_default();
            if let Err(position) = listed.binary_search(&(user.created, user.id)) {
                listed.insert(position, (user.created, user.id));
            }
        }
    }

    /// Removes a user. If `next` is to replace it at the same position, it stays listed.
    fn remove(&mut self, id: ScimId, next: Option<&ScimUser>, digest: &mut Digest) {
        let Some(user) = self.users.remove(&id, digest) else { return };
        for name in user.names() {
            self.names.remove(&(user.mount.clone(), name, id));
        }
        for block in blocks_of(&user) {
            self.blocks.remove(&block);
        }
        if next.is_none_or(|next| next.is_deleted || (&next.mount, next.created) != (&user.mount, user.created))
            && let Some(listed) = self.listed.get_mut(&user.mount)
            && let Ok(position) = listed.binary_search(&(user.created, id))
        {
            listed.remove(position);
        }
    }
}

fn blocks_of(user: &ScimUser) -> impl Iterator<Item = (EntityId, u64, ScimId)> {
    user.deactivation.iter().flat_map(|left| &left.entities).map(|(entity, version)| (*entity, *version, user.id))
}

impl Area for Scim {
    type Command = ScimCommand;
    type SystemCommand = NoRequest;
    type Event = ScimEvent;
    type Row = ScimRow;

    const ROWS: u8 = 250;

    fn fold(&mut self, event: &ScimEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            ScimEvent::Enabled { connection, .. } => {
                let old = self.connections.put(connection.mount.clone(), connection.clone(), digest);
                if let Some(old) = old.filter(|_| ctx.level >= SAFE_DEFAULTS_LEVEL) {
                    self.remember_replaced(old, digest);
                }
            }
            ScimEvent::Disabled { mount, .. } => {
                self.connections.remove(mount, digest);
                self.replaced_tokens.remove(mount, digest);
            }
            ScimEvent::UserPut { subject, user } => {
                if ctx.actor.is_some_and(|actor| actor.as_str() == subject.as_str()) {
                    self.replaced_tokens.remove(&user.mount, digest);
                }
                self.remove(user.id, Some(user), digest);
                self.index(user);
                self.users.put(user.id, user.clone(), digest);
            }
            ScimEvent::UserForgotten { id, .. } => self.remove(*id, None, digest),
            ScimEvent::Noticed { .. }
            | ScimEvent::Ambiguous { .. }
            | ScimEvent::Refused { .. }
            | ScimEvent::Unmatched { .. }
            | ScimEvent::TokenLost { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ScimRow> + '_ {
        let connections = self.connections.values().cloned().map(ScimRow::Connection);
        let replaced = self.replaced_tokens.iter().map(|(mount, tokens)| ScimRow::ReplacedTokens(mount.clone(), tokens.clone()));
        connections.chain(self.users.values().cloned().map(ScimRow::User)).chain(replaced)
    }

    fn load_row(&mut self, row: ScimRow) {
        match row {
            ScimRow::Connection(connection) => self.connections.load(connection.mount.clone(), connection),
            ScimRow::User(user) => {
                self.index(&user);
                self.users.load(user.id, user);
            }
            ScimRow::ReplacedTokens(mount, tokens) => self.replaced_tokens.load(mount, tokens),
        }
    }

    fn new_names<'a>(&self, event: &'a ScimEvent) -> Vec<&'a str> {
        match event {
            ScimEvent::UserPut { user, .. } => user.attributes.texts().map(String::as_str).collect(),
            ScimEvent::Ambiguous { user_name, .. } | ScimEvent::Unmatched { user_name, .. } => vec![user_name],
            _ => Vec::new(),
        }
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}

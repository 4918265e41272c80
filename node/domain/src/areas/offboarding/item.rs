//! The things that a person can hold or own.

use crate::areas::entities::EntityId;
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::rotation::Target;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

words! {
    /// What an item is. Logins come first, so that nothing new is created while the rest is handled. New kinds are added at the end.
    ItemKind, "the kind of an item" {
        /// The person's user.
        User "user",
        /// The person's entity.
        Entity "entity",
        /// All tokens in one of the person's names, with their children.
        Tokens "tokens",
        /// A token in another name that the person created, and that outlives theirs.
        OrphanToken "orphan-token",
        /// A wrapping token that has not been used.
        Wrapping "wrapping",
        /// A secret id that the person issued for a machine.
        SecretId "secret-id",
        /// A CI pipeline.
        Pipeline "pipeline",
        /// A route to or from an external store.
        Route "route",
        /// An external store.
        Store "store",
        /// A connection for rotations.
        Connection "connection",
        /// A rotation schedule.
        Schedule "schedule",
        /// A login of the person that is not a user.
        Login "login",
        /// Dynamic credentials.
        Lease "lease",
        /// A break-glass profile that names the person.
        BreakGlass "break-glass",
        /// Another user, that the person created, or whose credentials they reset.
        Account "account",
        /// Another name, in which the person has child tokens, or has set up something that is still open.
        ChildName "child-name",
        /// A login that is probably the person's too, but is not linked to them.
        Duplicate "duplicate",
        /// The logins of a machine that come from a secret id which the person issued.
        Machine "machine",
        /// The X.509 certificates that one CA has issued to the person.
        Certificate "certificate",
        /// The SSH certificates that one CA has signed for the person.
        SshCertificate "ssh-certificate",
        /// A lease that was dropped without removing its database user.
        ForgottenLease "forgotten-lease",
        /// A credential proxy.
        Proxy "proxy",
    }
}

impl ItemKind {
    /// The kinds that have an owner.
    pub const OWNED: [ItemKind; 6] = [Self::Pipeline, Self::Route, Self::Store, Self::Connection, Self::Schedule, Self::Proxy];

    /// The actions that exist for it. A credential cannot be transferred, because its creator still knows it.
    #[must_use]
    pub fn actions(self) -> &'static [ActionKind] {
        match self {
            Self::User | Self::Entity | Self::Tokens | Self::OrphanToken | Self::Wrapping | Self::SecretId => {
                &[ActionKind::Revoke]
            }
            Self::Pipeline | Self::Route | Self::Store | Self::Connection | Self::Proxy => {
                &[ActionKind::Pause, ActionKind::Transfer]
            }
            Self::Schedule => &[ActionKind::Transfer],
            // Services may depend on these, or only another system can end them.
            Self::Machine | Self::Certificate | Self::SshCertificate | Self::ForgottenLease | Self::ChildName => {
                &[ActionKind::SignOff]
            }
            Self::Login | Self::Lease | Self::BreakGlass | Self::Account | Self::Duplicate => &[],
        }
    }

    fn has_environment(self) -> bool {
        matches!(self, Self::Route | Self::Store | Self::Connection | Self::Schedule | Self::Lease)
            || matches!(self, Self::Certificate | Self::SshCertificate | Self::ForgottenLease | Self::Proxy)
    }
}

/// Identifies an item: `route:production:team`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ItemId {
    /// What it is.
    pub kind: ItemKind,
    /// `None` for what belongs to the whole cluster.
    pub environment: Option<EnvironmentName>,
    /// Unique for its kind and environment.
    pub name: String,
}

impl ItemId {
    /// An item of the whole cluster.
    #[must_use]
    pub fn global(kind: ItemKind, name: impl ToString) -> ItemId {
        ItemId { kind, environment: None, name: name.to_string() }
    }

    /// An item of one environment.
    #[must_use]
    pub fn within(kind: ItemKind, environment: &EnvironmentName, name: impl ToString) -> ItemId {
        ItemId { kind, environment: Some(environment.clone()), name: name.to_string() }
    }

    /// A rotation schedule.
    #[must_use]
    pub fn schedule(environment: &EnvironmentName, target: &Target) -> ItemId {
        let name = match target {
            // No path begins with a slash.
            Target::Kind(kind) => format!("/type/{}", kind.word()),
            _ => target.prefix().to_owned(),
        };
        ItemId::within(ItemKind::Schedule, environment, name)
    }

    /// Parses what `Display` writes.
    ///
    /// # Errors
    /// When the kind is unknown, or a part is missing or too long.
    pub fn parse(text: &str) -> Result<ItemId, Rejection> {
        let invalid = || Rejection::invalid("an item is named by its id in the inventory, such as route:production:team");
        let (kind, rest) = text.split_once(':').filter(|_| text.len() <= 2 * limits::PATH_BYTES_MAX).ok_or_else(invalid)?;
        let kind = ItemKind::parse(kind)?;
        if !kind.has_environment() {
            return Ok(ItemId::global(kind, rest));
        }
        let (environment, name) = rest.split_once(':').ok_or_else(invalid)?;
        Ok(ItemId::within(kind, &EnvironmentName::parse(environment)?, name))
    }
}

impl fmt::Display for ItemId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.environment {
            Some(environment) => write!(formatter, "{}:{environment}:{}", self.kind.word(), self.name),
            None => write!(formatter, "{}:{}", self.kind.word(), self.name),
        }
    }
}

/// One entry of a person's inventory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// Its id.
    pub id: ItemId,
    /// The path by which policies refer to it.
    pub subject: String,
    /// False if it is disabled or paused.
    pub is_active: bool,
    /// A human-readable description.
    pub detail: String,
    /// When it stops working by itself.
    pub expires: Option<Stamp>,
}

/// One person, under all of their names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaver {
    /// How the audit log names them.
    pub principals: BTreeSet<PrincipalName>,
    /// Their entity.
    pub entity: Option<EntityId>,
}

words! {
    /// What offboarding can do with an item.
    ActionKind, "the action" {
        /// Revokes it, or disables a user or an entity.
        Revoke "revoke",
        /// Pauses it.
        Pause "pause",
        /// Gives it a new owner.
        Transfer "transfer",
        /// Records that the person cannot use it, which Holdfast cannot verify.
        SignOff "sign-off",
    }
}

//! The stored owners. `state/owners.rs` keeps them in step with the objects of other areas.

use super::{Holding, Holdings, ItemId, ItemKind, OffboardingCommand, OffboardingEvent, OffboardingSystemCommand};
use crate::areas::Area;
use crate::areas::entities::EntityId;
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use crate::limits;
use crate::record::{Digest, RecordContext, Set, Table, variant};
use crate::rejection::Rejection;
use crate::schemas;
use crate::words::words;
use serde::{Deserialize, Serialize};

/// Who is responsible for an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ownership {
    /// Who created it, or received it by a transfer.
    pub owner: PrincipalName,
    /// Who wrote or transferred it last, and so may have chosen where it sends values.
    pub editor: PrincipalName,
    /// The owner was deleted. A later user or machine of that name is someone else.
    pub is_owner_deleted: bool,
}

impl Ownership {
    pub(crate) fn new(owner: &PrincipalName) -> Ownership {
        Ownership { owner: owner.clone(), editor: owner.clone(), is_owner_deleted: false }
    }
}

words! {
    /// Whether the owner of an object is still there.
    OwnerState, "the state of an owner" {
        /// Neither disabled nor deleted.
        Active "active",
        /// Their user or entity is disabled.
        Disabled "disabled",
        /// Their user or machine was deleted.
        Deleted "deleted",
        /// The object was last written before owners were recorded.
        Unknown "unknown",
    }
}

/// A login that was disabled, deleted or offboarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Left {
    /// When that happened, or when the cluster began to record it.
    pub since: Stamp,
    /// When the person was found to have no usable credential.
    pub access_ended: Option<Stamp>,
}

/// The offboarding state. Invariant: owners, paused pipelines and stale aliases refer to an existing object or alias, so the limits
/// on those also bound their number.
#[derive(Clone, Debug, Default)]
pub struct Offboarding {
    owners: Table<OwnerRows>,
    paused_pipelines: Set<PausedRows>,
    stale_aliases: Set<StaleAliasRows>,
    readmitted: Set<ReadmittedRows>,
    left: Table<LeftRows>,
    pub(crate) holdings: Holdings,
}

/// One row of the state. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OffboardingRow {
    /// The owner of an object.
    Owner(ItemId, Ownership),
    /// A pipeline that opens no runs. The other objects have such a flag in their own rows.
    PausedPipeline(String),
    /// The alias of a deleted user, which nobody has written since.
    StaleAlias(EntityId),
    /// A login that is no longer blocked, because its disabled entity was deleted or unlinked. At most `limits::IDENTITIES_MAX`
    /// are stored.
    Readmitted(PrincipalName),
    /// What a principal has of an item.
    Holding((PrincipalName, ItemId), Holding),
    /// Until when people (`true`) or programs may have credentials for which no holding is stored.
    Untracked(bool, Stamp),
    /// A leaver. At most `limits::IDENTITIES_MAX` are stored.
    Left(PrincipalName, Left),
}

schemas! {
    kind = Offboarding::ROWS;
    OwnerRows = |item: &ItemId, ownership: &Ownership| variant(0, (item, ownership));
    PausedRows = |name: &String| variant(1, name);
    StaleAliasRows = |alias: &EntityId| OffboardingRow::StaleAlias(*alias);
    ReadmittedRows = |login: &PrincipalName| OffboardingRow::Readmitted(login.clone());
    pub(super) HoldingRows = |key: &(PrincipalName, ItemId), holding: &Holding| variant(4, (key, holding));
    pub(super) UntrackedRows = |is_person: &bool, until: &Stamp| OffboardingRow::Untracked(*is_person, *until);
    LeftRows = |login: &PrincipalName, left: &Left| OffboardingRow::Left(login.clone(), *left);
}

impl Offboarding {
    /// Whether the pipeline with this name is paused.
    #[must_use]
    pub fn is_pipeline_paused(&self, name: &str) -> bool {
        self.paused_pipelines.contains(name)
    }

    /// The logins whose disabled entity was deleted or unlinked instead of being enabled.
    pub fn readmitted(&self) -> impl Iterator<Item = &PrincipalName> {
        self.readmitted.iter()
    }

    /// The leavers who have not been found without a usable credential yet, each with the time at which they left.
    pub fn leavers_with_access(&self) -> impl Iterator<Item = (&PrincipalName, Stamp)> {
        self.left.iter().filter(|(_, left)| left.access_ended.is_none()).map(|(login, left)| (login, left.since))
    }

    pub(crate) fn left(&self, login: &PrincipalName) -> Option<Left> {
        self.left.get(login).copied()
    }

    /// Records that a login has left, unless it had already.
    pub(crate) fn mark_left(&mut self, login: &PrincipalName, since: Stamp, digest: &mut Digest) {
        if !self.left.contains_key(login) && self.left.len() < limits::IDENTITIES_MAX {
            self.left.put(login.clone(), Left { since, access_ended: None }, digest);
        }
    }

    pub(crate) fn unmark_left(&mut self, login: &PrincipalName, digest: &mut Digest) {
        self.left.remove(login, digest);
    }

    pub(crate) fn ownership(&self, item: &ItemId) -> Option<&Ownership> {
        self.owners.get(item)
    }

    pub(crate) fn is_alias_stale(&self, alias: EntityId) -> bool {
        self.stale_aliases.contains(&alias)
    }

    pub(crate) fn set_ownership(&mut self, item: &ItemId, ownership: Option<Ownership>, digest: &mut Digest) {
        self.owners.set(item.clone(), ownership, digest);
    }

    pub(crate) fn set_pipeline_paused(&mut self, name: &str, is_paused: bool, digest: &mut Digest) {
        self.paused_pipelines.set(name.to_owned(), is_paused, digest);
    }

    pub(crate) fn set_alias_stale(&mut self, alias: EntityId, is_stale: bool, digest: &mut Digest) {
        self.stale_aliases.set(alias, is_stale, digest);
    }

    pub(crate) fn set_readmitted(&mut self, login: &PrincipalName, is_readmitted: bool, digest: &mut Digest) {
        self.readmitted.remove(login, digest);
        if is_readmitted && self.readmitted.len() < limits::IDENTITIES_MAX {
            self.readmitted.insert(login.clone(), digest);
        }
    }
}

impl Area for Offboarding {
    type Command = OffboardingCommand;
    type SystemCommand = OffboardingSystemCommand;
    type Event = OffboardingEvent;
    type Row = OffboardingRow;

    const ROWS: u8 = 236;

    fn fold(&mut self, event: &OffboardingEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            OffboardingEvent::Transferred { item, owner, .. } => {
                // Record the actor as the editor. Otherwise a person who is leaving could transfer an object to hide it from
                // their offboarding inventory.
                let editor = ctx.actor.unwrap_or(owner).clone();
                self.set_ownership(item, Some(Ownership { editor, ..Ownership::new(owner) }), digest);
            }
            OffboardingEvent::Paused { item, .. } if item.kind == ItemKind::Pipeline => {
                self.set_pipeline_paused(&item.name, true, digest);
            }
            OffboardingEvent::AccessEnded { principal } => {
                let ended = self.left(principal).map(|left| Left { access_ended: Some(ctx.stamp), ..left });
                self.left.set(principal.clone(), ended, digest);
            }
            // These change other parts of the state.
            OffboardingEvent::Paused { .. }
            | OffboardingEvent::SignedOff { .. }
            | OffboardingEvent::TokensRevoked { .. }
            | OffboardingEvent::LoginsRevoked { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = OffboardingRow> + '_ {
        let owners = self.owners.iter().map(|(item, ownership)| OffboardingRow::Owner(item.clone(), ownership.clone()));
        let paused = self.paused_pipelines.iter().cloned().map(OffboardingRow::PausedPipeline);
        let readmitted = self.readmitted.iter().cloned().map(OffboardingRow::Readmitted);
        let stale = self.stale_aliases.iter().copied().map(OffboardingRow::StaleAlias);
        let left = self.left.iter().map(|(login, left)| OffboardingRow::Left(login.clone(), *left));
        owners.chain(paused).chain(stale).chain(readmitted).chain(self.holdings.rows()).chain(left)
    }

    fn load_row(&mut self, row: OffboardingRow) {
        match row {
            OffboardingRow::Owner(item, ownership) => self.owners.load(item, ownership),
            OffboardingRow::PausedPipeline(name) => self.paused_pipelines.load(name),
            OffboardingRow::StaleAlias(alias) => self.stale_aliases.load(alias),
            OffboardingRow::Readmitted(login) => self.readmitted.load(login),
            OffboardingRow::Holding((holder, item), holding) => {
                self.holdings.put(&holder, &item, holding, &mut Digest::disabled())
            }
            OffboardingRow::Untracked(is_person, until) => self.holdings.load_untracked(is_person, until),
            OffboardingRow::Left(login, left) => self.left.load(login, left),
        }
    }

    fn new_names<'a>(&self, event: &'a OffboardingEvent) -> Vec<&'a str> {
        if let OffboardingEvent::Transferred { owner, .. } = event { vec![owner.as_str()] } else { Vec::new() }
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}

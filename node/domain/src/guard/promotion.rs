//! Promotions: plans to copy secret versions to another environment, with their requesters and approvals.

use crate::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::record::{Digest, DigestBuilder, RecordContext, Table};
use crate::schemas;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The planned change to one secret. It contains no value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromotionItem {
    /// The source path.
    pub from: SecretPath,
    /// The source version.
    pub from_version: u64,
    /// The target path.
    pub to: SecretPath,
    /// The target's newest version, or 0 if it does not exist.
    pub to_version: u64,
    /// What changes.
    pub difference: Difference,
}

impl PromotionItem {
    /// Whether applying the plan adds a version to the target.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.difference.kind != DifferenceKind::Same
    }
}

/// A summary of how two values differ, without their contents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// Whether the target is new, changed or unchanged.
    pub kind: DifferenceKind,
    /// The size of the source value.
    pub from_bytes: u32,
    /// The size of the target's current value.
    pub to_bytes: u32,
    /// Names of fields that only the new value has. The list may be truncated.
    pub added: Vec<String>,
    /// Names of fields that only the old value has.
    pub removed: Vec<String>,
    /// Names of fields that differ.
    pub changed: Vec<String>,
}

impl Difference {
    /// Whether it can confirm a guess of the existing value, or of a field: one that is not listed is equal in both values.
    pub(crate) fn can_confirm(&self) -> bool {
        self.kind == DifferenceKind::Same || [&self.added, &self.removed, &self.changed].iter().any(|names| !names.is_empty())
    }

    /// What a caller without read permission on the target may know.
    #[must_use]
    pub(crate) fn masked(&self) -> Difference {
        Difference { kind: self.kind.masked(), from_bytes: self.from_bytes, ..Difference::default() }
    }
}

/// The result of comparing a source value with its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DifferenceKind {
    /// The target does not exist yet.
    #[default]
    New,
    /// The values differ.
    Changed,
    /// They are the same: applying the plan leaves it alone.
    Same,
}

impl DifferenceKind {
    /// Reports `Same` as `Changed`, for a caller who may not read the target's value. `Same` would confirm a guess of that value.
    #[must_use]
    pub fn masked(self) -> DifferenceKind {
        if self == DifferenceKind::Same { DifferenceKind::Changed } else { self }
    }

    /// Its user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            DifferenceKind::New => "new",
            DifferenceKind::Changed => "changed",
            DifferenceKind::Same => "same",
        }
    }
}

/// The status of a promotion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PromotionState {
    Open,
    /// With the new versions, in the order of the items; 0 for one that was the same already.
    Applied {
        by: PrincipalName,
        versions: Vec<u64>,
    },
    Rejected {
        by: PrincipalName,
        reason: String,
    },
    Cancelled,
}

/// A promotion plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    /// The number of the record that created it.
    pub id: u64,
    /// The source environment.
    pub from: EnvironmentName,
    /// The target environment.
    pub to: EnvironmentName,
    /// Invariant: 1 to `limits::LARGE_PROMOTION_ITEMS_MAX`, no target twice.
    pub items: Vec<PromotionItem>,
    /// The requester.
    pub requested_by: PrincipalName,
    /// When it was requested.
    pub created: Stamp,
    /// The approvers. Invariant: no duplicates, and never the requester.
    pub approved_by: Vec<PrincipalName>,
    /// Its status.
    pub state: PromotionState,
}

impl Promotion {
    /// When the plan expires.
    #[must_use]
    pub fn expires(&self) -> Stamp {
        self.created.plus_ms(limits::PROMOTION_AGE_MS_MAX)
    }

    /// Whether the plan is open and has not expired.
    #[must_use]
    pub fn is_open(&self, now: Stamp) -> bool {
        self.state == PromotionState::Open && now < self.expires()
    }

    /// The name of its status, given that it requires `needed` approvals.
    #[must_use]
    pub fn word(&self, needed: u32, now: Stamp) -> &'static str {
        match self.state {
            PromotionState::Applied { .. } => "applied",
            PromotionState::Rejected { .. } => "rejected",
            PromotionState::Cancelled => "cancelled",
            PromotionState::Open if now >= self.expires() => "expired",
            PromotionState::Open if self.approved_by.len() >= needed as usize => "approved",
            PromotionState::Open => "open",
        }
    }

    /// Items that applying the plan writes.
    pub fn items_to_write(&self) -> impl Iterator<Item = &PromotionItem> {
        self.items.iter().filter(|item| item.is_written())
    }

    /// Its approximate size in bytes.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        let names = |item: &PromotionItem| {
            let difference = &item.difference;
            let fields = difference.added.iter().chain(&difference.removed).chain(&difference.changed);
            fields.map(|field| field.len() + 4).sum::<usize>()
        };
        self.items.iter().map(|item| item.from.as_str().len() + item.to.as_str().len() + 64 + names(item)).sum()
    }
}

/// The stored promotions, by id. Invariant: at most `limits::PROMOTIONS_MAX`.
#[derive(Clone, Debug, Default)]
pub struct Promotions {
    plans: Table<PlanRows>,
    /// The creators of each requester's token, by plan id. Invariant: every key is in `plans`.
    creators: Table<CreatorRows>,
}

schemas! {
    PlanRows(68) = |_: &u64, plan: &Arc<Promotion>| plan;
    CreatorRows(72) = |id: &u64, creators: &Arc<Vec<PrincipalName>>| (id, creators);
}

impl Promotions {
    /// The plan with this id.
    #[must_use]
    pub fn plan(&self, id: u64) -> Option<&Arc<Promotion>> {
        self.plans.get(&id)
    }

    /// All plans, oldest first.
    pub fn plans(&self) -> impl DoubleEndedIterator<Item = &Arc<Promotion>> {
        self.plans.values()
    }

    /// The creators of the requester's token and of its ancestors. Empty if the token came from a login.
    #[must_use]
    pub fn creators(&self, id: u64) -> &[PrincipalName] {
        self.creators.get(&id).map_or(&[], |creators| creators)
    }

    /// The token creators of every plan that has any.
    pub(super) fn all_creators(&self) -> impl Iterator<Item = (u64, &Arc<Vec<PrincipalName>>)> {
        self.creators.iter().map(|(id, creators)| (*id, creators))
    }

    pub(super) fn add(&mut self, plan: Promotion, ctx: &RecordContext<'_>, digest: &mut Digest) {
        if self.plans.len() >= limits::PROMOTIONS_MAX
            && let Some(closed) = self.plans.values().find(|plan| !plan.is_open(ctx.stamp)).map(|plan| plan.id)
        {
            self.plans.remove(&closed, digest);
            self.creators.remove(&closed, digest);
        }
        self.plans.put(plan.id, Arc::new(Promotion { created: ctx.stamp, ..plan }), digest);
    }

    pub(super) fn record_creators(
        &mut self,
        id: u64,
        creators: Vec<PrincipalName>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        if !self.plans.contains_key(&id) || self.creators.contains_key(&id) {
            return Err("its promotion does not exist, or its makers are noted");
        }
        self.creators.put(id, Arc::new(creators), digest);
        Ok(())
    }

    pub(super) fn change(
        &mut self,
        id: u64,
        digest: &mut Digest,
        change: impl FnOnce(&mut Promotion),
    ) -> Result<(), &'static str> {
        self.plans.change(&id, digest, change).or(Err("its promotion does not exist"))
    }

    pub(crate) fn cancel_all_of(&mut self, leaver: &PrincipalName, ctx: &RecordContext<'_>, digest: &mut Digest) {
        let open = self.plans().filter(|plan| plan.is_open(ctx.stamp) && plan.requested_by == *leaver);
        let ids: Vec<u64> = open.map(|plan| plan.id).collect();
        for id in ids {
            self.change(id, digest, |plan| plan.state = PromotionState::Cancelled).expect("the promotion exists");
        }
    }

    pub(super) fn load_row(&mut self, plan: Arc<Promotion>) {
        self.plans.load(plan.id, plan);
    }

    pub(super) fn load_creators(&mut self, id: u64, creators: Arc<Vec<PrincipalName>>) {
        self.creators.load(id, creators);
    }

    pub(super) fn add_rows(&self, digest: &mut DigestBuilder) {
        self.plans.add_rows(digest);
        self.creators.add_rows(digest);
    }
}

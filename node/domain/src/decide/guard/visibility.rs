//! Controls who sees the diff of a promotion.

use crate::decide::RequestContext;
use crate::decide::comparisons::{ValueUse, use_record};
use crate::event::Event;
use crate::guard::{DifferenceKind, Promotion, PromotionItem};
use crate::ids::EnvironmentName;
use crate::policy::{AccessContext, Capability};
use crate::state::State;

impl RequestContext<'_> {
    /// Redacts the diffs of targets that the caller may not read, so that they show only whether the target exists. An equal
    /// value is then written again, because skipping it would reveal the equality through the version numbers and required
    /// approvals. The exception is a value that was already promoted from the same source.
    pub(super) fn redact_diffs(
        &self,
        from: &EnvironmentName,
        to: &EnvironmentName,
        items: Vec<PromotionItem>,
    ) -> Vec<PromotionItem> {
        let redact = |item: PromotionItem| {
            let may_read = self.state.authorize(&self.access(), Capability::Read, Some(to), item.to.as_str()).is_ok();
            let mut difference = item.difference.masked();
            if !item.is_written() && self.is_promoted_already(from, to, &item) == Some(true) {
                difference.kind = DifferenceKind::Same;
            }
            if may_read { item } else { PromotionItem { difference, ..item } }
        };
        items.into_iter().map(redact).collect()
    }

    /// Whether the target's value was taken from the source, and the source has not changed since.
    fn is_promoted_already(&self, from: &EnvironmentName, to: &EnvironmentName, item: &PromotionItem) -> Option<bool> {
        let source = self.state.environments.get(from)?.secrets.get(&item.from)?;
        let (id, number) = self.state.environments.get(to)?.secrets.get(&item.to)?.live()?.reuse.origin()?.source;
        // A deleted version could be guessed by writing its value again.
        Some(
            id == source.id && source.readable(Some(number)).ok()?.reuse.is_same_value(&source.version(item.from_version)?.reuse),
        )
    }

    /// The records for a plan's existing targets. One is a read if its redacted diff can confirm the value. That an earlier
    /// promotion has left both sides equal is not news.
    pub(super) fn comparison_records(&self, plan: &Promotion) -> Vec<Event> {
        let items = plan.items.iter().filter(|item| item.difference.kind != DifferenceKind::New);
        let compared = items.filter_map(|item| {
            let existing = self.state.environment(&plan.to).ok()?.secrets.get(&item.to)?;
            let can_confirm = item.difference.can_confirm() && self.is_promoted_already(&plan.from, &plan.to, item) != Some(true);
            Some(use_record(&plan.to, existing, item.to_version, ValueUse::of_comparison(can_confirm)))
        });
        compared.collect()
    }
}

impl State {
    /// Whether the caller may see an item's diff and value lengths: the requester, for whom it was redacted at planning, and
    /// those who may approve or read the target.
    #[must_use]
    pub fn may_see_difference(&self, access: &AccessContext<'_>, plan: &Promotion, item: &PromotionItem) -> bool {
        let may = |capability| self.authorize(access, capability, Some(&plan.to), item.to.as_str()).is_ok();
        plan.requested_by == access.token.principal || may(Capability::Approve) || may(Capability::Read)
    }
}

//! What a promotion tells of the values that it compares, and whom.

use crate::decide::RequestContext;
use crate::decide::disclosure::read_record;
use crate::event::Event;
use crate::guard::{DifferenceKind, Promotion, PromotionItem};
use crate::ids::EnvironmentName;
use crate::policy::{AccessContext, Capability};
use crate::state::State;

impl RequestContext<'_> {
    /// The items as the caller may know them: without read permission on a target, only whether it exists. An equal value is then
    /// written again, because skipping it would show in the versions and in the approvals needed, unless it came from that very source.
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
        Some(id == source.id && source.version(number)?.reuse.is_same_value(&source.version(item.from_version)?.reuse))
    }

    /// What a plan tells of the values that stand at its targets makes it a read of them.
    pub(super) fn comparison_reads(&self, plan: &Promotion) -> Vec<Event> {
        let items = plan.items.iter().filter(|item| item.difference.kind != DifferenceKind::New);
        let compared = items.filter_map(|item| {
            let existing = self.state.environment(&plan.to).ok()?.secrets.get(&item.to)?;
            Some(read_record(&plan.to, existing, item.to_version))
        });
        compared.collect()
    }
}

impl State {
    /// Whether this caller is told in what the values of an item differ, and how long they are: who asked, as far as he was told then;
    /// who may approve it; and who may read what stands there.
    #[must_use]
    pub fn may_see_difference(&self, access: &AccessContext<'_>, plan: &Promotion, item: &PromotionItem) -> bool {
        let may = |capability| self.authorize(access, capability, Some(&plan.to), item.to.as_str()).is_ok();
        plan.requested_by == access.token.principal || may(Capability::Approve) || may(Capability::Read)
    }
}

//! Shows the server's verdict: whether an offboarding is complete, and what ends each open item.

use proto_client::v1;
use serde_json::{Value, json};

use super::checklist::Checklist;
use crate::output::time;

/// The most items that one line names.
const NAMED_MAX: usize = 5;

/// The verdict for a name that the server no longer knows.
pub(super) fn from_lists(inventory: &v1::OffboardingInventory, checklist: &Checklist) -> v1::OffboardingVerdict {
    let gaps = checklist.list.coverage.iter().flat_map(|coverage| &coverage.gaps).map(|gap| gap.text.clone());
    let gaps: Vec<String> = gaps.chain(checklist.error.clone()).collect();
    let has_lease = inventory.items.iter().any(|item| item.kind() == Some(v1::OffboardingKind::Lease));
    let is_open = has_lease || !inventory.remaining.is_empty() || checklist.open_entries().next().is_some();
    v1::OffboardingVerdict { complete: gaps.is_empty() && !is_open, gaps, ..Default::default() }
}

pub(super) fn lines(name: &str, verdict: &v1::OffboardingVerdict) -> Vec<String> {
    if verdict.complete {
        return vec![format!("the offboarding of {name} is complete: no item or secret is open")];
    }
    let open = verdict.open.chunk_by(|one, other| one.remedy == other.remedy).map(open_line);
    let gaps = verdict.gaps.iter().map(|gap| format!("  the list has a gap: {gap}"));
    std::iter::once(format!("the offboarding of {name} is still open")).chain(open).chain(gaps).collect()
}

pub(super) fn open_to_json(verdict: &v1::OffboardingVerdict) -> Vec<Value> {
    let entry = |item: &v1::OpenOffboardingItem| json!({ "id": item.id, "remedy": item.remedy, "expires": time::utc(item.expires_at_ms) });
    verdict.open.iter().map(entry).collect()
}

/// One line for items that have the same remedy.
fn open_line(items: &[v1::OpenOffboardingItem]) -> String {
    let mut names: Vec<String> = items.iter().take(NAMED_MAX).map(|item| item.id.clone()).collect();
    names.extend((items.len() > NAMED_MAX).then(|| format!("{} more", items.len() - NAMED_MAX)));
    let last_expiry =
        items.iter().map(|item| item.expires_at_ms).max().filter(|_| items.iter().all(|item| item.expires_at_ms > 0));
    let expiry = last_expiry.map(|at_ms| format!(". Otherwise it expires at {}", time::local(at_ms))).unwrap_or_default();
    format!("  {}: {}{expiry}", names.join(", "), items[0].remedy)
}

//! Findings about leavers (offboarded people) who still have active items. Values that they know are reported under those
//! secrets.

use super::access::begin_section;
use super::finding::{Finding, Kind};
use super::{Inputs, Survey};
use node_domain::areas::offboarding::ItemKind;
use node_domain::guard::Severity;
use node_domain::policy::Capability;
use node_services::api::leavers;
use proto_text::shell_word;

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    if !begin_section(inputs, &[Kind::Offboarding], "leavers", Capability::Identities, survey) {
        return;
    }
    let state = inputs.viewer.state();
    let mut names = leavers::all(state);
    names.retain(|name| inputs.viewer.may_see(Capability::Identities, name.as_str()));
    for (name, items) in leavers::with_active_items(state, &names) {
        let mut kinds: Vec<ItemKind> = items.iter().map(|item| item.id.kind).collect();
        kinds.dedup();
        let words: Vec<&str> = kinds.iter().map(|kind| kind.word()).collect();
        let detail = format!("{} has left, and items of theirs are still active: {}", state.label(&name), words.join(", "));
        let fix = format!("holdfast offboard {}", shell_word(name.as_str()));
        let found = Finding::new(Kind::Offboarding, Severity::Warning, name.as_str(), detail, fix);
        survey.findings.push(found.needs("a decision for each item: --revoke, --pause, --transfer-to or --sign-off"));
    }
}

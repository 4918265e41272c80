//! Rules and requests as the contract shows them.

use super::{consequences, rules};
use crate::api::rotation::warnings;
use crate::api::{admin_requests, people};
use node_core::status::Refused;
use node_domain::areas::changes::{Change, ChangeItem, ChangeRequest, ChangeRule, Outcome, Step};
use node_domain::command::Selection;
use node_domain::guard::DifferenceKind;
use node_domain::ids::EnvironmentName;
use node_domain::policy::{Asking, Capability};
use node_domain::secret::AboutChange;
use node_domain::{Rejection, State};
use proto::v1;
use proto_time::duration;

pub(super) fn rule(rule: &ChangeRule) -> v1::ChangeRule {
    v1::ChangeRule {
        environment: rule.environment.to_string(),
        folder: rule.folder.clone(),
        approvals: rule.approvals,
        exceptions: texts(&rule.exceptions),
        coverage: None,
    }
}

pub(super) fn rule_with_coverage(state: &State, asking: Option<&Asking<'_>>, stored: &ChangeRule) -> v1::ChangeRule {
    v1::ChangeRule { coverage: asking.and_then(|asking| rules::coverage(state, asking, stored)), ..rule(stored) }
}

/// Where the `stored` rule has another effect than its author may expect.
pub(super) fn rule_warnings(state: &State, asked: &ChangeRule, stored: &ChangeRule) -> Vec<String> {
    let mut found = rules::unresolved_exceptions(state, stored);
    let added = texts(stored.exceptions.difference(&asked.exceptions));
    if !added.is_empty() {
        found
            .push(format!("these already write to the folder, and stay exceptions until they are deleted: {}", added.join(", ")));
    }
    let wider = state
        .areas()
        .changes
        .rules()
        .filter(|other| other.environment == stored.environment && stored.folder.starts_with(&other.folder));
    for other in wider.filter(|other| stored.is_weaker_than(other)) {
        found.push(format!("the stricter rule of {} still applies to this folder", other.place()));
    }
    if !state.has_enough_approvers(stored, state.stamp()) {
        found.push(format!(
            "too few known logins can approve each other's changes: give approvers a policy that allows '{}*:approve'",
            stored.place()
        ));
    }
    found
}

pub(super) fn request(state: &State, asking: Option<&Asking<'_>>, request: &ChangeRequest, index: u64) -> v1::ChangeRequest {
    let (change, now, closure) = (&request.change, state.stamp(), request.closure.as_ref());
    let mut shown = v1::ChangeRequest {
        id: request.id,
        kind: change.kind().to_owned(),
        environment: change.environment().map(ToString::to_string).unwrap_or_default(),
        summary: change.summary(),
        reason: request.reason.clone(),
        state: state.change_status(request, now).to_owned(),
        requested_by: request.requested_by.to_string(),
        created_at_ms: request.created.as_ms(),
        expires_at_ms: request.expires().as_ms(),
        approved_by: texts(&request.approved_by),
        approvals_needed: state.change_approvals_needed(request),
        closed_by: closure.and_then(|closure| closure.by.as_ref()).map(ToString::to_string).unwrap_or_default(),
        actions: asking.into_iter().flat_map(|asking| state.change_actions(asking, request)).map(action).collect(),
        can_reveal: asking.is_some_and(|asking| state.may_reveal_change(asking, request)),
        index,
        ..Default::default()
    };
    match change {
        Change::Secrets { environment, items } => {
            shown.items = items.iter().map(|each| item(state, asking, (request, environment), each)).collect();
        }
        Change::Admin(change) => {
            shown.summary.push_str(&admin_requests::logins_of_entity(state, &change.request));
            shown.admin = Some(admin_requests::message(&change.request));
        }
        Change::Rule { before, after } => (shown.rule_before, shown.rule_after) = (Some(rule(before)), after.as_ref().map(rule)),
    }
    match closure.map(|closure| &closure.outcome) {
        None => {
            let approvals = state.change_approvals(request, now);
            (shown.approved_by, shown.lapsed_approvals) = (texts(approvals.counting), texts(approvals.lapsed));
        }
        Some(Outcome::Applied { approvers, needed, versions }) => {
            (shown.approved_by, shown.approvals_needed) = (texts(approvers), *needed);
            shown.items.iter_mut().zip(versions).for_each(|(item, version)| item.new_version = *version);
        }
        Some(Outcome::Rejected { reason }) => shown.rejection_reason.clone_from(reason),
        Some(Outcome::Expired) => shown.closed_by.clear(),
        Some(Outcome::Cancelled) => {}
    }
    if request.is_open(now) {
        shown.consequences = consequences::of(state, asking, change);
    }
    let names = shown.approved_by.iter().chain(&shown.lapsed_approvals).chain([&shown.requested_by, &shown.closed_by]);
    shown.display_names = people::display_names(state, names);
    shown
}

/// Adds who can approve. That examines every login, so lists leave it out.
pub(super) fn with_approvers(state: &State, request: &ChangeRequest, mut shown: v1::ChangeRequest) -> v1::ChangeRequest {
    if shown.state == "open" {
        shown.approvers = texts(state.change_approvers(request, state.stamp()));
        shown.display_names.extend(people::display_names(state, &shown.approvers));
    }
    shown
}

fn action((action, refusal): (&str, Option<Rejection>)) -> v1::RequestAction {
    let why_not = refusal.clone().map(|refusal| Refused::from(refusal).to_string()).unwrap_or_default();
    v1::RequestAction { action: action.to_owned(), allowed: refusal.is_none(), why_not }
}

fn item(
    state: &State,
    asking: Option<&Asking<'_>>,
    (request, environment): (&ChangeRequest, &EnvironmentName),
    item: &ChangeItem,
) -> v1::ChangeItem {
    let is_told = asking.is_some_and(|asking| {
        let may = |capability| state.authorize(asking, capability, Some(environment), item.path.as_str()).is_ok();
        request.requested_by == asking.token.principal || may(Capability::Approve) || may(Capability::Read)
    });
    let difference = item.difference.clone().filter(|_| is_told).unwrap_or_default();
    let kind = item.difference.as_ref().map(|difference| if is_told { difference.kind } else { difference.kind.masked() });
    let reviewed_version = item.reviewed.map_or(0, |reviewed| reviewed.newest);
    let replaces_value = item.difference.is_some() && reviewed_version > 0;
    v1::ChangeItem {
        path: item.path.to_string(),
        action: item.step.word().to_owned(),
        detail: detail(item, reviewed_version),
        reviewed_version,
        kind: kind.map_or("", DifferenceKind::word).to_owned(),
        new_bytes: difference.from_bytes,
        old_bytes: difference.to_bytes,
        fields_added: difference.added,
        fields_removed: difference.removed,
        fields_changed: difference.changed,
        new_version: 0,
        warning: warnings::of_write(state, environment, item.path.as_str()).filter(|_| is_told && replaces_value),
    }
}

fn detail(item: &ChangeItem, newest: u64) -> String {
    match &item.step {
        Step::Put(about) | Step::Metadata(about) => metadata(about),
        Step::Patch => String::new(),
        Step::Rollback { to } => format!("to v{to}"),
        Step::Copy { from } => {
            format!("from {from} v{}, with its metadata", item.other_reviewed.map_or(0, |source| source.newest))
        }
        Step::Move { to } => format!("to {to}"),
        Step::Delete(versions) | Step::Undelete(versions) | Step::Destroy(versions) => match versions {
            Selection::Newest => format!("v{newest}"),
            Selection::These(numbers) => format!("v{}", texts(numbers).join(", v")),
            Selection::All => "all versions".to_owned(),
        },
    }
}

/// Every field is shown, because approvers must see all that they approve. The settings come first, and users' texts are quoted.
fn metadata(about: &AboutChange) -> String {
    let AboutChange { description, owner, kind, tags, custom, max_versions, ttl_ms } = about;
    let fields = [
        ttl_ms.map(|ms| if ms == 0 { "no TTL".to_owned() } else { format!("TTL {}", duration::rounded(ms)) }),
        max_versions.map(|count| format!("max versions {count}")),
        kind.map(|kind| format!("type {}", kind.word())),
        tags.as_ref().map(|tags| format!("tags {tags:?}")),
        owner.as_ref().map(|owner| format!("owner {owner:?}")),
        description.as_ref().map(|text| format!("description {text:?}")),
        custom.as_ref().map(|entries| format!("custom {entries:?}")),
    ];
    texts(fields.into_iter().flatten()).join(", ")
}

fn texts<T: ToString>(items: impl IntoIterator<Item = T>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}

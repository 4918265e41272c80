//! Converts change rules and change requests to protobuf messages.

use super::{consequences, rules};
use crate::api::rotation::warnings;
use crate::api::{admin_requests, people};
use node_core::status::Refused;
use node_domain::areas::changes::{Change, ChangeItem, ChangeRequest, ChangeRule, Outcome, RequestStep, Step};
use node_domain::command::Selection;
use node_domain::decide::AutoApply;
use node_domain::guard::DifferenceKind;
use node_domain::ids::EnvironmentName;
use node_domain::policy::{AccessContext, Capability};
use node_domain::secret::MetadataPatch;
use node_domain::{Rejection, State};
use proto::v1;
use proto_time::duration;

pub(super) fn rule(rule: &ChangeRule) -> v1::ChangeRule {
    v1::ChangeRule {
        environment: rule.environment.to_string(),
        folder: rule.folder.clone(),
        approvals: rule.approvals,
        exceptions: to_strings(rule.exempt_writers()),
        auto_apply: rule.has_auto_apply(),
        coverage: None,
    }
}

pub(super) fn rule_with_coverage(state: &State, access: Option<&AccessContext<'_>>, stored: &ChangeRule) -> v1::ChangeRule {
    v1::ChangeRule { coverage: access.and_then(|access| rules::coverage(state, access, stored)), ..rule(stored) }
}

/// Warns where the `stored` rule has an effect that its author may not expect.
pub(super) fn rule_warnings(state: &State, requested: &ChangeRule, stored: &ChangeRule) -> Vec<String> {
    let mut found = rules::unresolved_exceptions(state, stored);
    let added = to_strings(stored.exceptions.difference(&requested.exceptions));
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
        found.push(format!("the stricter rule of {} still applies to this folder", other.location()));
    }
    if !state.has_enough_approvers(stored, state.stamp()) {
        found.push(format!(
            "too few known logins can approve each other's changes: give approvers a policy that allows '{}*:approve'",
            stored.location()
        ));
    }
    found
}

pub(super) fn request(
    state: &State,
    access: Option<&AccessContext<'_>>,
    request: &ChangeRequest,
    index: u64,
) -> v1::ChangeRequest {
    let change = &request.change;
    let now = state.stamp();
    let closure = request.closure.as_ref();
    let mut message = v1::ChangeRequest {
        id: request.id,
        kind: change.kind().to_owned(),
        environment: change.environment().map(ToString::to_string).unwrap_or_default(),
        summary: change.summary(),
        reason: request.reason.clone(),
        state: state.change_status(request, now).word().to_owned(),
        requested_by: request.requested_by.to_string(),
        created_at_ms: request.created.as_ms(),
        expires_at_ms: request.expires().as_ms(),
        approved_by: to_strings(&request.approved_by),
        approvals_needed: state.change_approvals_needed(request),
        closed_by: closure.and_then(|closure| closure.by.as_ref()).map(ToString::to_string).unwrap_or_default(),
        actions: access
            .into_iter()
            .flat_map(|access| state.change_actions(access, request))
            .map(|(name, refusal)| action(name, refusal))
            .collect(),
        can_reveal: access.is_some_and(|access| state.may_reveal_change(access, request)),
        auto_apply: matches!(state.auto_apply(request, now), AutoApply::As { .. }),
        index,
        ..Default::default()
    };
    match change {
        Change::Secrets { environment, items } => {
            message.items = items.iter().map(|each| item(state, access, request, environment, each)).collect();
        }
        Change::Admin(change) => {
            message.summary.push_str(&admin_requests::logins_of_entity(state, &change.request));
            message.admin = Some(admin_requests::to_proto(&change.request));
        }
        Change::Rule { before, after } => {
            message.rule_before = Some(rule(before));
            message.rule_after = after.as_ref().map(rule);
        }
    }
    match closure.map(|closure| &closure.outcome) {
        None => {
            let approvals = state.change_approvals(request, now);
            message.approved_by = to_strings(approvals.valid);
            message.lapsed_approvals = to_strings(approvals.lapsed);
        }
        Some(Outcome::Applied { approvers, needed, versions }) => {
            message.approved_by = to_strings(approvers);
            message.approvals_needed = *needed;
            message.items.iter_mut().zip(versions).for_each(|(item, version)| item.new_version = *version);
        }
        Some(Outcome::Rejected { reason }) => message.rejection_reason.clone_from(reason),
        Some(Outcome::Expired) => message.closed_by.clear(),
        Some(Outcome::Cancelled) => {}
    }
    if request.is_open(now) {
        message.consequences = consequences::describe(state, access, change);
    }
    if message.auto_apply && message.state() == Some(v1::RequestState::Open) {
        message.consequences.push("The last approval applies it at once.".to_owned());
    }
    let names = message.approved_by.iter().chain(&message.lapsed_approvals).chain([&message.requested_by, &message.closed_by]);
    message.display_names = people::display_names(state, names);
    message
}

/// Adds the eligible approvers of an open request. Finding them scans all logins, so listings omit them.
pub(super) fn with_approvers(state: &State, request: &ChangeRequest, mut message: v1::ChangeRequest) -> v1::ChangeRequest {
    if message.state() == Some(v1::RequestState::Open) {
        message.approvers = to_strings(state.change_approvers(request, state.stamp()));
        message.display_names.extend(people::display_names(state, &message.approvers));
    }
    message
}

fn action(action: RequestStep, refusal: Option<Rejection>) -> v1::RequestAction {
    let why_not = refusal.clone().map(|refusal| Refused::from(refusal).to_string()).unwrap_or_default();
    v1::RequestAction { action: action.word().to_owned(), allowed: refusal.is_none(), why_not }
}

fn item(
    state: &State,
    access: Option<&AccessContext<'_>>,
    request: &ChangeRequest,
    environment: &EnvironmentName,
    item: &ChangeItem,
) -> v1::ChangeItem {
    let is_visible = access.is_some_and(|access| {
        let may = |capability| state.authorize(access, capability, Some(environment), item.path.as_str()).is_ok();
        request.requested_by == access.token.principal || may(Capability::Approve) || may(Capability::Read)
    });
    let difference = item.difference.clone().filter(|_| is_visible).unwrap_or_default();
    let kind = item.difference.as_ref().map(|difference| if is_visible { difference.kind } else { difference.kind.masked() });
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
        warning: warnings::for_write(state, environment, item.path.as_str()).filter(|_| is_visible && replaces_value),
    }
}

fn detail(item: &ChangeItem, newest: u64) -> String {
    match &item.step {
        Step::Put(patch) | Step::Metadata(patch) => metadata(patch),
        Step::Patch => String::new(),
        Step::Rollback { to } => format!("to v{to}"),
        Step::Copy { from } => {
            format!("from {from} v{}, with its metadata", item.other_reviewed.map_or(0, |source| source.newest))
        }
        Step::Move { to } => format!("to {to}"),
        Step::Delete(versions) | Step::Undelete(versions) | Step::Destroy(versions) => match versions {
            Selection::Newest => format!("v{newest}"),
            Selection::These(numbers) => format!("v{}", to_strings(numbers).join(", v")),
            Selection::All => "all versions".to_owned(),
        },
    }
}

/// Every field is shown, because approvers must see all that they approve. The settings come first, and users' texts are quoted.
fn metadata(patch: &MetadataPatch) -> String {
    let MetadataPatch { description, owner, kind, tags, custom, max_versions, ttl_ms } = patch;
    let fields = [
        ttl_ms.map(|ms| if ms == 0 { "no TTL".to_owned() } else { format!("TTL {}", duration::rounded(ms)) }),
        max_versions.map(|count| format!("max versions {count}")),
        kind.map(|kind| format!("type {}", kind.word())),
        tags.as_ref().map(|tags| format!("tags {tags:?}")),
        owner.as_ref().map(|owner| format!("owner {owner:?}")),
        description.as_ref().map(|text| format!("description {text:?}")),
        custom.as_ref().map(|entries| format!("custom {entries:?}")),
    ];
    to_strings(fields.into_iter().flatten()).join(", ")
}

fn to_strings<T: ToString>(items: impl IntoIterator<Item = T>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}

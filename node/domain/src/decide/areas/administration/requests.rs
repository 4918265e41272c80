//! Administration as a kind of change request: who proposes and approves it, and what applying it does.

use super::holder::Holder;
use super::{access, confirmation, edits, grants};
use crate::areas::administration::{AdminChange, AdminRequest, Grantee};
use crate::areas::changes::ChangeRequest;
use crate::decide::areas::people;
use crate::decide::checks;
use crate::decide::two_person::{Meeting, Party, Purpose, Tie, next_login};
use crate::decide::{RequestContext, SYSTEM_PRINCIPAL};
use crate::event::Event;
use crate::identity::user_principal;
use crate::ids::{PrincipalName, Stamp};
use crate::policy::{Capability, ROOT};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

/// Checks a proposal, and returns what is stored for review.
pub(in crate::decide) fn prepare_review(ctx: &RequestContext<'_>, change: &AdminChange) -> Result<AdminChange, Rejection> {
    let request = match &change.request {
        AdminRequest::Grant(grant) => AdminRequest::Grant(grants::normalize(ctx.state, grant)?),
        AdminRequest::Delegate(grant) => AdminRequest::Delegate(grants::normalize(ctx.state, grant)?),
        AdminRequest::ConfirmProvider { role, .. } => {
            AdminRequest::ConfirmProvider { role: role.clone(), description: people::describe_provider(ctx.state, role) }
        }
        AdminRequest::Remove(removal) => AdminRequest::Remove(edits::normalize(ctx.state, removal)?),
        AdminRequest::Admit { workload, .. } => {
            AdminRequest::Admit { workload: workload.clone(), description: ctx.state.describe_workload(workload) }
        }
        AdminRequest::Access(wanted) => AdminRequest::Access(access::normalize(ctx, wanted)?),
        other => other.clone(),
    };
    let change = AdminChange { reviewed: version_digest(ctx.state, &request), request };
    permit_request(ctx, &change)?;
    if matches!(change.request, AdminRequest::Delegate(_)) && !ctx.is_own_login() {
        return Err(Rejection::invalid(
            "a delegation is for a login, and this token does not come from one: run `holdfast login`",
        ));
    }
    if let AdminRequest::Access(wanted) = &change.request {
        access::check_useful(ctx, wanted)?;
    }
    // A request that could not be applied is refused before anyone approves it.
    checks::check_effects(ctx, &effects(ctx, &change, &ctx.token.principal)?)?;
    Ok(change)
}

/// Checks the permission to propose or apply a change. Administrators of the grantee or of the edited policy have it. So does
/// anyone for their own login, except for a delegation.
pub(in crate::decide) fn permit_request(ctx: &RequestContext<'_>, change: &AdminChange) -> Result<(), Rejection> {
    if let AdminRequest::Admit { workload, .. } = &change.request {
        return ctx.permit_system(Capability::Identities, &workload.subject()).map(drop);
    }
    let Some(target) = change.request.target() else {
        return ctx.permit_system(Capability::Policies, &change.request.subject()).map(drop);
    };
    let is_own = match &target {
        Grantee::User(name) => user_principal(name) == ctx.token.principal,
        other => ctx.state.entity_of(ctx.token).is_some_and(|(entry, _)| Grantee::from_entry(entry) == *other),
    };
    if is_own && ctx.is_own_login() && !matches!(change.request, AdminRequest::Delegate(_)) {
        return Ok(());
    }
    ctx.permit_system(Capability::Identities, &target.subject()).map(drop)
}

pub(in crate::decide) fn permit_approval(ctx: &RequestContext<'_>, change: &AdminChange) -> Result<(), Rejection> {
    if confirmation::may_approve(ctx.state, &change.request, ctx.token) && ctx.is_own_login() {
        return Ok(());
    }
    approver_permissions(change).iter().try_for_each(|(capability, subject)| ctx.permit_system(*capability, subject).map(drop))
}

/// Whether an approval of `who` is still valid.
pub(in crate::decide) fn could_approve(
    state: &State,
    change: &AdminChange,
    request: &ChangeRequest,
    who: &PrincipalName,
    now: Stamp,
) -> bool {
    let needs = approver_permissions(change);
    let may = |token: &Token| {
        confirmation::may_approve(state, &change.request, token)
            || needs.iter().all(|(capability, subject)| state.token_could(token, *capability, None, subject))
    };
    has_token(state, who, now, may) && tie(state, &change.request, request, who, now).is_none()
}

pub(in crate::decide) fn check_fresh(state: &State, change: &AdminChange) -> Result<(), Rejection> {
    if version_digest(state, &change.request) == change.reviewed {
        return Ok(());
    }
    let path = match change.request.target() {
        None if change.request.policies().is_empty() => change.request.subject(),
        None => format!("policy {}", change.request.subject()),
        Some(target) if change.request.policies().is_empty() => target.to_string(),
        Some(target) => format!("{target} or a requested policy"),
    };
    Err(Rejection::Conflict {
        path,
        found: "a newer version".into(),
        expected: "the one that was proposed: propose it again".into(),
    })
}

pub(in crate::decide) fn effects(
    ctx: &RequestContext<'_>,
    change: &AdminChange,
    requester: &PrincipalName,
) -> Result<Vec<Event>, Rejection> {
    match &change.request {
        AdminRequest::Grant(grant) => grants::apply_approved(ctx, grant, requester),
        AdminRequest::Delegate(grant) => grants::delegate(ctx, grant, requester),
        AdminRequest::Confirm(user) => confirmation::confirm(ctx, user),
        AdminRequest::Edit(edit) => edits::edit(ctx, edit),
        AdminRequest::Remove(removal) => edits::remove(ctx.state, removal),
        AdminRequest::ConfirmProvider { role, .. } => people::confirm_provider(ctx.state, role, ctx.context.stamp),
        AdminRequest::Admit { workload, .. } => confirmation::admit(ctx, workload),
        AdminRequest::Access(wanted) => access::effects(ctx, wanted, requester),
    }
}

fn approver_permissions(change: &AdminChange) -> Vec<(Capability, String)> {
    let subject = change.request.subject();
    let mut needs = vec![(Capability::Approve, subject.clone()), (Capability::Identities, subject)];
    let policies = change.request.policies().iter();
    needs.extend(policies.map(|policy| (Capability::Policies, policy.to_string())));
    needs
}

/// The tie that keeps someone from approving an administrative change, beyond those of every approval.
pub(in crate::decide) fn tie(
    state: &State,
    change: &AdminRequest,
    request: &ChangeRequest,
    approver: &PrincipalName,
    now: Stamp,
) -> Option<Tie> {
    let caller = Party::named(approver).with_tokens(now);
    let parties = confirmation::parties(state, change, approver);
    if let Some(tie) = parties.iter().find_map(|party| state.tie(Purpose::Headcount, caller, Party::named(party))) {
        return Some(tie);
    }
    // Other kinds of approval accept a requester and an approver who have a common creator. Here, that creator could use the two
    // logins to grant themselves any policy. That is harmless only if the creator is unrestricted anyway (or was, before being
    // disabled), or if the approver is.
    let has_nothing_to_gain = |name: &PrincipalName| {
        [ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str())
            || state.next_login_token(name).is_some_and(|token| state.is_unrestricted(&token))
            || has_token(state, name, now, |token| state.is_unrestricted(token))
    };
    let has_other_creator = |token: &Token| state.lineage_principals(token).iter().any(|name| *name != approver);
    let mut stored = state.tokens_of(approver).filter(|token| state.is_active_at(token, now));
    if has_nothing_to_gain(approver) && !stored.any(has_other_creator) {
        return None;
    }
    let requester = Party::requester(&request.requested_by, &request.makers).since(request.created).with_any_creators_token();
    let sides = std::iter::once(requester).chain(parties.iter().map(Party::named));
    let mut ties = sides.flat_map(|side| state.ties(Purpose::Administration, caller.without_admission(), side));
    ties.find(|tie| {
        (tie.row.meeting == Meeting::Person || state.is_workload(approver))
            && !state.areas.entities.all_logins_of(&tie.other.name).iter().any(has_nothing_to_gain)
    })
}

/// Whether the next login of `who`, or a valid token of theirs, passes the test.
fn has_token(state: &State, who: &PrincipalName, now: Stamp, test: impl Fn(&Token) -> bool) -> bool {
    next_login(&state.identity, who)
        .and_then(|_| state.next_login_token(who))
        .is_some_and(|token| !state.is_disabled(&token) && test(&token))
        || state.tokens_of(who).any(|token| state.is_active_at(token, now) && test(token) && !state.has_outlived_approval(token))
}

fn version_digest(state: &State, request: &AdminRequest) -> [u8; 32] {
    if let AdminRequest::ConfirmProvider { role, .. } = request {
        return state.provider_fingerprint(role).unwrap_or_default();
    }
    if let AdminRequest::Admit { workload, .. } = request {
        return state.workload_fingerprint(workload);
    }
    // An entity's version changes with each grant, which must not make its other requests for access stale. Its logins matter.
    if let AdminRequest::Access(wanted) = request
        && let Some(Holder::Entry(entry)) = Holder::find(state, &wanted.grant.to)
        && entry.group().is_none()
    {
        let logins = state.areas.entities.principals_below(vec![entry.id]);
        let names: Vec<&str> = logins.iter().map(PrincipalName::as_str).collect();
        return *blake3::hash(format!("{} {}", entry.created.0, names.join(" ")).as_bytes()).as_bytes();
    }
    let target_version = request.target().and_then(|target| Holder::find(state, &target)).map_or([0; 2], Holder::version);
    let policies = request.policies().iter();
    // A policy that is deleted and written again repeats its version, but not its time.
    let policy_versions = policies.map(|name| state.policy(name).map_or(0, |policy| policy.updated().0));
    let bytes: Vec<u8> = target_version.into_iter().chain(policy_versions).flat_map(u64::to_be_bytes).collect();
    *blake3::hash(&bytes).as_bytes()
}

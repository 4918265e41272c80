//! Applies a request after its last approval, as its requester. [`AutoApply`] says which requests, and with which login.

use super::items;
use crate::request::{ATTEMPTS_MAX, Caller, Committed, ServiceContext, TokenStatus};
use node_core::status::Refused;
use node_domain::areas::changes::{ChangeRule, ChangeStatus, Exception};
use node_domain::decide::AutoApply;
use node_domain::operation::Operation;
use node_domain::{Rejection, RejectionKind};
use proto::v1;

/// The calling program in the audit records. They have no client address, because the requester is not connected.
const PROGRAM: &str = "auto-apply";

/// Sets the option of a rule. Without `wanted`, the stored rule's setting is kept.
pub(super) fn set_option(services: &ServiceContext, mut rule: ChangeRule, wanted: Option<bool>) -> ChangeRule {
    let view = services.view();
    let stored = view.state.areas().changes.rule(&rule.environment, &rule.folder);
    if wanted.unwrap_or(stored.is_some_and(ChangeRule::has_auto_apply)) {
        rule.exceptions.insert(Exception::AutoApply);
    }
    rule
}

/// Applies the request if it now has its approvals and its rules have the option. `done` then becomes the outcome of that.
///
/// # Errors
/// Why it was not applied, in words that the approver may see.
pub(super) async fn after_approval(
    services: &ServiceContext,
    approver: &Caller,
    message: &v1::ChangeRequestId,
    done: &mut Committed,
) -> Result<(), String> {
    let view = done.view.clone();
    let state = &view.state;
    let now = state.stamp();
    let is_dry_run = approver.edit.as_ref().is_some_and(|edit| edit.options.dry_run);
    let request = state.areas().changes.request(message.id);
    let Some(request) = request.filter(|request| !is_dry_run && state.change_status(request, now) == ChangeStatus::Approved)
    else {
        return Ok(());
    };
    let requester = match state.auto_apply(request, now) {
        AutoApply::Off => return Ok(()),
        AutoApply::ProposedEarlier => return Err("it was proposed before its rule had the option auto-apply".to_owned()),
        AutoApply::LoginEnded => return Err("the login that proposed it has expired, or was revoked or disabled".to_owned()),
        AutoApply::As { credential, address } => {
            let auth = TokenStatus { credential: Some(credential), is_valid: true, has_waited: true };
            let mut requester = services.caller(auth, None, PROGRAM, uuid::Uuid::new_v4(), Operation::ChangeApply).follow_up();
            requester.meta.address = address;
            requester.deadline = approver.deadline;
            requester
        }
    };
    match apply(services, &requester, message).await {
        Ok(applied) => *done = applied,
        Err(why) => {
            // Another approval, or the requester, may have applied it meanwhile.
            let newest = services.view();
            let status = newest.state.areas().changes.request(message.id).and_then(|request| request.closed_as(now));
            if status != Some(ChangeStatus::Applied) {
                return Err(why);
            }
            done.view = newest;
        }
    }
    Ok(())
}

async fn apply(services: &ServiceContext, requester: &Caller, message: &v1::ChangeRequestId) -> Result<Committed, String> {
    for _ in 0..ATTEMPTS_MAX {
        let view = services.view();
        let command = items::apply_command_at(services, requester, &view, message.id).await.map_err(explain)?;
        // A refusal that can be foreseen is not submitted. It would count against a requester who did nothing: as a denial or a
        // violation, or as a read of the value that a rule inspected.
        let outcome = match services.predict_rejection(requester, &command) {
            Some(rejection) => Err(rejection),
            None => services
                .try_submit(requester, message, Ok(command))
                .await
                .map_err(|unanswered| format!("the cluster did not confirm it ({unanswered})"))?,
        };
        if !matches!(outcome, Err(Rejection::RulesMoved { .. })) {
            return outcome.map_err(explain);
        }
    }
    Err("the value rules kept changing".to_owned())
}

/// The refusal is addressed to the requester. The approver must learn from it neither their policies nor anything about a value.
fn explain(rejection: Rejection) -> String {
    match rejection.kind() {
        RejectionKind::Denied | RejectionKind::Violation => {
            "the requester does not have permission to make this change now".to_owned()
        }
        RejectionKind::AgainstRule => "a value rule refuses it".to_owned(),
        _ => Refused::from(rejection).to_string(),
    }
}

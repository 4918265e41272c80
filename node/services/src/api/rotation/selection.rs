//! Leaves out of `rotate now` the secrets that it may not replace, and keeps them listed as exposed after an emergency.

use crate::api::convert;
use crate::request::{Caller, ServiceContext};
use node_domain::areas::AreaCommand;
use node_domain::areas::exposures::{Access, BATCH_SIZE, ExposureCause, ExposuresCommand, VersionId};
use node_domain::decide::Trigger;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Command, Rejection};
use proto::v1;
use std::collections::BTreeSet;

/// The maximum number of secrets named in an error, whose text must fit in a header.
const NAMED_IN_ERROR_MAX: usize = 3;

/// Removes the selected secrets that may not be replaced from `paths`, and returns a refusal for each. Named secrets, and those
/// that the caller may not update, are left for the leader to refuse.
pub(super) async fn exclude_kept(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::RotateNowRequest,
    environment: &EnvironmentName,
    paths: &mut BTreeSet<SecretPath>,
) -> Result<Vec<v1::RotationRefusal>, Rejection> {
    let view = services.view();
    let state = &view.state;
    let access = caller.access(&view, caller.token(&view)?);
    let named = message.paths.iter().filter(|_| !message.replaceable_only).filter_map(|path| convert::path(path).ok());
    let named: BTreeSet<SecretPath> = named.collect();
    let mut refused = Vec::new();
    let mut kept = Vec::new();
    paths.retain(|path| {
        let Ok(secret) = state.environment(environment).and_then(|env| env.secret(path)) else { return true };
        let may_update = state.authorize(&access, Capability::Update, Some(environment), path.as_str()).is_ok();
        let trigger = if named.contains(path) { Trigger::Named } else { trigger_of(message) };
        let Some(why) = state.objection(trigger, environment, secret).filter(|_| may_update) else { return true };
        kept.extend(secret.live().map(|live| (VersionId { secret: secret.id, number: live.number }, Access::Read)));
        if trigger == Trigger::Named {
            return true;
        }
        let advice = match state.objection(Trigger::Named, environment, secret) {
            None => "name its path to replace it with a random value",
            Some(_) => "replace it where it was issued",
        };
        refused.push(v1::RotationRefusal { path: path.to_string(), why: format!("{why}: {advice}") });
        false
    });
    let may_report = state.authorize(&access, Capability::Audit, None, "").is_ok();
    // A selection by reader has recorded its own exposures.
    if message.emergency && message.seen_by.is_empty() && !message.reason.trim().is_empty() && !kept.is_empty() {
        let is_recorded = may_report && record_exposures(services, caller, message, &kept).await;
        if !is_recorded {
            caller.warn("the values that are not replaced could not be listed as exposed, which needs `audit`");
        }
    }
    Ok(refused)
}

/// The error for a selection of which nothing may be replaced.
pub(super) fn nothing_to_rotate(refused: &[v1::RotationRefusal]) -> String {
    let named = refused.iter().take(NAMED_IN_ERROR_MAX).map(|refusal| format!("{}: {}", refusal.path, refusal.why));
    let more = (refused.len() > NAMED_IN_ERROR_MAX).then(|| format!("and {} more", refused.len() - NAMED_IN_ERROR_MAX));
    format!("no selected secret may be replaced. {}", named.chain(more).collect::<Vec<_>>().join("; "))
}

fn trigger_of(message: &v1::RotateNowRequest) -> Trigger {
    match (message.offboarding, message.seen_by.is_empty()) {
        (true, _) => Trigger::Offboarding,
        (false, false) => Trigger::Reader,
        (false, true) => Trigger::Selection,
    }
}

/// Returns whether all versions were recorded.
async fn record_exposures(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::RotateNowRequest,
    versions: &[(VersionId, Access)],
) -> bool {
    for batch in versions.chunks(BATCH_SIZE) {
        let report = ExposuresCommand::Report { cause: ExposureCause::Emergency, versions: batch.to_vec() };
        let command = Command::Area(Box::new(AreaCommand::Exposures(report)));
        if services.submit(&caller.follow_up().with_operation(Operation::ExposureReport), message, Ok(command)).await.is_err() {
            return false;
        }
    }
    true
}

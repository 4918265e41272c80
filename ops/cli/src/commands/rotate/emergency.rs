//! `holdfast rotate approve` and `reject`.

use proto_client::v1;
use serde_json::{Value, json};

use super::now;
use crate::{
    commands::count_secrets,
    exit::{ErrorContext, Failure},
    output::{display_names, mask::sanitize, time},
    settings::Session,
};

pub(super) async fn approve(session: &Session, id: u64) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::EmergencyRequest { environment: environment.clone(), id, reason: String::new() };
    let client = session.client().await?;
    let response = client.rotations().approve(request).await;
    now::report_emergency(session, &client, &environment, &response.context(|| format!("approve the emergency rotation {id}"))?)
        .await
}

pub(super) async fn reject(session: &Session, id: u64, reason: String) -> Result<(), Failure> {
    let request = v1::EmergencyRequest { environment: session.environment()?, id, reason };
    let response = session.client().await?.rotations().reject(request).await;
    let response = response.context(|| format!("reject the emergency rotation {id}"))?;
    session.out.done(
        &json!({ "id": id, "index": response.index }),
        &format!("the emergency rotation {id} is rejected: nothing is rotated"),
    )
}

/// Describes a pending emergency rotation: how many approvals it lacks, and the command that approves it.
pub(super) fn describe(emergency: &v1::Emergency) -> String {
    let v1::Emergency { id, environment, paths, asked_by: requester, reason, .. } = emergency;
    // A line break in these could forge a line of output.
    let reason = sanitize(reason);
    let requester = sanitize(&display_names::label(requester, &emergency.display_name));
    let missing = (emergency.approvals as usize).saturating_sub(emergency.approved_by.len()).max(1);
    let people = if missing == 1 { "another person".to_owned() } else { format!("{missing} other people") };
    let count = count_secrets(paths.len());
    let until = time::local(emergency.expires_at_ms);
    format!(
        "emergency {id} of {requester} waits for {people} until {until} to rotate {count} of {environment} ({reason}): `holdfast \
         rotate approve {id} -e {environment}`"
    )
}

pub(super) fn to_json(emergency: &v1::Emergency) -> Value {
    let document = json!({
        "id": emergency.id,
        "environment": emergency.environment,
        "paths": emergency.paths,
        "reason": emergency.reason,
        "asked_by": emergency.asked_by,
        "asked": time::utc(emergency.asked_at_ms),
        "expires": time::utc(emergency.expires_at_ms),
        "approved_by": emergency.approved_by,
        "approvals": emergency.approvals,
    });
    display_names::with_name(document, &emergency.display_name)
}

//! `holdfast policy check-upgrade` and `confirm-upgrade`: preview and accept the changes from evaluating stored Vault policies as
//! Vault does.

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{coverage, table},
    settings::Session,
};

/// Policies that one request confirms. Each costs a read and a write, and the request has a deadline.
const CONFIRM_BATCH_SIZE: usize = 50;

pub(super) async fn check(session: &Session) -> Result<(), Failure> {
    let found = fetch_pending(session).await?;
    let document = json!({
        "policies": found.policies,
        "differences": found.differences.iter().map(to_json).collect::<Vec<_>>(),
        "notes": found.notes,
        "problems": found.problems,
        "truncated": found.truncated,
    });
    session.out.show(&document, |out| {
        for problem in &found.problems {
            writeln!(out, "Write this policy again through the Vault API: {problem}")?;
        }
        if found.policies.is_empty() {
            return writeln!(out, "No policy waits for a confirmation.");
        }
        writeln!(out, "Policies that wait for a confirmation: {}\n", found.policies.join(", "))?;
        if !found.differences.is_empty() {
            table::rows(out, &["POLICIES", "CHANGE", "CAPABILITIES", "PATH", "API"], found.differences.iter().map(cells))?;
            writeln!(out)?;
        }
        for note in &found.notes {
            writeln!(out, "{note}")?;
        }
        writeln!(out, "Nothing has changed yet. To accept this, run `holdfast policy confirm-upgrade --all`.")
    })?;
    coverage::require_complete(found.truncated.then_some("there are more differences: confirm some policies, then check again"))
}

pub(super) async fn confirm(session: &Session, names: Vec<String>, all: bool) -> Result<(), Failure> {
    let names = if all { fetch_pending(session).await?.policies } else { names };
    let client = session.client().await?;
    let mut confirmed = Vec::new();
    for batch in names.chunks(CONFIRM_BATCH_SIZE) {
        let response = client.policies().confirm_upgrade(v1::ConfirmPolicyUpgradeRequest { policies: batch.to_vec() }).await;
        confirmed.extend(response.context(|| "confirm the upgrade of the policies".to_owned())?.confirmed);
    }
    let message = match confirmed.as_slice() {
        [] => "no policy was waiting for a confirmation".to_owned(),
        names => format!("now evaluated as Vault does: {}", names.join(", ")),
    };
    session.out.done(&json!({ "confirmed": confirmed }), &message)
}

async fn fetch_pending(session: &Session) -> Result<v1::CheckPolicyUpgradeResponse, Failure> {
    let response = session.client().await?.policies().check_upgrade(v1::CheckPolicyUpgradeRequest {}).await;
    response.context(|| "check the upgrade of the policies".to_owned())
}

fn cells(difference: &v1::PolicyDifference) -> [String; 5] {
    [
        difference.policies.join(" + "),
        if difference.gained { "gains" } else { "loses" }.to_owned(),
        difference.capabilities.join(","),
        difference.path.clone(),
        if difference.native { "gRPC, REST" } else { "Vault" }.to_owned(),
    ]
}

fn to_json(difference: &v1::PolicyDifference) -> Value {
    json!({
        "policies": difference.policies,
        "gained": difference.gained,
        "native": difference.native,
        "path": difference.path,
        "capabilities": difference.capabilities,
    })
}

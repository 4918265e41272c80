//! `holdfast policy check-upgrade` lists what stored policies and pipelines lose in an upgrade. `confirm-upgrade` accepts the changes
//! from evaluating stored Vault policies as Vault does.

mod pipelines;
mod signing_rules;
mod signing_uses;

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use self::{
    pipelines::OpenPipeline,
    signing_rules::{SecretsRule, Stored},
};
use crate::{
    exit::{ErrorContext, Failure},
    output::{coverage, table},
    settings::Session,
};

/// Policies that one request confirms. Each costs a read and a write, and the request has a deadline.
const CONFIRM_BATCH_SIZE: usize = 50;

pub(super) async fn check(session: &Session) -> Result<(), Failure> {
    let found = fetch_pending(session).await?;
    let client = session.client().await?;
    let policies = client.policies().list(v1::ListPoliciesRequest {}).await.context(|| "list the policies".to_owned())?.policies;
    let listed = client.pipelines().list(v1::ListPipelinesRequest {}).await.context(|| "list the pipelines".to_owned())?;
    let open_pipelines = pipelines::find(&client, &listed.pipelines).await?;
    let mut covered = v1::Coverage { complete: true, ..Default::default() };
    let uses = signing_uses::fetch(session, &mut covered).await?;
    let stored = Stored { policies: &policies, translated: &found.policies, pipelines: &listed.pipelines };
    let rules = stored.secrets_rules(&uses, covered.complete);
    let document = json!({
        "policies": found.policies,
        "differences": found.differences.iter().map(to_json).collect::<Vec<_>>(),
        "notes": found.notes,
        "problems": found.problems,
        "truncated": found.truncated,
        "signing_rules": rules.iter().map(SecretsRule::to_json).collect::<Vec<_>>(),
        "pipelines": open_pipelines.iter().map(OpenPipeline::to_json).collect::<Vec<_>>(),
        "coverage": coverage::to_json(Some(&covered)),
    });
    session.out.show(&document, |out| {
        rules.iter().try_for_each(|rule| rule.write(out))?;
        open_pipelines.iter().try_for_each(|pipeline| pipeline.write(out))?;
        if rules.is_empty() && open_pipelines.is_empty() {
            writeln!(out, "No rule stops signing, and no pipeline stops admitting jobs.")?;
        }
        write_translated(out, &found)
    })?;
    let more = found.truncated.then(|| "there are more differences: confirm some policies, then check again".to_owned());
    coverage::require_complete(covered.gaps.into_iter().map(|gap| gap.text).chain(more))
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

fn write_translated(out: &mut dyn Write, found: &v1::CheckPolicyUpgradeResponse) -> io::Result<()> {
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

//! `holdfast env create --from`: creates an environment, turns its approvals off, copies, and turns them on again.
//!
//! Each step is an ordinary call with its own permission and record. Approvals are only ever lowered in an empty environment.

use proto_client::{Client, v1};

use super::{DEFAULT_APPROVALS, DENIED_HINT, is_sensitive, to_json};
use crate::{
    commands::{count_secrets, location::environments, permissions::has_permission, secret::copy_environment},
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

pub(super) async fn create(session: &Session, name: &str, description: &str, from: &str) -> Result<(), Failure> {
    let client = session.client().await?;
    let all = environments(&client).await?;
    let refusal = |exit: Exit, why: String| Failure::new(exit, format!("cannot create {name} from {from}"), why);
    let Some(source) = all.iter().find(|source| source.name == from) else {
        return Err(refusal(Exit::NotFound, format!("environment {from} does not exist")).hint("`holdfast env list` shows them"));
    };
    // A second run recognizes the environment by its description.
    let description = if description.is_empty() { format!("copy of {from}") } else { format!("{description} (copy of {from})") };
    let copy = format!("`holdfast copy -r {from} {name}`");
    let existing = all.iter().find(|target| target.name == name);
    if existing.is_some_and(|target| target.description != description || !is_unfinished(target)) {
        return Err(refusal(Exit::Conflict, format!("environment {name} exists already")).hint(format!("{copy} copies into it")));
    }
    let with_approval = format!("run `holdfast env create {name}` or ask an administrator to, and request the copy with {copy}");
    if is_sensitive(source) {
        return Err(refusal(Exit::Conflict, format!("a copy of {from} needs approval")).hint(with_approval));
    }
    if !has_permission(&client, "", name, "governance").await? {
        let why = "a copy without approval needs the governance permission".to_owned();
        return Err(refusal(Exit::Denied, why).hint(DENIED_HINT));
    }
    if let Some(why) = find_bypassed_deny(&client, from, name).await? {
        return Err(refusal(Exit::Conflict, why).hint(format!("add that rule for {name} or for *; or {with_approval}")));
    }
    if existing.is_none() {
        let request = v1::CreateEnvironmentRequest { name: name.to_owned(), description };
        client.environments().create(request).await.context(|| format!("create the environment {name}"))?;
    }
    let created = copy_secrets(session, &client, from, name).await.inspect_err(|_| {
        session.out.warn(&format!("{name} is incomplete: run the same command again, or `holdfast env delete {name}`"));
    })?;
    session.out.done(&to_json(&created), &format!("created {name} with {} from {from}", count_secrets(created.secrets as usize)))
}

fn is_unfinished(target: &v1::Environment) -> bool {
    target.approvals == 0 || (target.secrets == 0 && target.approvals == DEFAULT_APPROVALS)
}

/// Describes a rule that denies reading in the source, and would not apply to the copies.
async fn find_bypassed_deny(client: &Client, from: &str, to: &str) -> Result<Option<String>, Failure> {
    let response = client.policies().list(v1::ListPoliciesRequest {}).await;
    let policies = response.context(|| format!("check the deny rules of {from}"))?.policies;
    Ok(policies.iter().find_map(|policy| {
        let denials =
            || policy.rules.iter().filter(|rule| rule.deny && rule.capabilities.iter().any(|capability| capability == "read"));
        let applies_to_copy = |rule: &v1::Rule| {
            denials().any(|other| {
                [to, "*"].contains(&other.environment.as_str())
                    && (other.path == rule.path || other.path == "*")
                    && (other.conditions == rule.conditions || other.conditions.is_none())
            })
        };
        let bypassed = denials().find(|rule| rule.environment == from && !applies_to_copy(rule))?;
        Some(format!("the policy {} denies reading {} in {from}, but not in {to}", policy.name, bypassed.path))
    }))
}

async fn copy_secrets(session: &Session, client: &Client, from: &str, name: &str) -> Result<v1::Environment, Failure> {
    set_approvals(client, name, 0).await?;
    let copied = copy_environment(session, client, from, name).await;
    let restored = set_approvals(client, name, DEFAULT_APPROVALS).await;
    if restored.is_err() {
        session.out.warn(&format!("{name} may accept promotions without approval"));
    }
    copied.and(restored)
}

async fn set_approvals(client: &Client, name: &str, approvals: u32) -> Result<v1::Environment, Failure> {
    let request = v1::SetEnvironmentRequest { name: name.to_owned(), approvals: Some(approvals), emergency_approvals: None };
    // The environment was just created, so nobody relies on its approvals yet.
    let client = client.accepting_risks(&[v1::RiskKind::Restriction]);
    client.environments().set(request).await.context(|| format!("set the approvals of {name}"))
}

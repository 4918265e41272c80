//! `holdfast policy init`: ready-made policies for the usual roles of a team.

use proto_client::{Client, v1};
use proto_text::starters::POLICIES;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    output::table,
    settings::Session,
};

/// Creates the starter policies that do not exist yet, and returns their names.
pub(crate) async fn create_missing(client: &Client) -> Result<Vec<&'static str>, Failure> {
    let existing = client.policies().list(v1::ListPoliciesRequest {}).await.context(|| "list the policies".to_owned())?.policies;
    let mut created = Vec::new();
    for (name, allow) in POLICIES {
        if existing.iter().any(|policy| policy.name == name) {
            continue;
        }
        let rules = allow.iter().map(|(environment, path, capabilities)| v1::Rule {
            environment: (*environment).to_owned(),
            path: (*path).to_owned(),
            capabilities: capabilities.split(' ').map(str::to_owned).collect(),
            ..Default::default()
        });
        let policy = v1::Policy { name: name.to_owned(), rules: rules.collect(), ..Default::default() };
        let request = v1::PutPolicyRequest { policy: Some(policy), expect: crate::commands::expectation(Some(0)) };
        client.policies().put(request).await.context(|| format!("create the policy {name}"))?;
        created.push(name);
    }
    Ok(created)
}

pub(super) async fn run(session: &Session) -> Result<(), Failure> {
    let client = session.client().await?;
    let created = create_missing(&client).await?;
    let names = POLICIES.map(|(name, _)| name);
    let kept: Vec<&str> = names.into_iter().filter(|name| !created.contains(name)).collect();
    session.out.show(&json!({ "created": created, "kept": kept }), |out| {
        let row =
            |name: &&str| [*name, if kept.contains(name) { "already exists; not changed" } else { "created" }].map(str::to_owned);
        table::rows(out, &["POLICY", "RESULT"], names.iter().map(row))
    })
}

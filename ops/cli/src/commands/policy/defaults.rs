//! `holdfast policy init`: ready-made policies for the usual roles of a team.

use proto_client::{Client, ClientError, v1};
use proto_text::starters::{POLICIES, Rule};
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    output::table,
    settings::Session,
};

/// The names of the starter policies, by what happened to each.
#[derive(Default)]
pub(crate) struct Starters {
    created: Vec<&'static str>,
    kept: Vec<&'static str>,
}

/// Creates the starter policies that do not exist yet.
pub(crate) async fn create_missing(client: &Client) -> Result<Starters, Failure> {
    let existing = client.policies().list(v1::ListPoliciesRequest {}).await.context(|| "list the policies".to_owned())?.policies;
    let mut starters = Starters::default();
    for (name, allow) in POLICIES {
        if existing.iter().any(|policy| policy.name == name) {
            starters.kept.push(name);
            continue;
        }
        create(client, name, allow).await.context(|| format!("create the policy {name}"))?;
        starters.created.push(name);
    }
    Ok(starters)
}

async fn create(client: &Client, name: &str, allow: &[Rule]) -> Result<(), ClientError> {
    let rules = allow.iter().map(|(environment, path, capabilities)| v1::Rule {
        environment: (*environment).to_owned(),
        path: (*path).to_owned(),
        capabilities: capabilities.split(' ').map(str::to_owned).collect(),
        ..Default::default()
    });
    let policy = v1::Policy { name: name.to_owned(), rules: rules.collect(), ..Default::default() };
    let request = v1::PutPolicyRequest { policy: Some(policy), expect: crate::commands::expectation(Some(0)) };
    client.policies().put(request).await.map(drop)
}

pub(super) async fn run(session: &Session) -> Result<(), Failure> {
    let client = session.client().await?;
    let Starters { created, kept } = create_missing(&client).await?;
    session.out.show(&json!({ "created": created, "kept": kept }), |out| {
        let row =
            |name: &&str| [*name, if kept.contains(name) { "already exists; not changed" } else { "created" }].map(str::to_owned);
        table::rows(out, &["POLICY", "RESULT"], POLICIES.iter().map(|(name, _)| row(name)))
    })
}

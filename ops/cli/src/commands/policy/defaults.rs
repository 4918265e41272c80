//! `holdfast policy init`: ready-made policies for the usual roles of a team.

use proto_client::{Client, ClientError, Reason, v1};
use proto_text::starters::{POLICIES, PROXIES, Rule};
use serde_json::json;
use tonic::Code;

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
    /// Those that lack their rules for proxies, or were not created because they have no others.
    incomplete: Vec<&'static str>,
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
        let mut rules = allow.to_vec();
        let mut result = create(client, name, &rules).await;
        // The other rules are still useful without the capability `use`.
        if result.as_ref().is_err_and(refuses_use) && rules.contains(&PROXIES[0]) {
            starters.incomplete.push(name);
            rules.retain(|rule| !PROXIES.contains(rule));
            if rules.is_empty() {
                continue;
            }
            result = create(client, name, &rules).await;
        }
        result.context(|| format!("create the policy {name}"))?;
        starters.created.push(name);
    }
    Ok(starters)
}

/// A server of 0.5.0 or earlier does not know the capability, and a newer one refuses it while such a server is a member.
fn refuses_use(error: &ClientError) -> bool {
    matches!(error.code, Code::InvalidArgument | Code::FailedPrecondition)
        && !matches!(error.reason(), Some(Reason::ObjectVersion { .. }))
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
    let Starters { created, kept, incomplete } = create_missing(&client).await?;
    if !incomplete.is_empty() {
        session
            .out
            .warn(&format!("the server refused the capability use, so {} got no rules for proxies", incomplete.join(" and ")));
    }
    let names: Vec<&str> =
        POLICIES.iter().map(|(name, _)| *name).filter(|name| created.contains(name) || kept.contains(name)).collect();
    session.out.show(&json!({ "created": created, "kept": kept }), |out| {
        let row =
            |name: &&str| [*name, if kept.contains(name) { "already exists; not changed" } else { "created" }].map(str::to_owned);
        table::rows(out, &["POLICY", "RESULT"], names.iter().map(row))
    })
}

//! `holdfast policy init`: ready-made policies for the usual roles of a team.

use proto_client::{Client, v1};
use serde_json::json;

use crate::{
    exit::{Doing, Failure},
    output::table,
    settings::Session,
};

pub(crate) const ADMINISTRATOR: &str = "administrator";

/// A policy that allows capabilities on one path pattern in some environments.
struct ReadyMade {
    name: &'static str,
    path: &'static str,
    allow: &'static [(&'static str, &'static str)],
}

const POLICIES: [ReadyMade; 4] = [
    ReadyMade {
        name: ADMINISTRATOR,
        path: "*",
        allow: &[(
            "*",
            "read create update list metadata delete destroy promote approve scan tokens policies environments audit cluster keys \
             identities alerts governance",
        )],
    },
    ReadyMade {
        name: "developer",
        path: "*",
        allow: &[
            ("development", "read create update list metadata delete promote scan"),
            ("staging", "read create update list metadata delete promote approve scan"),
            ("production", "list promote approve"),
        ],
    },
    ReadyMade { name: "auditor", path: "*", allow: &[("*", "audit list")] },
    ReadyMade {
        name: "application",
        path: "app/*",
        allow: &[("development", "read list"), ("staging", "read list"), ("production", "read list")],
    },
];

/// Creates the policies whose names are free, and returns those names.
pub(crate) async fn create_missing(client: &Client) -> Result<Vec<&'static str>, Failure> {
    let existing = client.policies().list(v1::ListPoliciesRequest {}).await.doing(|| "list the policies".to_owned())?.policies;
    let mut created = Vec::new();
    for ReadyMade { name, path, allow } in POLICIES {
        if existing.iter().any(|policy| policy.name == name) {
            continue;
        }
        let rules = allow.iter().map(|(environment, capabilities)| v1::Rule {
            environment: (*environment).to_owned(),
            path: path.to_owned(),
            capabilities: capabilities.split(' ').map(str::to_owned).collect(),
            ..Default::default()
        });
        let policy = v1::Policy { name: name.to_owned(), rules: rules.collect(), ..Default::default() };
        let request = v1::PutPolicyRequest { policy: Some(policy), expect: crate::commands::expectation(Some(0)) };
        client.policies().put(request).await.doing(|| format!("create the policy {name}"))?;
        created.push(name);
    }
    Ok(created)
}

pub(super) async fn run(session: &Session) -> Result<(), Failure> {
    let client = session.client().await?;
    let created = create_missing(&client).await?;
    let names = POLICIES.map(|policy| policy.name);
    let kept: Vec<&str> = names.into_iter().filter(|name| !created.contains(name)).collect();
    session.out.show(&json!({ "created": created, "kept": kept }), |out| {
        let row =
            |name: &&str| [*name, if kept.contains(name) { "already exists; not changed" } else { "created" }].map(str::to_owned);
        table::rows(out, &["POLICY", "RESULT"], names.iter().map(row))
    })
}

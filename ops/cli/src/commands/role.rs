//! `holdfast role`.

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// Roles.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create or replace a role. The change applies immediately to every token that has it.
    #[command(after_help = "Examples:
  holdfast role put on-call --policy operator,read-production
  holdfast role put on-call --policy operator --description 'the engineer on call'")]
    Put {
        /// The name.
        name: String,
        /// The policies of the role (default: none).
        #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
        policies: Vec<String>,
        /// A description of what it is for.
        #[arg(long, default_value = "", hide_default_value = true)]
        description: String,
        /// Write only if the role is at this version; 0 means that it must not exist.
        #[arg(long, value_name = "VERSION")]
        if_version: Option<u64>,
    },
    /// Show a role.
    #[command(after_help = "Examples:\n  holdfast role get on-call\n  holdfast role get on-call -o yaml")]
    Get {
        /// The name.
        name: String,
    },
    /// List roles.
    #[command(after_help = "Examples:\n  holdfast role list")]
    List,
    /// Delete a role. Tokens that have it lose its permissions.
    #[command(after_help = "Examples:\n  holdfast role delete on-call")]
    Delete {
        /// The name.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put { name, policies, description, if_version } => {
                put(session, v1::PutRoleRequest { name, description, policies, expect: super::expectation(if_version) }).await
            }
            Command::Get { name } => show(session, name).await,
            Command::List => list(session).await,
            Command::Delete { name } => delete(session, name).await,
        }
    }
}

async fn put(session: &Session, request: v1::PutRoleRequest) -> Result<(), Failure> {
    let name = request.name.clone();
    let role = session.client().await?.roles().put(request).await.context(|| format!("write the role {name}"))?;
    session.out.done(&to_json(&role), &format!("role {name} is at v{}", role.version))
}

async fn show(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.roles().get(v1::GetRoleRequest { name: name.clone() }).await;
    let role = response.context(|| format!("read the role {name}"))?;
    session.out.show(&to_json(&role), |out| {
        table::key_values(
            out,
            [
                ("role", format!("{} v{}", role.name, role.version)),
                ("description", role.description.clone()),
                ("policies", role.policies.join(", ")),
                ("updated", time::local(role.updated_at_ms)),
            ],
        )
    })
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.roles().list(v1::ListRolesRequest {}).await;
    let roles = response.context(|| "list the roles".to_owned())?.roles;
    let documents: Vec<_> = roles.iter().map(to_json).collect();
    session.out.show(&json!({ "roles": documents }), |out| {
        let row = |role: &v1::Role| {
            let version = format!("v{}", role.version);
            let policies = role.policies.join(",");
            [role.name.clone(), version, policies, time::local(role.updated_at_ms), role.description.clone()]
        };
        table::rows(out, &["NAME", "VERSION", "POLICIES", "UPDATED", "DESCRIPTION"], roles.iter().map(row))
    })
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.roles().delete(v1::DeleteRoleRequest { name: name.clone() }).await;
    let response = response.context(|| format!("delete the role {name}"))?;
    let message = format!("deleted the role {name} (record {})", response.index);
    session.out.done(&json!({ "name": name, "index": response.index }), &message)
}

fn to_json(role: &v1::Role) -> Value {
    json!({
        "name": role.name,
        "description": role.description,
        "policies": role.policies,
        "version": role.version,
        "updated": time::utc(role.updated_at_ms),
    })
}

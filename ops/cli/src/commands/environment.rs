//! `holdfast env`: creates, configures, seals and deletes environments.

mod delete;
mod preview;

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    settings::Session,
};

/// The approvals that promotions into a new environment need.
const DEFAULT_APPROVALS: u32 = 1;
/// The advice for a caller who may not create an environment.
const DENIED_HINT: &str = "ask an administrator to create it. To try values without one, write them to .holdfast.local.env, or \
                           copy the secrets to a folder for your branch: `holdfast copy FOLDER/ BRANCH_FOLDER/`";

/// Environments.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List the environments.
    #[command(after_help = "Examples:\n  holdfast env list\n  holdfast env list -o json")]
    List,
    /// Create an environment.
    #[command(after_help = "Examples:\n  holdfast env create pr-12 --from development")]
    Create {
        /// Lower-case letters, digits and dashes.
        name: String,
        /// A description of what it is for.
        #[arg(long, default_value = "")]
        description: String,
        /// Copy this environment's secrets.
        #[arg(long, value_name = "ENVIRONMENT")]
        from: Option<String>,
    },
    /// Change settings of an environment.
    #[command(
        after_help = "Examples:\n  holdfast env update production --approvals 2\n  holdfast env update production --emergency-approvals 1"
    )]
    Update {
        /// The name.
        name: String,
        /// Approvals that a promotion into it needs.
        #[arg(long, required_unless_present = "emergency_approvals")]
        approvals: Option<u32>,
        /// Approvals that `rotate now --emergency` needs.
        #[arg(long)]
        emergency_approvals: Option<u32>,
    },
    /// Delete an environment; its audit records remain.
    #[command(after_help = "Examples:\n  holdfast env delete pr-12")]
    Delete {
        /// Name of the environment.
        name: String,
        /// Also destroy its secrets, permanently.
        #[arg(long)]
        destroy_secrets: bool,
    },
    /// Seal an environment on all nodes: nobody, not even root, can read or write it until it is unsealed.
    #[command(after_help = "Examples:\n  holdfast env seal production")]
    Seal {
        /// Name of the environment.
        name: String,
    },
    /// Unseal an environment.
    #[command(after_help = "Examples:\n  holdfast env unseal production")]
    Unseal {
        /// Name of the environment.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::List => list(session).await,
            Command::Create { name, description, from: Some(from) } => preview::create(session, &name, &description, &from).await,
            Command::Create { name, description, from: None } => create(session, name, description).await,
            Command::Update { name, approvals, emergency_approvals } => {
                set(session, v1::SetEnvironmentRequest { name, approvals, emergency_approvals }).await
            }
            Command::Delete { name, destroy_secrets } => delete::run(session, &name, destroy_secrets).await,
            Command::Seal { name } => {
                let request = v1::SealEnvironmentRequest { environment: name.clone() };
                let response = session.client().await?.keys().seal_environment(request).await;
                let response = response.context(|| format!("seal the environment {name}"))?;
                session
                    .out
                    .note("until it is unsealed, its rotations pause and the database users of its leases are not removed");
                let document = json!({ "name": name, "sealed": true, "index": response.index });
                session.out.done(&document, &format!("{name} is sealed on all nodes"))
            }
            Command::Unseal { name } => {
                let request = v1::SealEnvironmentRequest { environment: name.clone() };
                let response = session.client().await?.keys().unseal_environment(request).await;
                let response = response.context(|| format!("unseal the environment {name}"))?;
                let document = json!({ "name": name, "sealed": false, "index": response.index });
                session.out.done(&document, &format!("{name} is unsealed"))
            }
        }
    }
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.environments().list(v1::ListEnvironmentsRequest {}).await;
    let response = response.context(|| "list the environments".to_owned())?;
    let environments: Vec<_> = response.environments.iter().map(to_json).collect();
    session.out.show(&json!({ "environments": environments, "index": response.index }), |out| {
        let row = |env: &v1::Environment| {
            let created = time::local(env.created_at_ms);
            [env.name.clone(), env.secrets.to_string(), format!("v{}", env.key_version), created, env.description.clone()]
        };
        table::rows(out, &["NAME", "SECRETS", "KEY", "CREATED", "DESCRIPTION"], response.environments.iter().map(row))
    })
}

async fn create(session: &Session, name: String, description: String) -> Result<(), Failure> {
    let request = v1::CreateEnvironmentRequest { name: name.clone(), description };
    let created = session.client().await?.environments().create(request).await;
    let created = created.context(|| format!("create the environment {name}"));
    let created = created.map_err(|failure| if failure.exit == Exit::Denied { failure.hint(DENIED_HINT) } else { failure })?;
    session.out.done(&to_json(&created), &format!("created {}", created.name))
}

async fn set(session: &Session, request: v1::SetEnvironmentRequest) -> Result<(), Failure> {
    let name = request.name.clone();
    let response = session.client().await?.environments().set(request).await;
    let response = response.context(|| format!("change the environment {name}"))?;
    let v1::Environment { approvals, emergency_approvals, .. } = &response;
    let message =
        format!("promotions into {name} need {approvals} approvals, and emergency rotations there need {emergency_approvals}");
    session.out.done(&to_json(&response), &message)
}

/// Whether it is production, stores the settings of the Vault API, or requires extra approvals.
fn is_sensitive(environment: &v1::Environment) -> bool {
    matches!(environment.name.as_str(), "production" | "prod" | "vault")
        || environment.approvals > DEFAULT_APPROVALS
        || environment.emergency_approvals > 0
}

fn to_json(environment: &v1::Environment) -> Value {
    json!({
        "name": environment.name,
        "description": environment.description,
        "created": time::utc(environment.created_at_ms),
        "secrets": environment.secrets,
        "key_version": environment.key_version,
        "approvals": environment.approvals,
        "emergency_approvals": environment.emergency_approvals,
    })
}

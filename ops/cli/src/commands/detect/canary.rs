//! `holdfast detect canary`: manages decoy secrets that raise an alert when read.

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::resolve_existing,
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast detect canary create legacy/aws-root-key -e production

Store a decoy value first. Keep it out of folders that programs read whole, or each of them raises the alert.";

/// Canaries.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Make an existing secret a canary. Its readers cannot tell.
    #[command(after_help = EXAMPLES)]
    Create {
        /// The path of the secret.
        path: String,
    },
    /// Make a canary an ordinary secret again.
    #[command(after_help = "Examples:\n  holdfast detect canary delete legacy/aws-root-key -e production")]
    Delete {
        /// The path of the secret.
        path: String,
    },
    /// List the canaries of all environments.
    #[command(after_help = "Examples:\n  holdfast detect canary list")]
    List,
}

impl Command {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        match self {
            Command::Create { path } => {
                let (environment, path) = resolve_existing(session, &client, &path).await?;
                let name = format!("{environment}:{path}");
                let added = client.detection().add_canary(v1::CanaryRequest { environment, path }).await;
                let added = added.context(|| format!("make {name} a canary"))?;
                session.out.done(&to_json(&added), &format!("{name} is a canary: every read of it raises an alert"))
            }
            Command::Delete { path } => {
                let (environment, path) = resolve_existing(session, &client, &path).await?;
                let name = format!("{environment}:{path}");
                let mut document = json!({ "environment": environment, "path": path });
                let removed = client.detection().remove_canary(v1::CanaryRequest { environment, path }).await;
                document["index"] = removed.context(|| format!("remove the canary {name}"))?.index.into();
                session.out.done(&document, &format!("{name} is an ordinary secret again"))
            }
            Command::List => {
                let listed = client.detection().list_canaries(v1::ListCanariesRequest {}).await;
                let canaries = listed.context(|| "list the canaries".to_owned())?.canaries;
                let row = |canary: &v1::Canary| {
                    [
                        canary.environment.clone(),
                        canary.path.clone(),
                        time::local(canary.created_at_ms),
                        canary.created_by.clone(),
                    ]
                };
                let documents = canaries.iter().map(to_json).collect::<Vec<_>>();
                let titles = ["ENVIRONMENT", "PATH", "SINCE", "BY"];
                session.out.show(&json!({ "canaries": documents }), |out| table::rows(out, &titles, canaries.iter().map(row)))
            }
        }
    }
}

fn to_json(canary: &v1::Canary) -> Value {
    json!({
        "environment": canary.environment,
        "path": canary.path,
        "created_by": canary.created_by,
        "created_at": time::utc(canary.created_at_ms),
    })
}

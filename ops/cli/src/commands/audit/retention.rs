//! `holdfast audit retention`: sets how long audit records stay on the nodes.

use clap::Subcommand;
use proto_client::v1;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// How long audit records stay on the nodes.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Keep an environment's audit records on the nodes for at least this long.
    #[command(after_help = "Examples:
  holdfast audit retention put 400d -e production

Older records are archived in the backup store when journal.keep_ms is set. They are never deleted.")]
    Put {
        /// The minimum age at which records are archived, such as 400d.
        #[arg(value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        keep: u64,
    },
    /// Remove an environment's minimum, so that only journal.keep_ms applies.
    #[command(after_help = "Examples:\n  holdfast audit retention delete -e staging")]
    Delete,
    /// Show the default and each environment's minimum.
    #[command(after_help = "Examples:\n  holdfast audit retention list")]
    List,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put { keep } => set(session, keep).await,
            Command::Delete => set(session, 0).await,
            Command::List => list(session).await,
        }
    }
}

async fn set(session: &Session, keep_ms: u64) -> Result<(), Failure> {
    let environment = session.environment()?;
    let request = v1::SetAuditRetentionRequest { environment: environment.clone(), keep_ms };
    let settings = session.client().await?.audit_retention().set(request).await;
    let settings = settings.context(|| format!("set the audit retention of {environment}"))?;
    let message = match keep_ms {
        0 => format!("audit records of {environment} stay on the nodes {}", format_retention(settings.keep_ms)),
        _ => format!("audit records of {environment} stay on the nodes for at least {}", time::span(keep_ms)),
    };
    session.out.done(&json!({ "environment": environment, "keep_ms": keep_ms, "index": settings.index }), &message)
}

async fn list(session: &Session) -> Result<(), Failure> {
    let settings = session.client().await?.audit_retention().get(v1::GetAuditRetentionRequest {}).await;
    let settings = settings.context(|| "read the audit retention".to_owned())?;
    let environments: Vec<_> =
        settings.environments.iter().map(|entry| json!({ "environment": entry.environment, "keep_ms": entry.keep_ms })).collect();
    session.out.show(&json!({ "keep_ms": settings.keep_ms, "environments": environments, "index": settings.index }), |out| {
        let overrides = settings
            .environments
            .iter()
            .map(|entry| [entry.environment.clone(), format!("at least {}", time::span(entry.keep_ms))]);
        table::rows(
            out,
            &["ENVIRONMENT", "ON THE NODES"],
            std::iter::once(["(all)".to_owned(), format_retention(settings.keep_ms)]).chain(overrides),
        )
    })
}

fn format_retention(keep_ms: u64) -> String {
    if keep_ms == 0 { "indefinitely".to_owned() } else { format!("for {}", time::span(keep_ms)) }
}

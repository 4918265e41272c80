//! `holdfast proxy`: credential proxies, through which a program uses a key without seeing it.
//!
//! These commands manage the definitions. `holdfast run --proxy` passes a program's calls to them.

mod definition;
mod render;

pub(super) use definition::RateLimit;

use clap::Subcommand;
use proto_client::v1;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    settings::{ProxyName, Session},
};

/// Credential proxies.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or replace a proxy: which key it adds, for which server, and which requests it allows.
    Put(Box<definition::Put>),
    /// Show a proxy with its recent callers.
    #[command(after_help = "Examples:\n  holdfast proxy get openai -e production")]
    Get {
        /// The proxy, as NAME or ENVIRONMENT:NAME.
        name: String,
    },
    /// List the proxies of an environment that you may use or manage.
    #[command(after_help = "Examples:\n  holdfast proxy list -e production")]
    List,
    /// Delete a proxy, so that further calls fail. Its secret is kept.
    #[command(after_help = "Examples:\n  holdfast proxy delete openai -e production")]
    Delete {
        /// The proxy, as NAME or ENVIRONMENT:NAME.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(command) => command.run(session).await,
            Command::Get { name } => get(session, name).await,
            Command::List => list(session).await,
            Command::Delete { name } => delete(session, name).await,
        }
    }
}

async fn get(session: &Session, name: String) -> Result<(), Failure> {
    let ProxyName { environment, name } = ProxyName::resolve_subject(&name, session)?;
    let request = v1::ProxyNameRequest { environment, name: name.clone() };
    let proxy = session.client().await?.proxies().get(request).await.context(|| format!("read proxy {name}"))?;
    session.out.show(&render::to_json_with_callers(&proxy), |out| render::write_details(out, &proxy))
}

async fn list(session: &Session) -> Result<(), Failure> {
    let environment = session.environment()?;
    let listed = session.client().await?.proxies().list(v1::ListProxiesRequest { environment: environment.clone() }).await;
    let proxies = listed.context(|| format!("list the proxies of {environment}"))?.proxies;
    let documents: Vec<_> = proxies.iter().map(render::to_json).collect();
    session.out.show(&json!({ "proxies": documents }), |out| render::write_list(out, &proxies))
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let ProxyName { environment, name } = ProxyName::resolve_subject(&name, session)?;
    let request = v1::ProxyNameRequest { environment, name: name.clone() };
    let response = session.client().await?.proxies().delete(request).await.context(|| format!("delete proxy {name}"))?;
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted proxy {name}"))
}

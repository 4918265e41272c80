//! `holdfast route`: manages routes, which push secrets to a store (an external secrets manager) or pull them from it.

mod copies;
mod definition;
mod rotation;
mod status;
mod wait;

pub(super) use rotation::{rotate_now, schedule_rotation};

use clap::Subcommand;
use proto_client::v1;

use crate::{
    exit::{ErrorContext, Failure},
    settings::Session,
};
use wait::Wait;

const CHECK_EXAMPLES: &str = "\
Examples:
  holdfast route check apps -e production

The exit code is 6 on drift, 9 if some secrets failed, and 7 if a store is down or the time is up.";

/// Routes to and from external stores.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or replace a route. It applies to existing secrets too.
    Put(Box<definition::Put>),
    /// List the routes of an environment.
    #[command(after_help = "Examples:\n  holdfast route list -e production")]
    List,
    /// Show lag, drift, failures and circuit breakers.
    #[command(
        after_help = "Examples:\n  holdfast route status -e production\n  holdfast route status apps -e production -o json"
    )]
    Status {
        /// Only this route.
        name: Option<String>,
    },
    /// Compare a route with its stores now, and wait until it is in sync.
    #[command(after_help = CHECK_EXAMPLES)]
    Check {
        /// The route.
        name: String,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the copies of secrets in stores.
    Copies(copies::List),
    /// Settle drift. The losing value is kept as a version of the secret.
    Resolve(copies::Resolve),
    /// Stop all work of a route.
    #[command(after_help = "Examples:\n  holdfast route pause apps -e production")]
    Pause {
        /// The route.
        name: String,
    },
    /// Continue a paused route.
    #[command(after_help = "Examples:\n  holdfast route resume apps -e production")]
    Resume {
        /// The route.
        name: String,
    },
    /// Delete a route. Secrets stay on both sides, and pulled ones become writable.
    Delete(definition::Delete),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(command) => command.run(session).await,
            Command::List => definition::list(session).await,
            Command::Status { name } => status::show(session, name.unwrap_or_default()).await,
            Command::Check { name, wait } => status::check(session, name, wait).await,
            Command::Copies(command) => command.run(session).await,
            Command::Resolve(command) => command.run(session).await,
            Command::Pause { name } => set_paused(session, name, true).await,
            Command::Resume { name } => set_paused(session, name, false).await,
            Command::Delete(command) => command.run(session).await,
        }
    }
}

async fn set_paused(session: &Session, name: String, is_paused: bool) -> Result<(), Failure> {
    let request = v1::RouteRequest { environment: session.environment()?, name: name.clone() };
    let client = session.client().await?;
    let (verb, response) = if is_paused {
        ("pause", client.routes().pause(request).await)
    } else {
        ("resume", client.routes().resume(request).await)
    };
    let route = response.context(|| format!("{verb} route {name}"))?;
    session.out.done(&definition::to_json(&route), &format!("{verb}d route {name}"))
}

//! `holdfast pipeline`: secrets for CI jobs.
//!
//! A pipeline defines which jobs are trusted, by the claims of their OIDC tokens, and what they may access. A run is one job's
//! access, with its own token. A failed run can be held: it keeps read access for a while, for debugging.

mod definition;
mod deploy;
mod github;
mod history;
mod identity;
mod job;
mod open_run;
mod project;
mod step;
mod store;

pub(super) use history::secrets_read;

use clap::Subcommand;

use crate::{exit::Failure, settings::Session};

/// CI pipelines.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or replace a pipeline: which CI jobs may open a run, and what a run may read and write.
    Put(Box<definition::Put>),
    /// List pipelines.
    #[command(after_help = "Examples:\n  holdfast pipeline list")]
    List,
    /// Delete a pipeline, and end its runs.
    #[command(after_help = "Examples:\n  holdfast pipeline delete shop")]
    Delete {
        /// The pipeline.
        name: String,
    },
    /// In a CI job: open a run, start a program with its secrets, mask them in the output, and end the run.
    Run(job::Run),
    /// In a CI job: open a run for several steps.
    Begin(job::Begin),
    /// In a CI job: write secrets in one transaction, verify them, and roll back if that fails.
    Deploy(deploy::Deploy),
    /// End a run, and revoke its token and leases.
    End(job::End),
    /// Show the runs of pipelines.
    #[command(subcommand, display_order = 100)]
    History(HistoryCommand),
}

/// The subcommands of `holdfast pipeline history`.
#[derive(Subcommand)]
pub(crate) enum HistoryCommand {
    /// List recent runs.
    List(history::Runs),
    /// Show a run with every read and write.
    #[command(after_help = "Examples:\n  holdfast pipeline history get 57")]
    Get {
        /// The id of the run.
        #[arg(value_name = "RUN")]
        id: u64,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(command) => command.run(session).await,
            Command::List => definition::list(session).await,
            Command::Delete { name } => definition::delete(session, name).await,
            Command::Run(command) => command.run(session).await,
            Command::Begin(command) => command.run(session).await,
            Command::Deploy(command) => command.run(session).await,
            Command::End(command) => command.run(session).await,
            Command::History(HistoryCommand::List(command)) => command.run(session).await,
            Command::History(HistoryCommand::Get { id }) => history::show(session, id).await,
        }
    }
}

//! `holdfast change`: change requests, and the approval rules of protected folders.

mod proposal;
mod rule;
mod show;

use clap::{Args, Subcommand};
use proto_client::v1;

pub(crate) use self::proposal::{Proposal, confirmed_put, item, put_item};
use crate::{
    commands::approvals::explain_wrong_kind,
    exit::{ErrorContext, Failure},
    numbers,
    settings::Session,
};

/// Change requests.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Require approval for changes in a folder.
    Require(rule::Require),
    /// List and remove the rules of protected folders.
    #[command(subcommand)]
    Rule(rule::Command),
    /// List change requests.
    #[command(after_help = "Examples:\n  holdfast change list --open")]
    List {
        /// Show only open requests.
        #[arg(long)]
        open: bool,
    },
    /// Show a request with its masked diff.
    #[command(after_help = "Examples:\n  holdfast change get 57")]
    Get {
        #[command(flatten)]
        request: Id,
        /// Show the current and proposed values.
        #[arg(long)]
        reveal: bool,
    },
    /// Approve another person's request.
    #[command(after_help = "Examples:\n  holdfast change approve 57")]
    Approve(Id),
    /// Reject a request, and destroy its pending values.
    #[command(after_help = "Examples:\n  holdfast change reject 57 --reason 'wrong account'")]
    Reject {
        #[command(flatten)]
        request: Id,
        /// The reason for the rejection.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Cancel your own request.
    #[command(after_help = "Examples:\n  holdfast change cancel 57")]
    Cancel(Id),
    /// Apply an approved request atomically.
    #[command(after_help = "Examples:\n  holdfast change apply 57")]
    Apply(Id),
}

#[derive(Args)]
pub(crate) struct Id {
    /// The request's id.
    #[arg(value_parser = numbers::parse_id)]
    id: u64,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let changes = client.changes();
        let reveals = matches!(self, Command::Get { reveal: true, .. });
        let (verb, id, response) = match self {
            Command::Require(command) => return command.run(session, &client).await,
            Command::Rule(command) => return command.run(session, &client).await,
            Command::List { open } => {
                let response = changes.list(v1::ListChangesRequest { open_only: open }).await;
                return show::list(session, &response.context(|| "list the change requests".to_owned())?);
            }
            Command::Get { request: Id { id }, .. } => ("show", id, changes.get(v1::ChangeRequestId { id }).await),
            Command::Approve(Id { id }) => ("approve", id, changes.approve(v1::ChangeRequestId { id }).await),
            Command::Reject { request: Id { id }, reason } => {
                ("reject", id, changes.reject(v1::RejectChangeRequest { id, reason: reason.unwrap_or_default() }).await)
            }
            Command::Cancel(Id { id }) => ("cancel", id, changes.cancel(v1::ChangeRequestId { id }).await),
            Command::Apply(Id { id }) => ("apply", id, changes.apply(v1::ChangeRequestId { id }).await),
        };
        match response.context(|| format!("{verb} change request {id}")) {
            Ok(request) if reveals => {
                let values = changes.reveal(v1::ChangeRequestId { id }).await;
                show::request_with_values(session, &request, values.context(|| format!("reveal change request {id}"))?.items)
            }
            Ok(request) => show::request(session, &request),
            Err(failure) => Err(explain_wrong_kind(&client, id, failure).await),
        }
    }
}

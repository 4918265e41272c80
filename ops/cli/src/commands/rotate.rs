//! `holdfast rotate`: manages rotation schedules, and starts and monitors rotations.

mod calendar;
mod emergency;
mod generator;
mod now;
mod revocation;
mod schedule;
mod status;
mod timing;
mod update;

use clap::Subcommand;

use crate::{exit::Failure, numbers, settings::Session};

/// The subcommands of `holdfast rotate`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Rotate secrets as soon as possible, ignoring their window. Each needs a schedule.
    Now(now::Now),
    /// Show which secrets are due, being rotated, overdue or in their grace period.
    Status(status::Status),
    /// Retry a failed rotation now.
    #[command(after_help = "Examples:\n  holdfast rotate resume db/orders -e production")]
    Resume {
        /// Path of the secret.
        path: String,
    },
    /// Cancel a rotation before readers get the new value, and roll the rotation target back.
    #[command(after_help = "Examples:\n  holdfast rotate cancel db/orders -e production")]
    Cancel {
        /// Path of the secret.
        path: String,
    },
    /// Approve an emergency rotation that someone else requested. The last required approval starts it.
    #[command(after_help = "Examples:\n  holdfast rotate approve 1842 -e production")]
    Approve {
        /// The id of the emergency rotation, as `rotate status` and its alert show it.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Reject an emergency rotation that is waiting for approval, or cancel your own.
    #[command(after_help = "Examples:\n  holdfast rotate reject 1842 -e production --reason 'it was a drill'")]
    Reject {
        /// The id of the emergency rotation, as `rotate status` and its alert show it.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
        /// The reason, which is recorded in the audit log.
        #[arg(long, default_value = "")]
        reason: String,
    },
    /// Manage rotation schedules.
    #[command(subcommand, display_order = 999)]
    Schedule(ScheduleCommand),
}

/// The subcommands of `holdfast rotate schedule`.
#[derive(Subcommand)]
pub(crate) enum ScheduleCommand {
    /// Create a schedule, or change the given options of an existing one.
    Create(Box<schedule::Put>),
    /// Create a schedule, or change the given options of an existing one.
    Update(Box<schedule::Put>),
    /// List the schedules of an environment.
    #[command(
        after_help = "Examples:\n  holdfast rotate schedule list -e production\n  holdfast rotate schedule list -e production -o json"
    )]
    List,
    /// Delete a schedule. Rotations in progress still finish.
    #[command(after_help = "Examples:
  holdfast rotate schedule delete db/orders -e production
  holdfast rotate schedule delete db/ -e production
  holdfast rotate schedule delete --type password -e production")]
    Delete {
        #[command(flatten)]
        about: schedule::Selector,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Schedule(ScheduleCommand::Create(put) | ScheduleCommand::Update(put)) => put.run(session).await,
            Command::Schedule(ScheduleCommand::List) => schedule::list(session).await,
            Command::Schedule(ScheduleCommand::Delete { about: selector }) => schedule::delete(session, selector).await,
            Command::Now(now) => now.run(session).await,
            Command::Status(status) => status.run(session).await,
            Command::Resume { path } => status::resume(session, &path).await,
            Command::Cancel { path } => status::cancel(session, &path).await,
            Command::Approve { id } => emergency::approve(session, id).await,
            Command::Reject { id, reason } => emergency::reject(session, id, reason).await,
        }
    }
}

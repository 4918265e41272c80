//! `holdfast audit`.

mod export;
mod lines;
mod readers;
mod records;
mod retention;
mod stream;
mod verify;

pub(crate) use readers::Readers;
pub(super) use records::document as record_document;

use clap::Subcommand;

use crate::{exit::Failure, settings::Session};

/// The journal.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show the newest audit records; with -f, keep following new ones.
    Tail(records::Tail),
    /// Search audit records by actor, operation, path and time.
    Query(records::Query),
    /// Show which secrets a principal has read.
    Seen(readers::Seen),
    /// Count how often each secret was read, changed and refused.
    Totals(readers::Totals),
    /// Send the audit log to a SIEM: a file, syslog, HTTP or Splunk.
    #[command(subcommand)]
    Stream(stream::Command),
    /// Set how long each environment's audit records stay on the nodes.
    #[command(subcommand)]
    Retention(retention::Command),
    /// Verify the hash chain and report every damaged record; exits 8 if there is one.
    Verify(verify::Verify),
    /// Write the journal to a bundle that can be verified anywhere.
    Export(export::Export),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Tail(command) => command.run(session).await,
            Command::Query(command) => command.run(session).await,
            Command::Seen(command) => command.run(session).await,
            Command::Totals(command) => command.run(session).await,
            Command::Stream(command) => command.run(session).await,
            Command::Retention(command) => command.run(session).await,
            Command::Verify(command) => command.run(session).await,
            Command::Export(command) => command.run(session).await,
        }
    }
}

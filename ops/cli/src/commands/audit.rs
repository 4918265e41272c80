//! `holdfast audit`: queries, exports and verifies the journal (audit log).

pub(crate) mod access;
mod checkpoint;
mod completeness;
mod detail;
mod evidence;
mod export;
mod history;
mod line_format;
mod location;
mod matches;
mod prove;
mod reader_list;
mod readers;
mod records;
mod report;
mod retention;
pub(crate) mod search;
mod signed_bundle;
mod stream;
mod verify;
mod verify_signed;
mod witnesses;

pub(crate) use readers::Readers;
pub(super) use records::to_json as record_document;
pub(super) use report::list_to_csv;

use clap::Subcommand;

use crate::{
    exit::{Exit, Failure},
    settings::Session,
};

/// The journal.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Show the newest audit records; with -f, keep following new ones.
    Tail(records::Tail),
    /// Search audit records by actor, operation, path and time.
    Query(records::Query),
    /// Show which secrets a principal has read, or used through a proxy.
    Seen(readers::Seen),
    /// Show who can read or use a secret, or who could in the past.
    Access(access::Access),
    /// List every identity with its permissions, now or in the past.
    Inventory(access::Inventory),
    /// Count how often each secret was read, used, changed and refused.
    Totals(readers::Totals),
    /// Send the audit log to a SIEM: a file, syslog, HTTP or Splunk.
    #[command(subcommand)]
    Stream(stream::Command),
    /// Set how long each environment's audit records stay on the nodes.
    #[command(subcommand)]
    Retention(retention::Command),
    /// Verify the hash chain, or proofs, checkpoints and reports offline; exits 8 if anything is damaged.
    Verify(verify::Verify),
    /// Have a majority of the nodes sign a checkpoint of the audit log.
    Checkpoint(checkpoint::Checkpoint),
    /// Get the public keys that verify checkpoints and proofs.
    Keys(checkpoint::Keys),
    /// Write a proof that a record is in the audit log, or that a checkpoint extends another.
    Prove(prove::Prove),
    /// Write a report with evidence for SOC 2, HIPAA, PCI DSS or GDPR.
    Report(report::Report),
    /// Write the audit log to a bundle that can be verified anywhere.
    Export(export::Export),
}

impl Command {
    /// Whether the command runs offline, and so needs no connection settings.
    pub(crate) fn is_offline(&self) -> bool {
        matches!(self, Command::Verify(verify) if verify.is_offline())
    }

    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Tail(command) => command.run(session).await,
            Command::Query(command) => command.run(session).await.inspect_err(|failure| {
                if failure.exit == Exit::Denied {
                    session
                        .out
                        .note("`holdfast history --since 1d` shows who changed secrets, and needs only the list permission");
                }
            }),
            Command::Seen(command) => command.run(session).await,
            Command::Access(command) => command.run(session).await,
            Command::Inventory(command) => command.run(session).await,
            Command::Totals(command) => command.run(session).await,
            Command::Stream(command) => command.run(session).await,
            Command::Retention(command) => command.run(session).await,
            Command::Verify(command) => command.run(session).await,
            Command::Checkpoint(command) => command.run(session).await,
            Command::Keys(command) => command.run(session).await,
            Command::Prove(command) => command.run(session).await,
            Command::Report(command) => command.run(session).await,
            Command::Export(command) => command.run(session).await,
        }
    }
}

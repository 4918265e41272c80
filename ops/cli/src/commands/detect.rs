//! `holdfast detect`: the rules that find abuse in the audit log.

mod canary;
mod replay;
mod rules;
mod silence;

use clap::Subcommand;

use crate::{exit::Failure, numbers, settings::Session};

/// Detection.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List the detection rules with their thresholds and actions.
    #[command(after_help = "Examples:\n  holdfast detect rule list")]
    Rules,
    /// Change a rule: its thresholds, and what it does besides raising an alert.
    Set(Box<rules::Set>),
    /// Show what the rules would have raised in the past.
    Replay(replay::Replay),
    /// Exempt principals or secrets from a rule for some time.
    Silence(silence::Silence),
    /// List the silences that have not ended.
    #[command(after_help = "Examples:\n  holdfast detect silence list")]
    Silences,
    /// End a silence early.
    #[command(after_help = "Examples:\n  holdfast detect silence delete 57")]
    Unsilence {
        /// The id of the silence.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
    /// Manage canaries: decoy secrets whose every read raises an alert.
    #[command(subcommand)]
    Canary(canary::Command),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Rules => rules::list(session).await,
            Command::Set(command) => command.run(session).await,
            Command::Replay(command) => command.run(session).await,
            Command::Silence(command) => command.run(session).await,
            Command::Silences => silence::list(session).await,
            Command::Unsilence { id } => silence::delete(session, id).await,
            Command::Canary(command) => command.run(session).await,
        }
    }
}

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
    /// Show what the rules would have raised in the past.
    Replay(replay::Replay),
    /// Manage canaries: decoy secrets whose every read raises an alert.
    #[command(subcommand)]
    Canary(canary::Command),
    /// Show and change the detection rules.
    #[command(subcommand)]
    Rule(RuleCommand),
    /// Manage silences: temporary exemptions from a rule.
    #[command(subcommand, display_order = 999)]
    Silence(SilenceCommand),
}

/// The subcommands of `holdfast detect silence`.
#[derive(Subcommand)]
pub(crate) enum SilenceCommand {
    /// Exempt principals or secrets from a rule for some time.
    Create(silence::Silence),
    /// List the silences that have not ended.
    #[command(after_help = "Examples:\n  holdfast detect silence list")]
    List,
    /// End a silence early.
    #[command(after_help = "Examples:\n  holdfast detect silence delete 57")]
    Delete {
        /// The id of the silence.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
    },
}

/// The subcommands of `holdfast detect rule`.
#[derive(Subcommand)]
pub(crate) enum RuleCommand {
    /// List the detection rules with their thresholds and actions.
    #[command(after_help = "Examples:\n  holdfast detect rule list")]
    List,
    /// Change a rule: its thresholds, and what it does besides raising an alert.
    Update(Box<rules::Set>),
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Rule(RuleCommand::List) => rules::list(session).await,
            Command::Rule(RuleCommand::Update(command)) => command.run(session).await,
            Command::Replay(command) => command.run(session).await,
            Command::Silence(SilenceCommand::Create(command)) => command.run(session).await,
            Command::Silence(SilenceCommand::List) => silence::list(session).await,
            Command::Silence(SilenceCommand::Delete { id }) => silence::delete(session, id).await,
            Command::Canary(command) => command.run(session).await,
        }
    }
}

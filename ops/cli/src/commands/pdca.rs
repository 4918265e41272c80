//! `holdfast remediation` (also `pdca`): plan-do-check-act cycles, which fix security posture findings automatically. A standing
//! rule is an action that stays allowed because it helped in an earlier cycle.

mod settings;
mod show;

use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use proto_client::v1;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::time,
    settings::Session,
};

const RUN_EXAMPLES: &str = "\
Examples:
  holdfast remediation run
  holdfast remediation run --apply
  holdfast remediation run --apply --allow rotate-overdue,save-snapshot

Actions: rotate-overdue, rotate-exposed, retry-rotation, revoke-unused-token, save-snapshot.
An action that helps becomes a standing rule, which later cycles apply too. `holdfast remediation settings update --disallow ACTION` removes it.
The exit code is 9 if a task has failed or has no result yet.";

/// The plan-do-check-act cycle.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run one cycle. Without --apply it is a dry run.
    Run(Run),
    /// Show and change the schedule and the allowed actions.
    #[command(subcommand)]
    Settings(SettingsCommand),
    /// Show a cycle with its phases and tasks.
    #[command(after_help = "Examples:\n  holdfast remediation get\n  holdfast remediation get 57 -o json")]
    Get {
        /// The id of the cycle (default: the newest).
        #[arg(value_parser = numbers::parse_id)]
        id: Option<u64>,
    },
    /// List recent cycles, the newest first.
    #[command(after_help = "Examples:\n  holdfast remediation list")]
    List,
}

/// The subcommands of `holdfast remediation settings`.
#[derive(Subcommand)]
pub(crate) enum SettingsCommand {
    /// Show the schedule, the allowed actions and the standing rules.
    #[command(after_help = "Examples:\n  holdfast remediation settings get")]
    Get,
    /// Set the schedule, and allow or disallow actions.
    Update(settings::Set),
}

/// The arguments of `holdfast remediation run`.
#[derive(Args)]
#[command(after_help = RUN_EXAMPLES)]
pub(crate) struct Run {
    /// Take the actions that are allowed.
    #[arg(long)]
    apply: bool,
    /// Only show what would be done. This is the default.
    #[arg(long, conflicts_with = "apply")]
    dry_run: bool,
    /// Allow these actions in this cycle, besides those of `remediation settings get`.
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    allow: Vec<String>,
    /// How long to wait for the results of the actions.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = time::parse_duration)]
    wait: Duration,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Run(command) => command.run(session).await,
            Command::Get { id } => {
                let cycle = session.client().await?.pdca().get(v1::PdcaCycleRequest { id: id.unwrap_or(0) }).await;
                show::cycle(session, &cycle.context(|| "get the PDCA cycle".to_owned())?)
            }
            Command::List => show::list(session).await,
            Command::Settings(SettingsCommand::Get) => settings::show(session).await,
            Command::Settings(SettingsCommand::Update(command)) => command.run(session).await,
        }
    }
}

impl Run {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let pdca = client.pdca();
        let request = v1::PlanPdcaRequest { apply: self.apply && !self.dry_run, allow: self.allow };
        let id = pdca.plan_phase(request).await.context(|| "plan the PDCA cycle".to_owned())?.id;
        let request = v1::PdcaCycleRequest { id };
        let action = |phase| move || format!("run the {phase} phase of cycle {id}");
        pdca.do_phase(request).await.context(action("do"))?;
        let started = Instant::now();
        // This loop needs no sleep, because the node waits a few seconds in each check phase.
        while count_tasks(&pdca.check_phase(request).await.context(action("check"))?, "pending") > 0
            && started.elapsed() < self.wait
        {}
        let cycle = pdca.act_phase(request).await.context(action("act"))?;
        show::cycle(session, &cycle)?;
        let forbidden = cycle
            .tasks
            .iter()
            .filter(|task| task.state() == Some(v1::PdcaTaskState::NotAllowed))
            .map(|task| task.action.as_str());
        let forbidden = Vec::from_iter(std::collections::BTreeSet::from_iter(forbidden)).join(",");
        if !forbidden.is_empty() {
            session
                .out
                .note(&format!("to take the actions that are not allowed: holdfast remediation run --apply --allow {forbidden}"));
        } else if count_tasks(&cycle, "dry-run") > 0 {
            session.out.note("this was a dry run: add --apply to take the actions");
        }
        let is_complete = ["pending", "failed", "undone"].iter().all(|state| count_tasks(&cycle, state) == 0);
        if is_complete { Ok(()) } else { Err(Failure::silent(Exit::Partial)) }
    }
}

fn count_tasks(cycle: &v1::PdcaCycle, state: &str) -> u64 {
    cycle.task_counts.get(state).copied().unwrap_or(0)
}

//! `holdfast pipeline run`, `begin` and `end`.

use std::ffi::OsString;

use clap::Args;
use proto_client::v1;
use serde_json::json;

use super::{
    github,
    identity::IdentityFlags,
    open_run::{self, OpenRun},
    step::{self, Purpose, StepExit, VariableFlags},
    store::{self, SavedRun},
};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    masking::Scope,
    output::time,
    process::{Signals, exit_like},
    settings::Session,
};

const RUN_EXAMPLES: &str = "\
Examples:
  holdfast pipeline run shop -- ./deploy.sh
  holdfast pipeline run shop --only DB_PASSWORD,DB_USER --unmasked DB_USER -- ./migrate

After `holdfast pipeline begin`, it uses that run and leaves it open. Variables are named as by `holdfast run`: app/db/api-key is DB_API_KEY.
The program can use the pipeline's proxies, as with `holdfast run --proxy`.
The exit code is the program's.";

const BEGIN_EXAMPLES: &str = "\
Examples:
  holdfast pipeline begin shop
  holdfast pipeline begin shop --export github

Later steps of the job use the run with `holdfast pipeline run` and `deploy`. Its last step must call `holdfast pipeline end`.";

const END_EXAMPLES: &str = "\
Examples:
  holdfast pipeline end --outcome succeeded
  holdfast pipeline end --run 57 --outcome cancelled --no-hold

It succeeds when there is nothing to end, so it can run after every job.";

/// The arguments of `holdfast pipeline run`, which runs one step with the pipeline's secrets.
#[derive(Args)]
#[command(after_help = RUN_EXAMPLES)]
pub(crate) struct Run {
    /// The pipeline.
    name: String,
    #[command(flatten)]
    identity: IdentityFlags,
    #[command(flatten)]
    variables: VariableFlags,
    /// Give the program the run's token, as HOLDFAST_TOKEN. What it reads with that token is not masked.
    #[arg(long)]
    pass_token: bool,
    /// Treat standard output as a log, so that masking does not fail the command if it goes to a file or to another command.
    #[arg(long, overrides_with = "no_mask")]
    mask: bool,
    /// Do not mask, for a program that writes data to a pipe.
    #[arg(long, conflicts_with = "unmasked")]
    no_mask: bool,
    /// The program and its arguments.
    #[arg(value_name = "COMMAND", required = true, last = true)]
    command: Vec<OsString>,
}

/// The arguments of `holdfast pipeline begin`, which opens a run for several steps.
#[derive(Args)]
#[command(after_help = BEGIN_EXAMPLES)]
pub(crate) struct Begin {
    /// The pipeline.
    name: String,
    #[command(flatten)]
    identity: IdentityFlags,
    /// Have the CI system mask the secrets, and set them as variables of all later steps.
    #[arg(long, value_name = "SYSTEM", value_parser = ["github"])]
    export: Option<String>,
    #[command(flatten)]
    variables: VariableFlags,
}

/// The arguments of `holdfast pipeline end`, which closes a run.
#[derive(Args)]
#[command(after_help = END_EXAMPLES)]
pub(crate) struct End {
    /// End only the run of this pipeline [default: all runs of this job].
    name: Option<String>,
    /// succeeded, failed or cancelled. The words of CI systems work too, and so does an exit code.
    #[arg(long, value_name = "OUTCOME", value_parser = parse_outcome)]
    outcome: &'static str,
    /// Revoke the access of a failed run now, instead of holding it for debugging.
    #[arg(long)]
    no_hold: bool,
    /// End this run of any job, with your own token.
    #[arg(long, value_name = "RUN", conflicts_with = "name")]
    run: Option<u64>,
}

impl Run {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let selection = self.variables.selection(session)?;
        let mut signals = Signals::listen()?;
        let run = OpenRun::for_step(session, &self.name, &self.identity).await?;
        let masking = (!self.no_mask).then_some(if self.mask { Scope::All } else { Scope::Logs });
        let purpose = Purpose::Step { passes_token: self.pass_token, masking };
        let finished = match self.variables.read(selection, &run).await {
            Ok(secrets) => step::execute(&run, &self.command, purpose, &secrets, &mut signals).await,
            Err(failure) => Err(failure),
        };
        run.finish(finished.as_ref().map_or("failed", StepExit::outcome)).await;
        exit_like(finished?.status)
    }
}

impl Begin {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = &self.name;
        let selection = self.variables.selection(session)?;
        let files = self.export.as_ref().map(|_| github::Files::find()).transpose()?;
        let earlier = open_run::open_records(Some(name))?.pop();
        let run = match &earlier {
            Some(record) => self.resume(session, record).await?,
            None => OpenRun::begin(session, name, &self.identity, false).await?,
        };
        let prepare = async {
            run.record.save(&run.token)?;
            let Some(files) = files else { return Ok(()) };
            let secrets = self.variables.read(selection, &run).await?;
            secrets.proxies.warn_of_export(&session.out, "holdfast pipeline run");
            files.export(&session.out, &secrets, run.record.id)
        };
        if let Err(failure) = prepare.await {
            if earlier.is_none() {
                // If this fails too, the job's last step or the run's TTL ends it.
                let _ = run.end("failed", true).await;
            }
            return Err(failure);
        }
        let SavedRun { id, environment, expires_at_ms, .. } = &run.record;
        let body = json!({
            "id": id,
            "pipeline": name,
            "environment": environment,
            "expires_at": time::utc(*expires_at_ms),
            "token_file": run.record.token_file()?,
        });
        let verb = if earlier.is_some() { "continuing" } else { "opened" };
        let until = time::local(*expires_at_ms);
        session.out.done(&body, &format!("{verb} run {id} of pipeline {name}, until {until} at the latest"))
    }

    /// The run that an earlier step has begun, if it is certainly this job's, in the same cluster, and still valid.
    async fn resume(&self, session: &Session, record: &SavedRun) -> Result<OpenRun, Failure> {
        let name = &self.name;
        let id = record.id;
        let conflict = |why: String| Failure::new(Exit::Conflict, format!("cannot open a run of pipeline {name}"), why);
        if !store::is_job_known() {
            let next =
                "end that one first. If jobs share this machine outside a known CI system, give each its own HOLDFAST_JOB_ID";
            return Err(conflict(format!("this job has begun run {id} already")).hint(next));
        }
        if session.selects_other_cluster(&record.connection) {
            return Err(conflict(format!("this job has begun run {id} at another address")).hint("end that one first"));
        }
        let run = OpenRun::for_step(session, name, &self.identity).await?;
        let found = run.client.tokens().lookup_self(v1::LookupSelfRequest {}).await.context(|| format!("continue run {id}"));
        found.map_err(|failure| run.with_hint(failure))?;
        Ok(run)
    }
}

impl End {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        if let Some(id) = self.run {
            let run = open_run::end_by_id(&session.client().await?, id, self.outcome, self.no_hold).await?;
            return session.out.done(&json!({ "runs": [id] }), &open_run::describe_end(&run));
        }
        let is_named = |record: &SavedRun| self.name.as_ref().is_none_or(|name| record.pipeline == *name);
        let (mut records, others): (Vec<_>, Vec<_>) = SavedRun::load_all()?.into_iter().partition(is_named);
        if let Some(other) = others.iter().find(|other| records.is_empty() && !other.is_held) {
            session.out.warn(&format!("run {} of pipeline {} stays open", other.id, other.pipeline));
        }
        records.retain(|record| self.no_hold || !record.is_held);
        let ids: Vec<u64> = records.iter().map(|record| record.id).collect();
        let end = async |record| OpenRun::resume(session, record).await?.end(self.outcome, self.no_hold).await;
        let ended = futures::future::join_all(records.into_iter().map(end)).await;
        let messages = ended.into_iter().collect::<Result<Vec<_>, _>>()?;
        let text = if messages.is_empty() { "this job has no open run".to_owned() } else { messages.join("; ") };
        session.out.done(&json!({ "runs": ids }), &text)
    }
}

fn parse_outcome(text: &str) -> Result<&'static str, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "succeeded" | "success" | "passed" | "0" => Ok("succeeded"),
        "failed" | "failure" | "unstable" | "timedout" => Ok("failed"),
        // GitLab's job is still `running` if its script was interrupted.
        "cancelled" | "canceled" | "aborted" | "running" => Ok("cancelled"),
        code if code.parse::<i32>().is_ok() => Ok("failed"),
        _ => Err("write succeeded, failed or cancelled".to_owned()),
    }
}

//! `holdfast pipeline deploy`: writes secrets in one transaction, runs a verification command, and rolls back if it fails.

use std::ffi::OsString;

use clap::Args;
use proto_client::v1::{self, expectation::Kind, transact_item::Change};
use serde_json::json;

use super::{
    identity::IdentityFlags,
    open_run::{self, OpenRun},
    step::{self, Purpose, StepExit, VariableFlags},
};
use crate::{
    commands::{change::confirmed_put, count_secrets, resolve_in, secret::AllowEmpty},
    delivery::Selection,
    exit::{self, ErrorContext, Exit, Failure},
    input,
    masking::values_to_mask,
    process::Signals,
    resolver,
    risk::Consent,
    settings::Session,
    value::Plain,
};

const EXAMPLES: &str = "\
Examples:
  holdfast pipeline deploy app/api-key @key.txt --verify ./smoke.sh
  holdfast pipeline deploy --pipeline shop app/tls/cert @cert.pem app/tls/key @key.pem --verify 'curl --fail https://shop.example.org'

The verification gets the run's secrets as variables, with the new values. If it fails, the old values are written back, unless someone
else has changed one of the secrets meanwhile. The exit code is 1 after a rollback, and 6 if the new values had to stay for that reason.";

/// The arguments of `holdfast pipeline deploy`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Deploy {
    /// Pairs of a path and its new value, which is @FILE, or - for standard input.
    #[arg(value_name = "PATH VALUE", required = true)]
    pairs: Vec<String>,
    /// A shell command that exits with 0 if the deployment works.
    #[arg(long, value_name = "COMMAND", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    verify: String,
    /// The values are JSON objects: store their members as fields.
    #[arg(long)]
    json: bool,
    /// Replace whole values although that drops fields.
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    empty: AllowEmpty,
    /// The pipeline. If this job has not begun a run of it, one is opened for this command [default: that of `pipeline begin`].
    #[arg(long, value_name = "NAME")]
    pipeline: Option<String>,
    #[command(flatten)]
    identity: IdentityFlags,
    #[command(flatten)]
    variables: VariableFlags,
}

/// One secret of a deployment.
struct Item {
    path: String,
    new: Plain,
    /// The newest version before the deployment, with its value.
    old: Option<(u64, Plain)>,
}

impl Deploy {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let items = self.read_items(session)?;
        let selection = self.variables.selection(session)?;
        let mut signals = Signals::listen()?;
        let run = OpenRun::for_step(session, &self.pipeline_name()?, &self.identity).await?;
        let mut outcome = "failed";
        let result = self.deploy(&run, items, selection, &mut signals, &mut outcome).await;
        run.finish(outcome).await;
        result
    }

    async fn deploy(
        &self,
        run: &OpenRun,
        mut items: Vec<Item>,
        selection: Selection,
        signals: &mut Signals,
        outcome: &mut &'static str,
    ) -> Result<(), Failure> {
        for item in &mut items {
            item.path =
                resolve_in(&run.session, &run.client, &run.record.environment, &item.path, resolver::Purpose::Write).await?;
            if !run.record.read_folders.iter().any(|folder| item.path.starts_with(folder)) {
                run.session
                    .out
                    .note(&format!("{} is in no --prefix of the pipeline, so it is no variable of the verification", item.path));
            }
        }
        read_old_values(run, &mut items).await?;
        let changes = items.iter().map(|item| {
            transact_item(
                item,
                item.old.as_ref().map_or(Kind::Absent(true), |(version, _)| Kind::Version(*version)),
                Some(v1::TransactPut { keep_fields: !self.replace && !self.json, ..confirmed_put(&item.new, None) }),
            )
        });
        let written = transact(run, changes.collect()).await.context(|| format!("write {}", count_secrets(items.len())))?;
        written.warnings.iter().for_each(|warning| run.session.out.warn(warning));
        record_result(run, written.index, "verifying").await;
        let verified = self.verify(run, &items, selection, signals).await;
        *outcome = verified.as_ref().map_or("failed", StepExit::outcome);
        let why = match verified {
            Ok(finished) if finished.status.success() => {
                record_result(run, written.index, "verified").await;
                let paths =
                    items.iter().zip(&written.versions).map(|(item, version)| json!({ "path": item.path, "version": version }));
                let body = json!({ "run": run.record.id, "secrets": paths.collect::<Vec<_>>(), "index": written.index });
                return run.session.out.done(&body, &format!("deployed and verified {}", count_secrets(items.len())));
            }
            Ok(finished) => format!("the verification ended with {}", finished.status),
            Err(failure) => format!("{failure:#}"),
        };
        Err(roll_back(run, &items, &written, why).await)
    }

    async fn verify(
        &self,
        run: &OpenRun,
        items: &[Item],
        selection: Selection,
        signals: &mut Signals,
    ) -> Result<StepExit, Failure> {
        let mut secrets = self.variables.read(selection, run).await?;
        // The verification may print values that are not among its variables.
        for plain in items.iter().flat_map(|item| item.old.iter().map(|(_, old)| old).chain([&item.new])) {
            secrets.masked.extend(values_to_mask(plain, &[]));
        }
        let argv = ["sh", "-c", &self.verify].map(OsString::from);
        step::execute(run, &argv, Purpose::Verification, &secrets, signals).await
    }

    fn read_items(&self, session: &Session) -> Result<Vec<Item>, Failure> {
        let (pairs, rest) = self.pairs.as_chunks::<2>();
        let from_input = pairs.iter().filter(|[_, value]| ["-", "@-"].contains(&value.as_str()) || value.ends_with("=-")).count();
        if !rest.is_empty() || from_input > 1 {
            let why = if rest.is_empty() { "standard input holds only one value" } else { "each path needs a value after it" };
            return Err(Failure::usage("cannot use the arguments", why, "write PATH @FILE for each secret"));
        }
        let item = |[path, value]: &[String; 2]| {
            let new = input::read_value(&session.out, Consent::of(session), std::slice::from_ref(value), self.json)?;
            self.empty.confirm(session, new.emptied(path, None))?;
            Ok(Item { path: path.clone(), new, old: None })
        };
        pairs.iter().map(item).collect()
    }

    fn pipeline_name(&self) -> Result<String, Failure> {
        let why = match (&self.pipeline, open_run::open_records(None)?.as_slice()) {
            (Some(name), _) => return Ok(name.clone()),
            (None, [only]) => return Ok(only.pipeline.clone()),
            (None, []) => "this job has no open run",
            (None, _) => "this job has runs of several pipelines",
        };
        Err(Failure::usage("no pipeline is named", why, "give --pipeline NAME"))
    }
}

async fn read_old_values(run: &OpenRun, items: &mut [Item]) -> Result<(), Failure> {
    let requests: Vec<_> = items.iter().map(|item| v1::GetManyItem { path: item.path.clone(), version: 0 }).collect();
    let response = run
        .client
        .secrets()
        .read_all(&run.record.environment, &requests, |_| ())
        .await
        .context(|| "read the current values".to_owned())?;
    for (item, result) in items.iter_mut().zip(response.results) {
        match result {
            Ok(found) => item.old = Some((found.version.unwrap_or_default().version, found.value.into())),
            Err(refusal) => {
                let failure = exit::item_failure(&format!("deploy {}", item.path), &refusal);
                // These errors mean that the secret is missing or deleted. If it exists after all, the transaction's `Absent`
                // precondition prevents overwriting it.
                if ![Exit::NotFound, Exit::Conflict].contains(&failure.exit) {
                    return Err(failure);
                }
            }
        }
    }
    Ok(())
}

/// Restores the old values in one transaction, so that related secrets never come from different deployments. Returns the failure
/// to report.
async fn roll_back(run: &OpenRun, items: &[Item], written: &v1::TransactResponse, why: String) -> Failure {
    let versions = items.iter().zip(&written.versions);
    let changes = versions.map(|(item, version)| {
        transact_item(item, Kind::Version(*version), item.old.as_ref().map(|(_, old)| confirmed_put(old, None)))
    });
    let undone = transact(run, changes.collect()).await.context(|| "roll back".to_owned());
    record_result(run, written.index, if undone.is_ok() { "rolled-back" } else { "not-rolled-back" }).await;
    match undone {
        Ok(_) => Failure::new(Exit::Unexpected, "the deployment was rolled back", why)
            .hint("the old values are in use again; fix the cause"),
        Err(failure) => {
            Failure::new(failure.exit, "the deployment failed, and was not rolled back", format!("{why}; {failure:#}")).hint(
                format!(
                    "see what is stored with `holdfast pipeline history get {}` and `holdfast secret history PATH`",
                    run.record.id
                ),
            )
        }
    }
}

/// Builds a conditional write, or a conditional delete if `put` is `None`.
fn transact_item(item: &Item, expected: Kind, put: Option<v1::TransactPut>) -> v1::TransactItem {
    let expect = v1::Expectation { kind: Some(expected) };
    let change = put.map_or(Change::Delete(true), Change::Put);
    v1::TransactItem { path: item.path.clone(), expect: Some(expect), change: Some(change) }
}

async fn transact(run: &OpenRun, items: Vec<v1::TransactItem>) -> Result<v1::TransactResponse, proto_client::ClientError> {
    run.client.secrets().transact(v1::TransactRequest { environment: run.record.environment.clone(), items }).await
}

/// Records the deployment's status. A failure is only a warning, so that the verification or the rollback still runs.
async fn record_result(run: &OpenRun, record: u64, result: &str) {
    let request = v1::RecordPipelineDeploymentRequest { id: run.record.id, record, result: result.to_owned() };
    if let Err(failure) =
        run.client.pipelines().record_deployment(request).await.context(|| format!("record the deployment as {result}"))
    {
        run.session.out.warn(&format!("{failure:#}"));
    }
}

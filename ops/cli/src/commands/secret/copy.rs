//! `holdfast copy` and `holdfast secret move`. The server plans and checks both.

mod paths;

use std::sync::Arc;

use clap::Args;
use proto_client::{Client, EditObserver, ObjectKind, Reason, v1};
use serde_json::json;

use self::paths::Paths;
use super::report_write;
use crate::{
    commands::{
        change::{Proposal, item},
        count_secrets, expectation,
        location::Location,
        permissions::has_permission,
    },
    exit::{Cause, ErrorContext, Exit, Failure},
    numbers,
    output::{
        edits::{EditLog, Mode},
        table,
    },
    resolver::{Write, Writes},
    risk::Consent,
    settings::{LONG_TIMEOUT, PROJECT_FILE, Session},
};

/// Copies newest versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast copy db/password db/password-old
  holdfast copy api/ worker/
  holdfast copy staging:api/ --to production
  holdfast copy -r staging qa --skip-existing

A copy to another environment is a promotion. It requests any approvals and exits with 6:
repeat it once approved.")]
pub(crate) struct Copy {
    #[command(flatten)]
    transfer: Transfer,
    /// Overwrite one secret in the same environment if this is its newest version.
    #[arg(long, value_name = "VERSION", value_parser = numbers::parse_version)]
    #[arg(conflicts_with_all = ["recursive", "dry_run", "overwrite", "skip_existing"])]
    if_version: Option<u64>,
    /// Add a version where the target has a different value.
    #[arg(long, conflicts_with = "skip_existing")]
    overwrite: bool,
    /// Leave existing secrets unchanged.
    #[arg(long)]
    skip_existing: bool,
}

/// Moves secrets with all their versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret move db/password databases/main/password
  holdfast secret move api/ backend/")]
pub(crate) struct Move {
    #[command(flatten)]
    transfer: Transfer,
    /// Always refused, because a move never overwrites.
    #[arg(long, hide = true, value_name = "VERSION", value_parser = numbers::parse_version)]
    if_version: Option<u64>,
}

#[derive(Args)]
struct Transfer {
    #[command(flatten)]
    paths: Paths,
    /// Show what would be done, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    proposal: Proposal,
}

impl Copy {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Copy { transfer, if_version, overwrite, skip_existing } = self;
        transfer
            .run(session, v1::TransferRequest { overwrite, skip_existing, expect: expectation(if_version), ..Default::default() })
            .await
    }
}

impl Move {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.if_version.is_some() {
            return Err(Failure::usage("cannot use --if-version", "a move never overwrites", "omit it, or use `holdfast copy`"));
        }
        self.transfer.run(session, v1::TransferRequest { is_move: true, ..Default::default() }).await
    }
}

/// Copies the secrets that `to` lacks, and returns their number.
pub(crate) async fn copy_environment(session: &Session, client: &Client, from: &str, to: &str) -> Result<usize, Failure> {
    let environment = from.to_owned();
    let to_environment = to.to_owned();
    let request = v1::TransferRequest { environment, to_environment, skip_existing: true, ..Default::default() };
    let response = match send(session, client, &EditLog::new(Mode::RisksOnly, Consent::of(session)), request).await {
        Err(failure) if *failure.cause() == Cause::Missing(ObjectKind::Secret) => return Ok(0),
        response => response?,
    };
    check_approved(session, to, &response).map(|()| response.items.len())
}

impl Transfer {
    async fn run(&self, session: &Session, mut request: v1::TransferRequest) -> Result<(), Failure> {
        let client = session.client().await?;
        let (from, to) = self.paths.resolve(session, &client, request.is_move).await?;
        request.environment = from.environment.clone();
        request.from = from.path.clone();
        request.to_environment = to.environment.clone();
        request.to = to.path.clone();
        request.assume_approved = self.proposal.propose;
        check_usage(&request)?;
        self.paths.check_variables(session, &client, &from, &to, request.is_move).await?;
        let mode = if self.dry_run || self.proposal.propose { Mode::DryRun } else { Mode::Apply };
        let log = Arc::new(EditLog::new(mode, Consent::of(session)));
        let is_proposal = self.proposal.propose && !self.dry_run;
        let outcome = if is_proposal && request.is_direct() {
            // Proposing a copy can need fewer permissions than its dry run. For a move, the dry run only adds warnings.
            if request.is_move {
                send(session, &client, &log, request.clone()).await.ok();
            }
            let only = v1::TransferItem { from: from.path.clone(), to: to.path.clone(), to_version: 0 };
            Ok(v1::TransferResponse { items: vec![only], ..Default::default() })
        } else {
            send(session, &client, &log, request.clone()).await
        };
        let response = match outcome {
            Ok(response) => response,
            Err(failure) => return Err(with_hint(failure, &client, &request, &from).await),
        };
        if is_proposal && !response.items.is_empty() {
            let items = response.items.iter().map(|planned| proposed_item(&request, planned)).collect();
            return self.proposal.submit_items(session, &client, &from.environment, items).await;
        }
        let mut session = session.clone();
        session.out.edits = (!is_proposal).then_some(log);
        check_approved(&session, &to.environment, &response)?;
        if request.is_move && from.is_folder() {
            warn_stale_prefixes(&session, &from, &to);
        }
        if !self.dry_run && request.is_move {
            let sources = response.items.iter().map(|item| Write::at(&item.from));
            Writes::new(&from.environment, sources).report_deletion(&session, &client).await;
        }
        match &response.written {
            Some(written) => report_write(&session, &to.path, &to.environment, written),
            None => self.report(&session, if request.is_move { "moved" } else { "copied" }, &from, &to, &response),
        }
    }

    fn report(
        &self,
        session: &Session,
        verb: &str,
        from: &Location,
        to: &Location,
        response: &v1::TransferResponse,
    ) -> Result<(), Failure> {
        let v1::TransferResponse { items, unchanged, .. } = response;
        let document = json!({
            "from": from.to_string(),
            "to": to.to_string(),
            "dry_run": self.dry_run,
            "secrets": Vec::from_iter(items.iter().map(|item| json!({ "from": item.from, "to": item.to }))),
            "unchanged": unchanged,
        });
        let rest = if *unchanged > 0 { format!("; {unchanged} unchanged") } else { String::new() };
        let message = format!("{verb} {} from {from} to {to}{rest}", count_secrets(items.len()));
        if !self.dry_run {
            return session.out.done(&document, &message);
        }
        if response.needs_approval {
            session.out.note(&format!("this copy to {} needs approval", to.environment));
        }
        session.out.show(&document, |out| {
            table::rows(out, &["FROM", "TO"], items.iter().map(|item| [item.from.clone(), item.to.clone()]))?;
            writeln!(out, "would have {message}")
        })
    }
}

fn check_usage(request: &v1::TransferRequest) -> Result<(), Failure> {
    if request.is_promotion() && request.is_move {
        let why = format!("the source is in {}, and the target in {}", request.environment, request.to_environment);
        let next = "copy it with `holdfast copy` or `holdfast promote plan`, then delete the original";
        return Err(Failure::usage("a secret cannot be moved to another environment", why, next));
    }
    if request.is_promotion() && request.assume_approved {
        let why = "a copy to another environment is a promotion, which requests its approvals itself";
        return Err(Failure::usage("cannot use --propose", why, "omit it, or use `holdfast promote plan`"));
    }
    if request.expect.is_some() && !request.is_direct() {
        return Err(Failure::usage(
            "cannot use --if-version",
            "it applies to one secret within one environment",
            "use --overwrite",
        ));
    }
    Ok(())
}

/// Sends the transfer. As with other edits, its risks need confirmation.
async fn send(
    session: &Session,
    client: &Client,
    log: &EditLog,
    mut request: v1::TransferRequest,
) -> Result<v1::TransferResponse, Failure> {
    // `--timeout` is sized for a single secret. For a folder it limits only the search for a node, and the transfer itself gets a
    // longer timeout.
    let call_client = if request.is_of_folder() { client.with_attempt_timeout(LONG_TIMEOUT) } else { client.clone() };
    let mut options = log.options();
    let verb = if request.is_move { "move" } else { "copy" };
    loop {
        request.options = Some(options.clone());
        let mut response = match call_client.transfers().apply(request.clone()).await {
            Err(error) if matches!(error.reason(), Some(Reason::PartialTransfer { .. })) => {
                let mut failure = Failure::from_rpc(&format!("{verb} all secrets"), &error);
                failure.exit = Exit::Partial;
                return Err(failure);
            }
            result if request.is_promotion() => {
                result.context(|| format!("copy {}:{} to {}", request.environment, request.from, request.to_environment))?
            }
            result => result.context(|| format!("{verb} {} to {}", request.from, request.to))?,
        };
        let report = response.report.take().unwrap_or_default();
        let is_waiting = !response.awaiting_approval.is_empty();
        if report.applied || options.dry_run || is_waiting {
            if is_waiting {
                report.risks.iter().filter(|_| !options.require_confirmation).for_each(|risk| session.out.warn(risk));
            } else if !report.changes.is_empty() || !report.risks.is_empty() {
                log.report(&report);
            }
            return Ok(response);
        }
        log.ask(&report)?;
        options.confirmation = report.confirmation;
    }
}

fn check_approved(session: &Session, environment: &str, response: &v1::TransferResponse) -> Result<(), Failure> {
    let waiting = &response.awaiting_approval;
    if waiting.is_empty() {
        return Ok(());
    }
    session.out.show(&json!({ "awaiting_approval": waiting }), |_| Ok(()))?;
    let commands = Vec::from_iter(waiting.iter().map(|id| format!("`holdfast promote approve {id}`"))).join(", ");
    let why = format!("{environment} needs approval, which has been requested for {}", count_secrets(response.items.len()));
    let next = format!("ask an approver to run {commands}, then run this command again");
    Err(Failure::new(Exit::Conflict, "nothing was copied yet", why).hint(next))
}

async fn with_hint(failure: Failure, client: &Client, request: &v1::TransferRequest, from: &Location) -> Failure {
    if !request.is_direct() && *failure.cause() == Cause::Existing(ObjectKind::Secret) {
        return failure.hint(if request.is_move {
            "move what is there elsewhere first; `holdfast ls -r --deleted` also shows deleted secrets"
        } else {
            "its value differs, or you cannot read it: add --overwrite or --skip-existing"
        });
    }
    if from.is_folder() || !matches!(failure.exit, Exit::NotFound | Exit::Denied) {
        return failure;
    }
    if !request.is_move && matches!(Location::find_environment(client, &from.path).await, Ok(Some(_))) {
        return failure.hint(format!("{} is an environment: add -r", from.path));
    }
    let is_folder = has_permission(client, &from.environment, &from.join("/any"), "list").await.unwrap_or(false)
        && from.resolves_to_folder(client).await.unwrap_or(false);
    if is_folder { failure.hint(format!("{} is a folder: add -r", from.path)) } else { failure }
}

fn warn_stale_prefixes(session: &Session, from: &Location, to: &Location) {
    let Some(file) = session.project_root().map(|root| root.join(PROJECT_FILE)) else { return };
    let qualifier = format!("{}:", from.environment);
    for prefix in session.project_prefixes() {
        let folder = format!("{}/", prefix.strip_prefix(&qualifier).unwrap_or(&prefix).trim_matches('/'));
        if let Some(rest) = folder.strip_prefix(&from.path) {
            session.out.warn(&format!("{} still names {folder}: change it to {}", file.display(), to.join(rest)));
        }
    }
}

fn proposed_item(request: &v1::TransferRequest, planned: &v1::TransferItem) -> v1::ProposedItem {
    if request.is_move {
        return item(&planned.from, None, v1::proposed_item::Change::MoveTo(planned.to.clone()));
    }
    let expect = expectation((planned.to_version > 0).then_some(planned.to_version)).or(request.expect);
    item(&planned.to, expect, v1::proposed_item::Change::CopyFrom(planned.from.clone()))
}

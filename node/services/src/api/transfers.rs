//! The service that moves and copies secrets and folders. A transfer has four steps:
//!
//! 1. `plan` selects the secrets.
//! 2. `runner` simulates the commands on a copy of the state. A rejection here stops the transfer.
//! 3. `effects` compares the original and simulated states to build the report for the caller.
//! 4. `runner` submits the same commands to the leader, unless the request is a dry run or still needs confirmation.

mod effects;
mod plan;
mod runner;

use super::rotation::warnings;
use super::secrets::{put_response, versions};
use crate::request::{Call, Caller, Committed, Hold, Reply, RequestScope, ServiceContext, served};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::operation::Operation;
use node_domain::{Rejection, limits};
use plan::Plan;
use proto::v1;
use runner::Runner;
use std::sync::Arc;

pub(crate) struct TransfersService(pub(crate) Arc<ServiceContext>);

served! { transfers_server::Transfers for TransfersService }

impl TransfersService {
    async fn apply(&self, call: Call<v1::TransferRequest>) -> Reply<v1::TransferResponse> {
        let operation = match &call.message {
            message if message.is_move => Operation::SecretMove,
            message if message.is_promotion() => Operation::PromotionPlan,
            _ => Operation::SecretCopy,
        };
        let (caller, message) = self.0.receive_change(call, operation);
        let transfer = Transfer { services: &self.0, caller: &caller, message: &message };
        let rejection = match transfer.run().await {
            Ok(response) => return Ok(response),
            Err(TransferError::Recorded(refused)) => return Err(refused),
            Err(TransferError::Unrecorded(rejection)) => *rejection,
        };
        // Send the rejection to the leader to be journaled, which normally returns it as an error. If an earlier attempt of
        // this request has already completed, the leader returns that attempt's result instead.
        let done = self.0.submit(&transfer.with_new_deadline(), &message, Err(rejection)).await?;
        if !message.is_direct() {
            caller.warn("an earlier attempt has already done this, so the secrets are not listed");
        }
        let report = Some(v1::EditReport { applied: true, ..Default::default() });
        Ok(v1::TransferResponse { report, written: transfer.direct_response(Some(&done))?, ..Default::default() })
    }
}

/// Refuses a call of `Secrets.Copy` or `Secrets.Move` whose risks are not accepted. Any other fault is left to that method.
pub(super) async fn check_risks(services: &ServiceContext, caller: &Caller, request: &v1::CopyRequest) -> Result<(), Refused> {
    let v1::CopyRequest { environment, from, to, expect } = request.clone();
    let is_move = caller.operation == Operation::SecretMove;
    let message = v1::TransferRequest { environment, from, to, expect, is_move, ..Default::default() };
    if !message.is_direct() || caller.accepts_all_risks() {
        return Ok(());
    }
    let transfer = Transfer { services, caller, message: &message };
    let Ok(plan) = transfer.plan().await.map(Arc::new) else { return Ok(()) };
    let mut runner = Runner::simulated(transfer, &plan);
    if runner.run().await.is_err() {
        return Ok(());
    }
    let checked = match transfer.report(&plan, runner.view).await {
        Ok(report) => transfer.hold(&plan, &report).await,
        Err(failure) => Err(failure),
    };
    match checked {
        Ok(_) => Ok(()),
        Err(TransferError::Recorded(refused)) => Err(refused),
        Err(TransferError::Unrecorded(rejection)) => services.submit(caller, request, Err(*rejection)).await.map(drop),
    }
}

/// The reason why a transfer failed. An `Unrecorded` rejection must still be sent to the leader to be journaled; a `Recorded`
/// one can be returned to the caller directly.
enum TransferError {
    Recorded(Refused),
    Unrecorded(Box<Rejection>),
}

impl From<Refused> for TransferError {
    fn from(refused: Refused) -> TransferError {
        TransferError::Recorded(refused)
    }
}

impl From<Rejection> for TransferError {
    fn from(rejection: Rejection) -> TransferError {
        TransferError::Unrecorded(Box::new(rejection))
    }
}

/// The context of one transfer request.
#[derive(Clone, Copy)]
struct Transfer<'a> {
    services: &'a ServiceContext,
    caller: &'a Caller,
    message: &'a v1::TransferRequest,
}

impl Transfer<'_> {
    async fn run(&self) -> Result<v1::TransferResponse, TransferError> {
        let plan = Arc::new(self.plan().await?);
        let mut report = self.preview(&plan).await?;
        let mut response = plan.response();
        if self.hold(&plan, &report).await? {
            return Ok(v1::TransferResponse { report: Some(report), ..response });
        }
        let mut runner = Runner::real(*self, &plan);
        response.awaiting_approval = runner.run().await?;
        report.applied = response.awaiting_approval.is_empty();
        for item in plan.items.iter().filter(|item| report.applied && item.to_version > 0) {
            if let Some(warning) = warnings::for_write(&runner.view.state, &plan.to, item.to.as_str()) {
                self.caller.warn(warning);
            }
        }
        Ok(v1::TransferResponse { report: Some(report), written: self.direct_response(runner.last.as_ref())?, ..response })
    }

    /// Whether the transfer is held back, and the caller is to get its report. Fails if it is refused for its risks.
    async fn hold(&self, plan: &Plan, report: &v1::EditReport) -> Result<bool, TransferError> {
        let Transfer { services, caller, message } = *self;
        let Some(hold) = Hold::of(caller, &message.options.clone().unwrap_or_default(), report) else { return Ok(false) };
        self.record_inspections(plan).await?;
        match hold.record(services, &self.with_new_deadline(), message).await? {
            Some(Err(rejection)) => Err(services.refusal(caller, rejection).into()),
            Some(Ok(_)) | None => Ok(true),
        }
    }

    async fn preview(&self, plan: &Arc<Plan>) -> Result<v1::EditReport, TransferError> {
        let mut runner = Runner::simulated(*self, plan);
        if let Err(failure) = runner.run().await {
            if matches!(&failure, TransferError::Unrecorded(rejection) if matches!(**rejection, Rejection::AgainstRule { .. })) {
                self.record_inspections(plan).await?;
            }
            return Err(failure);
        }
        self.report(plan, runner.view).await
    }

    async fn report(&self, plan: &Arc<Plan>, after: Arc<View>) -> Result<v1::EditReport, TransferError> {
        let caller = self.caller.clone();
        let message = self.message.clone();
        let plan = plan.clone();
        let report = tokio::task::spawn_blocking(move || effects::report(&caller, &message, &plan, &after.state)).await;
        let report = report.map_err(|error| Refused::fault("describing a transfer", &error))?;
        report.map_err(TransferError::from)
    }

    /// Returns the caller with the original request id and an extended deadline, because the work so far may have used up the
    /// first one.
    fn with_new_deadline(&self) -> Caller {
        Caller { deadline: self.caller.deadline.max(self.caller.follow_up().deadline), ..self.caller.clone() }
    }

    fn direct_response(&self, done: Option<&Committed>) -> Reply<Option<v1::PutResponse>> {
        let Some(done) = done.filter(|_| self.message.is_direct()) else { return Ok(None) };
        if !self.message.is_move {
            return put_response(self.caller, done, &self.message.environment, &self.message.to).map(Some);
        }
        let version = versions(done).first().copied().unwrap_or(0);
        Ok(Some(v1::PutResponse { version, index: done.index, ..Default::default() }))
    }
}

impl RequestScope for v1::TransferRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.from
    }

    /// A folder is weighted like the largest allowed transaction, because its secrets are not counted until it is planned.
    fn weight(&self) -> usize {
        if self.is_of_folder() { limits::TRANSACTION_ITEMS_MAX } else { 1 }
    }
}

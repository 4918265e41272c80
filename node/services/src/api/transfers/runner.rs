//! Issues the commands of a plan. The simulation and the real run share this code, so that they cannot disagree.

use super::plan::{Item, Plan};
use super::{Transfer, TransferError};
use crate::api::promotions::authorize_promotion;
use crate::request::Committed;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::guard::{GuardCommand, Promotion, PromotionItem};
use node_domain::operation::Operation;
use node_domain::{Command, Context, Reason, Rejection, limits};
use proto::v1;
use std::sync::Arc;

pub(super) struct Runner<'a> {
    transfer: Transfer<'a>,
    plan: &'a Plan,
    is_simulated: bool,
    /// The state after the commands so far.
    pub(super) view: Arc<View>,
    /// The outcome of the last committed move or copy.
    pub(super) last: Option<Committed>,
    finished_items: usize,
}

impl<'a> Runner<'a> {
    pub(super) fn real(transfer: Transfer<'a>, plan: &'a Plan) -> Runner<'a> {
        Runner { transfer, plan, is_simulated: false, view: plan.view.clone(), last: None, finished_items: 0 }
    }

    pub(super) fn simulated(transfer: Transfer<'a>, plan: &'a Plan) -> Runner<'a> {
        Runner { is_simulated: true, ..Runner::real(transfer, plan) }
    }

    /// Returns the promotions that still need approval. If there are any, nothing was copied.
    pub(super) async fn run(&mut self) -> Result<Vec<u64>, TransferError> {
        let is_promotion = self.transfer.message.is_promotion();
        let outcome = if is_promotion { self.promote().await } else { self.copy_or_move().await.map(|()| Vec::new()) };
        let transfer = self.transfer;
        let is_partial = !self.is_simulated && self.finished_items > 0;
        let refused = match outcome {
            Err(TransferError::Recorded(refused @ (Refused::Rejected(_) | Refused::Final { .. }))) if is_partial => refused,
            Err(TransferError::Unrecorded(rejection)) if is_partial => {
                let caller = transfer.with_new_deadline();
                let rejection = *rejection;
                let recorded = transfer.services.try_submit(&caller, transfer.message, Err(rejection.clone())).await?;
                Refused::from(recorded.err().unwrap_or(rejection))
            }
            outcome => return outcome,
        };
        let partial = Reason::PartialTransfer {
            detail: refused.to_string(),
            done: self.finished_items as u64,
            total: self.plan.items.len() as u64,
        };
        Err(Refused::with_reason(refused.code(), partial).into())
    }

    async fn copy_or_move(&mut self) -> Result<(), TransferError> {
        let transfer = self.transfer;
        let plan = self.plan;
        for batch in batches(&plan.items, limits::TRANSFER_BATCH_MAX) {
            if self.is_simulated {
                let command = transfer.command(batch).await?;
                self.simulate(command).await?;
                continue;
            }
            // Only the last batch uses the original request id, so a retry after a partial failure is not deduplicated, and
            // transfers the rest.
            let is_last = self.finished_items + batch.len() == plan.items.len();
            let caller = if is_last { transfer.with_new_deadline() } else { transfer.caller.follow_up() };
            let done = transfer.services.submit_checked(&caller, transfer.message, || transfer.command(batch)).await?;
            self.view = done.view.clone();
            self.last = Some(done);
            self.finished_items += batch.len();
        }
        Ok(())
    }

    async fn promote(&mut self) -> Result<Vec<u64>, TransferError> {
        let plan = self.plan;
        // A large copy leaves half of the caller's quota of open promotions for other work.
        let size = plan
            .items
            .len()
            .div_ceil(limits::OWN_PROMOTIONS_MAX / 2)
            .clamp(limits::PROMOTION_ITEMS_MAX, limits::LARGE_PROMOTION_ITEMS_MAX);
        let mut waiting = Vec::new();
        if plan.needs_approval() {
            for batch in batches(&plan.items, size) {
                let promotion = self.request_promotion(batch).await?;
                let state = &self.view.state;
                if state.approvals(&promotion, state.stamp()).valid.len() < state.approvals_needed(&promotion) as usize {
                    waiting.push(promotion.id);
                }
            }
        }
        if self.is_simulated || waiting.is_empty() {
            for batch in batches(&plan.items, size) {
                let promotion = self.request_promotion(batch).await?;
                let sealed = self.transfer.services.reseal(&self.view, &promotion).await?;
                self.issue(Operation::PromotionApply, GuardCommand::ApplyPromotion { id: promotion.id, sealed }).await?;
                self.finished_items += batch.len();
            }
        }
        Ok(waiting)
    }

    /// Finds the promotion that an earlier call has left open, or creates it.
    async fn request_promotion(&mut self, batch: &[Item]) -> Result<Arc<Promotion>, TransferError> {
        let Transfer { services, caller, .. } = self.transfer;
        let plan = self.plan;
        for item in batch {
            authorize_promotion(&plan.view, caller, &plan.from, &item.from, &plan.to, &item.to)?;
        }
        if let Some(open) = self.find_open_promotion(batch) {
            return Ok(open);
        }
        let mut items = Vec::with_capacity(batch.len());
        for item in batch {
            let compared = services.compare(&plan.view, &plan.from, item.from.clone(), &plan.to, item.to.clone()).await?;
            // Keep the planned version. It is 0 for a target that the caller may not list, so such a target causes a conflict.
            items.push(PromotionItem { to_version: item.to_version, ..compared });
        }
        let command = GuardCommand::PlanPromotion { from: plan.from.clone(), to: plan.to.clone(), items };
        self.issue(Operation::PromotionPlan, command).await?;
        self.find_open_promotion(batch)
            .ok_or_else(|| Refused::failed_precondition("another request has closed the promotion").into())
    }

    fn find_open_promotion(&self, batch: &[Item]) -> Option<Arc<Promotion>> {
        let state = &self.view.state;
        let plan = self.plan;
        let is_same = |(planned, item): (&PromotionItem, &Item)| {
            (&planned.from, &planned.to, planned.to_version) == (&item.from, &item.to, item.to_version)
                && plan.source(item).is_some_and(|source| source.newest == planned.from_version)
        };
        let found = state.guard().promotions.plans().find(|open| {
            open.is_open(state.stamp())
                && (&open.from, &open.to, open.items.len()) == (&plan.from, &plan.to, batch.len())
                && open.items.iter().zip(batch).all(is_same)
                && state.check_unchanged_since_plan(open).is_ok()
        });
        found.cloned()
    }

    async fn issue(&mut self, operation: Operation, command: GuardCommand) -> Result<(), TransferError> {
        let Transfer { services, caller, message } = self.transfer;
        let command = Command::Guard(Box::new(command));
        if self.is_simulated {
            return self.simulate(command).await;
        }
        self.view = services.submit(&caller.follow_up().with_operation(operation), message, Ok(command)).await?.view;
        Ok(())
    }

    async fn simulate(&mut self, command: Command) -> Result<(), TransferError> {
        let Transfer { services, caller, message } = self.transfer;
        let view = self.view.clone();
        let assumes_approval = message.assume_approved || message.is_promotion();
        let context = Context { assumes_approval, ..caller.follow_up().meta.context_at(services.authn.clock.times(&view.state)) };
        let simulate = move || view.state.simulate(&context, command).map(|state| Arc::new(View { state, chain: view.chain }));
        let after = tokio::task::spawn_blocking(simulate).await;
        self.view = after.map_err(|error| Refused::fault("simulating a transfer", &error))??;
        Ok(())
    }
}

impl Transfer<'_> {
    /// Builds the command for one batch. It is built again after the simulation, so that only one batch of values is in memory at
    /// a time.
    async fn command(&self, batch: &[Item]) -> Result<Command, Rejection> {
        let Transfer { services, caller, message } = *self;
        let mut commands = Vec::with_capacity(batch.len());
        for item in batch {
            let planned = v1::Expectation { kind: Some(v1::expectation::Kind::Version(item.to_version)) };
            let request = v1::CopyRequest {
                environment: message.environment.clone(),
                from: item.from.to_string(),
                to: item.to.to_string(),
                expect: if item.to_version > 0 { Some(planned) } else { message.expect },
            };
            let command = if message.is_move {
                services.parse_move(caller, &request).await
            } else {
                services.parse_copy(caller, &request).await
            };
            commands.push(command?);
        }
        Ok(if commands.len() == 1 { commands.remove(0) } else { Command::Transfer { commands } })
    }
}

/// Splits the items into batches within the limits of one command.
fn batches(items: &[Item], items_max: usize) -> Vec<&[Item]> {
    let mut batches = Vec::new();
    let mut start = 0;
    let mut bytes = 0;
    for (at, item) in items.iter().enumerate() {
        if at - start == items_max || bytes + item.bytes > limits::TRANSACTION_BYTES_MAX {
            batches.push(&items[start..at]);
            start = at;
            bytes = 0;
        }
        bytes += item.bytes;
    }
    batches.extend(items.get(start..).filter(|rest| !rest.is_empty()));
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_limited_by_count_and_by_size() {
        let path = node_domain::ids::SecretPath::parse("a").unwrap();
        let items = [1, 1, 1, 3 << 20, 3 << 20].map(|bytes| Item { from: path.clone(), to: path.clone(), to_version: 0, bytes });
        assert_eq!(Vec::from_iter(batches(&items, 3).iter().map(|batch| batch.len())), [3, 1, 1]);
        assert!(batches(&[], 3).is_empty());
    }
}

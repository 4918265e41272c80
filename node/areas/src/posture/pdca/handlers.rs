//! The handlers of the service `Pdca`.

use super::{steps, views};
use crate::posture::service::{PdcaService, new_id, posture};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::posture::{Action, CYCLES_FOLDER, CycleStep, PdcaChange, Phase, PostureCommand, cycle_path};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Command, Rejection};
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long the check phase waits for pending tasks. This wait plus the posture scan must stay within a call's default deadline.
const CHECK_WAIT: Duration = Duration::from_secs(3);
const CHECK_POLL: Duration = Duration::from_millis(100);

impl PdcaService {
    pub(in crate::posture) async fn plan_phase(&self, call: Call<v1::PlanPdcaRequest>) -> Reply<v1::PdcaCycle> {
        let services = self.0.services();
        let (caller, message) = services.receive_change(call, Operation::PdcaPlan);
        let permitted = services.authorize(&caller, Capability::Governance, None, CYCLES_FOLDER).await;
        let command = match permitted.and_then(|()| parse_actions(&message.allow)) {
            Ok(allow) => Ok(phase(steps::plan(&self.0, services.catch_up(&caller).await, message.apply, allow).await?)),
            Err(rejection) => Err(rejection),
        };
        let committed = services.submit(&caller, &message, command).await?;
        views::response(&self.0, &caller, &committed, new_id(&committed)?)
    }

    pub(in crate::posture) async fn do_phase(&self, call: Call<v1::PdcaCycleRequest>) -> Reply<v1::PdcaCycle> {
        let (caller, message) = self.0.services().receive_change(call, Operation::PdcaDo);
        let command = match self.current_view(&caller, message.id).await {
            Ok(view) => Ok(phase(steps::execute(&self.0, view, message.id).await?)),
            Err(rejection) => Err(rejection),
        };
        let committed = self.0.services().submit(&caller, &message, command).await?;
        steps::after_do(&self.0, &committed.view.state, message.id);
        views::response(&self.0, &caller, &committed, message.id)
    }

    pub(in crate::posture) async fn check_phase(&self, call: Call<v1::PdcaCycleRequest>) -> Reply<v1::PdcaCycle> {
        let (caller, message) = self.0.services().receive_change(call, Operation::PdcaCheck);
        let command = match self.current_view(&caller, message.id).await {
            Ok(_) => Ok(phase(steps::check(&self.0, self.settled_view(message.id).await, message.id).await?)),
            Err(rejection) => Err(rejection),
        };
        views::response(&self.0, &caller, &self.0.services().submit(&caller, &message, command).await?, message.id)
    }

    pub(in crate::posture) async fn act_phase(&self, call: Call<v1::PdcaCycleRequest>) -> Reply<v1::PdcaCycle> {
        let (caller, message) = self.0.services().receive_change(call, Operation::PdcaAct);
        let command = phase(CycleStep::Act { id: message.id });
        views::response(&self.0, &caller, &self.0.services().submit(&caller, &message, Ok(command)).await?, message.id)
    }

    pub(in crate::posture) async fn get(&self, call: Call<v1::PdcaCycleRequest>) -> Reply<v1::PdcaCycle> {
        let (caller, message) = self.0.services().receive(call, Operation::PdcaRead);
        let committed =
            self.0.services().submit(&caller, &message, Ok(posture(PostureCommand::ReadCycle { id: message.id }))).await?;
        let newest = || committed.view.state.areas().posture.cycles().next_back().map(|cycle| cycle.id);
        let id = Some(message.id).filter(|id| *id != 0).or_else(newest);
        views::response(&self.0, &caller, &committed, id.ok_or_else(|| Refused::not_found("no PDCA cycle has run yet"))?)
    }

    pub(in crate::posture) async fn list(&self, call: Call<v1::ListPdcaCyclesRequest>) -> Reply<v1::ListPdcaCyclesResponse> {
        let (caller, message) = self.0.services().receive(call, Operation::PdcaList);
        let committed = self.0.services().submit(&caller, &message, Ok(posture(PostureCommand::ListCycles))).await?;
        let cycles = committed.view.state.areas().posture.cycles().rev().map(|cycle| views::summary(cycle)).collect();
        Ok(v1::ListPdcaCyclesResponse { cycles, index: committed.index })
    }

    pub(in crate::posture) async fn get_settings(&self, call: Call<v1::GetPdcaSettingsRequest>) -> Reply<v1::PdcaSettings> {
        let (caller, message) = self.0.services().receive(call, Operation::PdcaSettings);
        let committed = self.0.services().submit(&caller, &message, Ok(posture(PostureCommand::ReadPdcaSettings))).await?;
        Ok(views::settings(&committed.view.state))
    }

    pub(in crate::posture) async fn set_settings(&self, call: Call<v1::SetPdcaSettingsRequest>) -> Reply<v1::PdcaSettings> {
        let (caller, message) = self.0.services().receive_change(call, Operation::PdcaSet);
        let command = parse_actions(&message.allow).and_then(|allow| {
            let every_ms = message.every_ms;
            let apply = message.apply;
            let unused_after_ms = message.unused_after_ms;
            let change = PdcaChange { every_ms, apply, allow, disallow: parse_actions(&message.disallow)?, unused_after_ms };
            Ok(posture(PostureCommand::SetPdca(change)))
        });
        if let Some(idle) = message.unused_after_ms.filter(|ms| *ms < 24 * 60 * 60 * 1000).map(proto_time::duration::exact) {
            caller.warn(format!("revoke-unused-token now applies to tokens that were idle for only {idle}"));
        }
        Ok(views::settings(&self.0.services().submit(&caller, &message, command).await?.view.state))
    }

    /// Authorizes the caller before any expensive scan, and returns a view that has the cycle's earlier phases, which another
    /// node may have recorded.
    async fn current_view(&self, caller: &Caller, id: u64) -> Result<Arc<View>, Rejection> {
        let services = self.0.services();
        services.authorize(caller, Capability::Governance, None, &cycle_path(id)).await?;
        let view = services.view();
        let is_started = view.state.areas().posture.cycle(id).is_some_and(|cycle| cycle.phase() > Phase::Plan);
        Ok(if is_started { view } else { services.catch_up(caller).await })
    }

    /// The view once all tasks have a result, or after `CHECK_WAIT`.
    async fn settled_view(&self, id: u64) -> Arc<View> {
        let deadline = Instant::now() + CHECK_WAIT;
        loop {
            let view = self.0.services().view();
            let is_waiting = view.state.areas().posture.cycle(id).is_some_and(|cycle| steps::is_waiting(&view.state, cycle));
            if !is_waiting || Instant::now() >= deadline {
                return view;
            }
            tokio::time::sleep(CHECK_POLL).await;
        }
    }
}

fn phase(step: CycleStep) -> Command {
    posture(PostureCommand::Cycle(step))
}

fn parse_actions(words: &[String]) -> Result<BTreeSet<Action>, Rejection> {
    words.iter().map(|word| Action::parse(word)).collect()
}

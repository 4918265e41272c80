//! Ending runs, recording their deployments, and showing them.

use super::service::{PipelinesService, pipelines};
use node_domain::areas::pipelines::{Deployment, DeploymentResult, Outcome, PipelinesCommand, Run};
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::convert;
use node_services::request::{Call, Reply};
use proto::v1;

const LISTED_DEFAULT: usize = 100;
const LISTED_MAX: usize = 1_000;

impl PipelinesService {
    pub(super) async fn end(&self, call: Call<v1::EndPipelineRunRequest>) -> Reply<v1::PipelineRun> {
        let (caller, message) = self.0.receive_change(call, Operation::PipelineEnd);
        let id = message.id;
        let may_hold = !message.no_hold;
        let command = Outcome::parse(&message.outcome).map(|outcome| pipelines(PipelinesCommand::End { id, outcome, may_hold }));
        find(&self.0.submit(&caller, &message, command).await?.view.state, id)
    }

    pub(super) async fn release(&self, call: Call<v1::PipelineRunRequest>) -> Reply<v1::PipelineRun> {
        let (caller, message) = self.0.receive_change(call, Operation::PipelineRelease);
        let command = pipelines(PipelinesCommand::Release { id: message.id });
        find(&self.0.submit(&caller, &message, Ok(command)).await?.view.state, message.id)
    }

    pub(super) async fn record_deployment(&self, call: Call<v1::RecordPipelineDeploymentRequest>) -> Reply<v1::PipelineRun> {
        let (caller, message) = self.0.receive_change(call, Operation::PipelineDeploy);
        let id = message.id;
        let record = message.record;
        let command = DeploymentResult::parse(&message.result)
            .map(|result| pipelines(PipelinesCommand::RecordDeployment { id, deployment: Deployment { record, result } }));
        find(&self.0.submit(&caller, &message, command).await?.view.state, id)
    }

    pub(super) async fn get_run(&self, call: Call<v1::PipelineRunRequest>) -> Reply<v1::PipelineRun> {
        let (caller, message) = self.0.receive(call, Operation::PipelineRunRead);
        let command = pipelines(PipelinesCommand::ReadRun { id: message.id });
        find(&self.0.submit(&caller, &message, Ok(command)).await?.view.state, message.id)
    }

    pub(super) async fn list_runs(&self, call: Call<v1::ListPipelineRunsRequest>) -> Reply<v1::ListPipelineRunsResponse> {
        let (caller, message) = self.0.receive(call, Operation::PipelineRunList);
        let limit = if message.limit == 0 { LISTED_DEFAULT } else { message.limit as usize };
        let command = convert::check_count("runs", limit, LISTED_MAX).map(|()| pipelines(PipelinesCommand::ListRuns));
        let committed = self.0.submit(&caller, &message, command).await?;
        let stored = &committed.view.state.areas().pipelines;
        let name = message.pipeline.as_str();
        let mut names = stored.all().map(|pipeline| &pipeline.name).chain(stored.runs().map(|run| &run.pipeline));
        if !name.is_empty() && !names.any(|stored| stored.as_str() == name) {
            return Err(Rejection::missing(ObjectKind::Pipeline, name).into());
        }
        let mut wanted = stored.runs().rev().filter(|run| {
            (name.is_empty() || run.pipeline.as_str() == name)
                && (!message.open_only || run.revoked.is_none())
                && (message.before == 0 || run.id < message.before)
        });
        let runs = wanted.by_ref().take(limit).map(|run| to_proto(run)).collect();
        Ok(v1::ListPipelineRunsResponse { runs, more: wanted.next().is_some(), index: committed.index })
    }
}

fn find(state: &State, id: u64) -> Reply<v1::PipelineRun> {
    Ok(to_proto(state.areas().pipelines.run(id).ok_or_else(|| Rejection::missing(ObjectKind::PipelineRun, id))?))
}

pub(super) fn to_proto(run: &Run) -> v1::PipelineRun {
    let job = run.job.clone();
    let ms = |stamp: Option<Stamp>| stamp.map_or(0, Stamp::as_ms);
    let deployment = |entry: &Deployment| v1::PipelineDeployment { record: entry.record, result: entry.result.word().to_owned() };
    v1::PipelineRun {
        id: run.id,
        pipeline: run.pipeline.to_string(),
        environment: run.environment.to_string(),
        state: run.state().word().to_owned(),
        outcome: run.end.map_or("", |end| end.outcome.word()).to_owned(),
        accessor: run.token.to_string(),
        repository: job.repository,
        git_ref: job.git_ref,
        commit: job.commit,
        actor: job.actor,
        ci_run: job.ci_run,
        attempt: job.attempt,
        ci_job: job.ci_job,
        started_at_ms: run.begins.as_ms(),
        expires_at_ms: run.expires_latest.as_ms(),
        ended_at_ms: ms(run.end.map(|end| end.at)),
        hold_ends_at_ms: ms(run.end.and_then(|end| end.held_until)),
        revoked_at_ms: ms(run.revoked),
        deployments: run.deployments.iter().map(deployment).collect(),
    }
}

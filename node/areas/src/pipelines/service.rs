//! The gRPC service `Pipelines`. Its handlers are in `definitions`, `begin` and `runs`.

use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::pipelines::PipelinesCommand;
use node_services::request::{ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct PipelinesService(pub(super) Arc<ServiceContext>);

pub(super) fn pipelines(command: PipelinesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Pipelines(command)))
}

served! {
    pipelines_server::Pipelines for PipelinesService {
        put(v1::PutPipelineRequest) -> v1::Pipeline;
        list(v1::ListPipelinesRequest) -> v1::ListPipelinesResponse;
        delete(v1::DeletePipelineRequest) -> v1::DeletePipelineResponse;
        begin(v1::BeginPipelineRunRequest) -> v1::BeginPipelineRunResponse;
        end(v1::EndPipelineRunRequest) -> v1::PipelineRun;
        release(v1::PipelineRunRequest) -> v1::PipelineRun;
        record_deployment(v1::RecordPipelineDeploymentRequest) -> v1::PipelineRun;
        list_runs(v1::ListPipelineRunsRequest) -> v1::ListPipelineRunsResponse;
        get_run(v1::PipelineRunRequest) -> v1::PipelineRun;
    }
}

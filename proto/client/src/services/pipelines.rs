//! CI pipelines and their runs.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, pipelines_client::PipelinesClient};

service! {
    /// Secrets for one run of a CI job.
    Pipelines as PipelinesClient, raw pipelines;
    calls {
        /// Creates or replaces a pipeline.
        put(PutPipelineRequest) -> Pipeline;
        /// Lists all pipelines.
        list(ListPipelinesRequest) -> ListPipelinesResponse;
        /// Deletes a pipeline, and ends its runs.
        delete(DeletePipelineRequest) -> DeletePipelineResponse;
        /// Exchanges a job's identity token for a run. Set `retry_key`, or a retry is refused as a second use of that token.
        begin(BeginPipelineRunRequest) -> BeginPipelineRunResponse;
        /// Ends a run.
        end(EndPipelineRunRequest) -> PipelineRun;
        /// Ends the hold of a failed run.
        release(PipelineRunRequest) -> PipelineRun;
        /// Records the outcome of one of the run's transactions.
        record_deployment(RecordPipelineDeploymentRequest) -> PipelineRun;
        /// Lists recent runs, the newest first.
        list_runs(ListPipelineRunsRequest) -> ListPipelineRunsResponse;
        /// Shows a run.
        get_run(PipelineRunRequest) -> PipelineRun;
    }
    streams {}
}

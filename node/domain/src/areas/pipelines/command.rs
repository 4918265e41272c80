//! Client and system commands for pipelines.

use super::{Deployment, Outcome, PIPELINES_FOLDER, Pipeline, RUNS_FOLDER, pipeline_path, run_path};
use crate::areas::Described;
use crate::ids::IdentityName;
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PipelinesCommand {
    Put {
        pipeline: Box<Pipeline>,
    },
    List,
    Delete {
        name: IdentityName,
    },
    /// Finishes a run. If `may_hold` is false, a failed run loses its access at once instead of keeping read access for a while.
    End {
        id: u64,
        outcome: Outcome,
        may_hold: bool,
    },
    Release {
        id: u64,
    },
    RecordDeployment {
        id: u64,
        deployment: Deployment,
    },
    ListRuns,
    ReadRun {
        id: u64,
    },
    /// Like `Put`, for a pipeline whose runs may use these proxies.
    PutWithProxies {
        pipeline: Box<Pipeline>,
        proxies: Vec<IdentityName>,
    },
}

/// Commands that the leader issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PipelinesSystemCommand {
    Expire { id: u64 },
}

impl Described for PipelinesCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            PipelinesCommand::Put { pipeline } | PipelinesCommand::PutWithProxies { pipeline, .. } => {
                (Operation::PipelinePut, pipeline_path(pipeline.name.as_str()))
            }
            PipelinesCommand::List => (Operation::PipelineList, PIPELINES_FOLDER.to_owned()),
            PipelinesCommand::Delete { name } => (Operation::PipelineDelete, pipeline_path(name.as_str())),
            PipelinesCommand::End { id, .. } => (Operation::PipelineEnd, run_path(*id)),
            PipelinesCommand::Release { id } => (Operation::PipelineRelease, run_path(*id)),
            PipelinesCommand::RecordDeployment { id, .. } => (Operation::PipelineDeploy, run_path(*id)),
            PipelinesCommand::ListRuns => (Operation::PipelineRunList, RUNS_FOLDER.to_owned()),
            PipelinesCommand::ReadRun { id } => (Operation::PipelineRunRead, run_path(*id)),
        };
        (operation, String::new(), subject)
    }
}

impl Described for PipelinesSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let PipelinesSystemCommand::Expire { id } = self;
        (Operation::PipelineExpire, String::new(), run_path(*id))
    }
}

//! CI pipelines: a job exchanges its identity token for one run, whose access ends with the job.

mod command;
mod event;
mod pipeline;
mod provider;
mod run;
mod state;

pub use crate::identity::{BeginRun, IdentityToken, Job, PIPELINES_FOLDER, pipeline_path};
pub use command::{PipelinesCommand, PipelinesSystemCommand};
pub use event::{PipelinesEvent, RunStep};
pub use pipeline::{PRINCIPAL_PREFIX, Pipeline};
pub use provider::{Claims, Provider};
pub use run::{Deployment, DeploymentResult, Outcome, RUNS_FOLDER, Run, RunEnd, run_path};
pub use state::{Pipelines, PipelinesRow};

//! CI pipelines: a job exchanges its identity token for one *run*, whose access is revoked when the job finishes. A failed run
//! can be *held*: it keeps read access for a limited time.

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
pub use run::{Deployment, DeploymentResult, Outcome, RUNS_FOLDER, Run, RunEnd, RunState, run_path};
pub use state::{Pipelines, PipelinesRow};

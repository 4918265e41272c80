//! What happens to pipelines and runs.

use super::{Deployment, Outcome, Pipeline, Run};
use crate::areas::Recorded;
use crate::ids::{IdentityName, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One thing that happened. `subject` is that of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PipelinesEvent {
    Put {
        subject: String,
        pipeline: Arc<Pipeline>,
    },
    Deleted {
        subject: String,
        name: IdentityName,
    },
    /// `replaces` is a finished run that is dropped to make room.
    Began {
        subject: String,
        run: Arc<Run>,
        replaces: Option<u64>,
    },
    Stepped {
        subject: String,
        id: u64,
        step: RunStep,
    },
}

/// What happens to a run after it was opened. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RunStep {
    Deployed(Deployment),
    /// Without `expires`, its access ends now. With it, it is held until then.
    Ended {
        outcome: Outcome,
        expires: Option<Stamp>,
    },
    /// Someone ended its hold.
    Released,
    /// Its token has expired or was revoked. If it was still running, it is abandoned.
    Expired,
}

impl Recorded for PipelinesEvent {
    fn operation(&self) -> Operation {
        match self {
            PipelinesEvent::Put { .. } => Operation::PipelinePut,
            PipelinesEvent::Deleted { .. } => Operation::PipelineDelete,
            PipelinesEvent::Began { .. } => Operation::PipelineBegin,
            PipelinesEvent::Stepped { step, .. } => match step {
                RunStep::Deployed(_) => Operation::PipelineDeploy,
                RunStep::Ended { .. } => Operation::PipelineEnd,
                RunStep::Released => Operation::PipelineRelease,
                RunStep::Expired => Operation::PipelineExpire,
            },
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let (PipelinesEvent::Put { subject, .. }
        | PipelinesEvent::Deleted { subject, .. }
        | PipelinesEvent::Began { subject, .. }
        | PipelinesEvent::Stepped { subject, .. }) = self;
        AuditTarget::system(subject)
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        let PipelinesEvent::Began { run, .. } = self else { return Vec::new() };
        let job = &mut Arc::make_mut(run).job;
        vec![
            &mut job.repository,
            &mut job.git_ref,
            &mut job.commit,
            &mut job.actor,
            &mut job.ci_run,
            &mut job.attempt,
            &mut job.ci_job,
        ]
    }
}

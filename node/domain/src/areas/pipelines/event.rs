//! Pipeline and run events.

use super::{Deployment, Outcome, Pipeline, Run};
use crate::areas::Recorded;
use crate::ids::{IdentityName, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A pipeline event. `subject` is the subject of its audit record. New kinds are added at the end.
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
    /// `replaces` is a finished run that is evicted to stay within the limit.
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
    /// The run finished. It is held (keeps read access) until `expires`; if that is `None`, its access is revoked now.
    Ended {
        outcome: Outcome,
        expires: Option<Stamp>,
    },
    /// A caller revoked the read access of a held run early.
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

//! Expiry, PDCA cycle and maintenance window events.

use super::{Cycle, EXPIRY_PATH, ExpirySettings, MaintenanceWindow, PDCA_SETTINGS_PATH, PdcaSettings, Phase, Stage};
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, SecretId};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A posture event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PostureEvent {
    ExpirySet(Arc<ExpirySettings>),
    /// The owner of these secrets was notified about these versions.
    Notified {
        environment: EnvironmentName,
        stage: Stage,
        versions: Vec<(SecretId, u64)>,
    },
    PdcaSet(Arc<PdcaSettings>),
    /// `replaces` is an old cycle that is evicted to stay within the limit. The act phase also changes the standing rules.
    PhaseRecorded {
        subject: String,
        cycle: Arc<Cycle>,
        replaces: Option<u64>,
    },
    /// A window was announced or cancelled. `replaces` are windows that are dropped.
    MaintenanceSet {
        subject: String,
        window: MaintenanceWindow,
        replaces: Vec<u64>,
    },
}

impl PostureEvent {
    /// The id of the cycle or window that the event creates, which is the answer to its request.
    pub(crate) fn new_id(&self) -> Option<u64> {
        match self {
            PostureEvent::PhaseRecorded { cycle, .. } if cycle.phase() == Phase::Plan => Some(cycle.id),
            PostureEvent::MaintenanceSet { window, .. } if !window.is_cancelled => Some(window.id),
            _ => None,
        }
    }
}

impl Recorded for PostureEvent {
    fn operation(&self) -> Operation {
        match self {
            PostureEvent::ExpirySet(_) => Operation::ExpirySet,
            PostureEvent::Notified { .. } => Operation::ExpiryNotice,
            PostureEvent::PdcaSet(_) => Operation::PdcaSet,
            PostureEvent::PhaseRecorded { cycle, .. } => match cycle.phase() {
                Phase::Plan => Operation::PdcaPlan,
                Phase::Do => Operation::PdcaDo,
                Phase::Check => Operation::PdcaCheck,
                Phase::Act => Operation::PdcaAct,
            },
            PostureEvent::MaintenanceSet { window, .. } if window.is_cancelled => Operation::MaintenanceCancel,
            PostureEvent::MaintenanceSet { .. } => Operation::MaintenanceAnnounce,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            PostureEvent::ExpirySet(_) => AuditTarget::system(EXPIRY_PATH),
            PostureEvent::Notified { environment, stage, .. } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system(stage.word()) }
            }
            PostureEvent::PdcaSet(_) => AuditTarget::system(PDCA_SETTINGS_PATH),
            PostureEvent::PhaseRecorded { subject, .. } | PostureEvent::MaintenanceSet { subject, .. } => {
                AuditTarget::system(subject)
            }
        }
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn texts(&mut self) -> Vec<&mut String> {
        if let PostureEvent::MaintenanceSet { window, .. } = self { vec![&mut window.text] } else { Vec::new() }
    }
}

//! Events for changes and uses of transit keys.

use super::key::{ImportState, KeySettings, KeyVersion};
use super::operation::Target;
use crate::areas::Recorded;
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A transit event. `on` is the key and operation that it concerns. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitEvent {
    Created {
        on: Target,
        terms: KeySettings,
        versions: Vec<Arc<KeyVersion>>,
    },
    /// The key's settings were replaced.
    Configured {
        on: Target,
        terms: KeySettings,
    },
    Rotated {
        on: Target,
        version: Arc<KeyVersion>,
    },
    /// The versions below `oldest` were removed.
    Trimmed {
        on: Target,
        oldest: u32,
    },
    Deleted {
        on: Target,
    },
    /// A caller read the key, or used it on `texts` inputs.
    Used {
        on: Target,
        version: u32,
        texts: u32,
    },
    /// These versions were rewrapped with a newer environment key.
    Kept {
        on: Target,
        versions: Vec<(u32, Sealed)>,
    },
    /// A new version was imported, or the private key of a version that had only its public key.
    Imported {
        on: Target,
        version: Arc<KeyVersion>,
        brought: ImportState,
    },
}

impl TransitEvent {
    fn target(&self) -> &Target {
        match self {
            TransitEvent::Created { on: target, .. }
            | TransitEvent::Configured { on: target, .. }
            | TransitEvent::Rotated { on: target, .. }
            | TransitEvent::Trimmed { on: target, .. }
            | TransitEvent::Deleted { on: target }
            | TransitEvent::Used { on: target, .. }
            | TransitEvent::Kept { on: target, .. }
            | TransitEvent::Imported { on: target, .. } => target,
        }
    }
}

impl Recorded for TransitEvent {
    fn operation(&self) -> Operation {
        self.target().deed.operation()
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let version = match self {
            TransitEvent::Created { versions, .. } => versions.last().map_or(0, |version| version.number),
            TransitEvent::Rotated { version, .. } | TransitEvent::Imported { version, .. } => version.number,
            TransitEvent::Used { version, .. } => *version,
            _ => 0,
        };
        let target = self.target();
        AuditTarget {
            environment: target.environment.as_str(),
            subject: target.subject.as_str(),
            secret: 0,
            version: u64::from(version),
        }
    }

    fn is_change(&self) -> bool {
        !matches!(self, TransitEvent::Used { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            TransitEvent::Created { versions, .. } => versions.iter().map(|version| version.varying_bytes()).sum(),
            TransitEvent::Rotated { version, .. } => version.varying_bytes(),
            TransitEvent::Imported { version, brought: import, .. } => version.varying_bytes() + import.public_only.len() * 5,
            TransitEvent::Kept { versions, .. } => versions.iter().map(|(_, sealed)| sealed.payload_bytes() + 160).sum(),
            _ => 0,
        }
    }

    fn drop_payload(&mut self) -> bool {
        let mut dropped = false;
        let mut drop_from = |sealed: &mut Sealed| dropped |= sealed.payload.take().is_some();
        match self {
            TransitEvent::Created { versions, .. } => {
                versions.iter_mut().for_each(|version| drop_from(&mut Arc::make_mut(version).sealed));
            }
            TransitEvent::Rotated { version, .. } | TransitEvent::Imported { version, .. } => {
                drop_from(&mut Arc::make_mut(version).sealed);
            }
            TransitEvent::Kept { versions, .. } => versions.iter_mut().for_each(|(_, sealed)| drop_from(sealed)),
            _ => {}
        }
        dropped
    }
}

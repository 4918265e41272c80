//! What happened to named keys, and what was done with them.

use super::key::{Brought, KeyVersion, Terms};
use super::operation::Target;
use crate::areas::Recorded;
use crate::operation::Operation;
use crate::record::What;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One thing that happened. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitEvent {
    Created {
        on: Target,
        terms: Terms,
        versions: Vec<Arc<KeyVersion>>,
    },
    /// These terms hold from now on.
    Configured {
        on: Target,
        terms: Terms,
    },
    Rotated {
        on: Target,
        version: Arc<KeyVersion>,
    },
    /// Versions below `oldest` are gone.
    Trimmed {
        on: Target,
        oldest: u32,
    },
    Deleted {
        on: Target,
    },
    /// Somebody had so many texts encrypted, decrypted, signed … or looked at the key.
    Used {
        on: Target,
        version: u32,
        texts: u32,
    },
    /// Versions are under a newer key of their environment.
    Kept {
        on: Target,
        versions: Vec<(u32, Sealed)>,
    },
    /// A version was brought from elsewhere: a new one, or the private key of one that had only its public key.
    Imported {
        on: Target,
        version: Arc<KeyVersion>,
        brought: Brought,
    },
}

impl TransitEvent {
    fn on(&self) -> &Target {
        match self {
            TransitEvent::Created { on, .. }
            | TransitEvent::Configured { on, .. }
            | TransitEvent::Rotated { on, .. }
            | TransitEvent::Trimmed { on, .. }
            | TransitEvent::Deleted { on }
            | TransitEvent::Used { on, .. }
            | TransitEvent::Kept { on, .. }
            | TransitEvent::Imported { on, .. } => on,
        }
    }
}

impl Recorded for TransitEvent {
    fn operation(&self) -> Operation {
        self.on().deed.operation()
    }

    fn about_what(&self) -> What<'_> {
        let version = match self {
            TransitEvent::Created { versions, .. } => versions.last().map_or(0, |version| version.number),
            TransitEvent::Rotated { version, .. } | TransitEvent::Imported { version, .. } => version.number,
            TransitEvent::Used { version, .. } => *version,
            _ => 0,
        };
        let on = self.on();
        What { environment: on.environment.as_str(), subject: on.subject.as_str(), secret: 0, version: u64::from(version) }
    }

    fn is_change(&self) -> bool {
        !matches!(self, TransitEvent::Used { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            TransitEvent::Created { versions, .. } => versions.iter().map(|version| version.varying_bytes()).sum(),
            TransitEvent::Rotated { version, .. } => version.varying_bytes(),
            TransitEvent::Imported { version, brought, .. } => version.varying_bytes() + brought.public_only.len() * 5,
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

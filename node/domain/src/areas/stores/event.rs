//! Store, route and copy events. Each contains the whole new row.

use super::{Route, ScanGaps, Store, StoreCopy};
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, IdentityName};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A sync event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StoresEvent {
    Store {
        environment: EnvironmentName,
        subject: String,
        step: StoreStep,
        store: Arc<Store>,
    },
    /// Rows of copies in stores that the route no longer has are dropped with it.
    Route {
        environment: EnvironmentName,
        subject: String,
        step: RouteStep,
        route: Arc<Route>,
    },
    Copy {
        environment: EnvironmentName,
        step: CopyStep,
        copy: Arc<StoreCopy>,
    },
    /// These copies are about to be sent to their store. One record covers the whole batch, because each secret already has a
    /// record of its read.
    Sending {
        environment: EnvironmentName,
        subject: String,
        copies: Vec<Arc<StoreCopy>>,
    },
    /// Like `Route` with the step `Scanned`, for a scan of `store` that left something out.
    ScannedWithGaps {
        environment: EnvironmentName,
        subject: String,
        route: Arc<Route>,
        store: IdentityName,
        gaps: Arc<ScanGaps>,
    },
}

/// What happens to a store. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StoreStep {
    Put,
    Resumed,
    Deleted,
    Down,
    Up,
}

/// What happens to a route. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RouteStep {
    Put,
    ScanRequested,
    Paused,
    Resumed,
    Deleted,
    Removing,
    Removed,
    Scanned,
    FailedOver,
    Returned,
}

/// What happens to a copy. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyStep {
    /// The newest version is about to be sent.
    Sending,
    /// The store's contents were confirmed to match the row.
    Confirmed,
    /// The store's value became a version.
    Pulled,
    /// The two sides disagree.
    Drifted,
    /// The attempt failed.
    Failed,
    /// Someone chose the side that wins.
    ResolutionRequested,
    /// The drift was resolved in favour of the chosen side, and the losing value is kept as a version.
    Resolved,
    /// The store's deletion has won: the secret is soft-deleted, and the row is dropped.
    DeletionAccepted,
    /// The copy was deleted in the store, and the row is dropped.
    Removed,
    /// Both sides stay as they are, and the row is dropped.
    Released,
    /// Someone requested or scheduled a rotation by the store.
    RotationRequested,
    /// The store is about to be asked to rotate.
    RotationStarted,
    /// The store did not rotate.
    RotationFailed,
    /// Like `Failed`, because the backup store's value is not used. It needs
    /// [`State::has_typed_facts`](crate::State::has_typed_facts).
    BackupValueRejected,
}

impl CopyStep {
    pub(crate) fn operation(self) -> Operation {
        match self {
            CopyStep::Sending => Operation::SyncSend,
            CopyStep::Confirmed => Operation::SyncConfirm,
            CopyStep::Pulled => Operation::SyncPull,
            CopyStep::Drifted => Operation::SyncDrift,
            CopyStep::Failed | CopyStep::BackupValueRejected | CopyStep::RotationFailed => Operation::SyncFail,
            CopyStep::ResolutionRequested => Operation::RouteResolve,
            CopyStep::Resolved | CopyStep::DeletionAccepted => Operation::SyncResolve,
            CopyStep::Removed | CopyStep::Released => Operation::SyncRemove,
            CopyStep::RotationRequested => Operation::RouteRotate,
            CopyStep::RotationStarted => Operation::SyncRotate,
        }
    }

    pub(super) fn drops_row(self) -> bool {
        matches!(self, CopyStep::DeletionAccepted | CopyStep::Removed | CopyStep::Released)
    }
}

impl StoresEvent {
    pub(super) fn environment(&self) -> &EnvironmentName {
        let (StoresEvent::Store { environment, .. }
        | StoresEvent::Route { environment, .. }
        | StoresEvent::Copy { environment, .. }
        | StoresEvent::Sending { environment, .. }
        | StoresEvent::ScannedWithGaps { environment, .. }) = self;
        environment
    }
}

impl Recorded for StoresEvent {
    fn operation(&self) -> Operation {
        match self {
            StoresEvent::Store { step, .. } => match step {
                StoreStep::Put => Operation::StorePut,
                StoreStep::Resumed => Operation::StoreCheck,
                StoreStep::Deleted => Operation::StoreDelete,
                StoreStep::Down => Operation::StoreDown,
                StoreStep::Up => Operation::StoreUp,
            },
            StoresEvent::Route { step, .. } => match step {
                RouteStep::Put => Operation::RoutePut,
                RouteStep::ScanRequested => Operation::RouteCheck,
                RouteStep::Paused => Operation::RoutePause,
                RouteStep::Resumed => Operation::RouteResume,
                RouteStep::Deleted | RouteStep::Removing => Operation::RouteDelete,
                RouteStep::Removed => Operation::RouteRemoved,
                RouteStep::Scanned => Operation::RouteScanned,
                RouteStep::FailedOver => Operation::RouteFailover,
                RouteStep::Returned => Operation::RouteReturn,
            },
            StoresEvent::Copy { step, .. } => step.operation(),
            StoresEvent::Sending { .. } => Operation::SyncSend,
            StoresEvent::ScannedWithGaps { .. } => Operation::RouteScanned,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            StoresEvent::Copy { environment, copy, .. } => {
                AuditTarget::secret(environment, &copy.path, copy.secret, copy.version)
            }
            StoresEvent::Store { environment, subject, .. }
            | StoresEvent::Route { environment, subject, .. }
            | StoresEvent::Sending { environment, subject, .. }
            | StoresEvent::ScannedWithGaps { environment, subject, .. } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system(subject) }
            }
        }
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    /// Digests would tell an auditor which versions have the same value.
    fn drop_payload(&mut self) -> bool {
        match self {
            StoresEvent::Copy { copy, .. } => {
                let copy = Arc::make_mut(copy);
                copy.digest = 0;
                copy.digests = Vec::new();
            }
            StoresEvent::Sending { copies, .. } => copies.clear(),
            StoresEvent::Store { .. } | StoresEvent::Route { .. } | StoresEvent::ScannedWithGaps { .. } => return false,
        }
        true
    }

    /// The error messages and folder names from stores.
    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            StoresEvent::Store { store, .. } => Arc::make_mut(store).outage.iter_mut().map(|outage| &mut outage.error).collect(),
            StoresEvent::Route { route, .. } => {
                Arc::make_mut(route).status.scans.values_mut().map(|scan| &mut scan.error).collect()
            }
            StoresEvent::Copy { copy, .. } => {
                let copy = Arc::make_mut(copy);
                copy.rotation.failure.iter_mut().map(|(_, error)| error).chain([&mut copy.error]).collect()
            }
            StoresEvent::Sending { .. } => Vec::new(),
            StoresEvent::ScannedWithGaps { route, gaps, .. } => {
                let errors = Arc::make_mut(route).status.scans.values_mut().map(|scan| &mut scan.error);
                errors.chain(&mut Arc::make_mut(gaps).unlisted_folders).collect()
            }
        }
    }
}

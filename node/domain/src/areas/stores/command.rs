//! Client and system commands for stores and routes.

use super::{
    CopyStep, Keep, ROUTES_FOLDER, Route, STORES_FOLDER, Scan, ScanGaps, Store, StoreCopy, route_path, store_path,
    store_principal,
};
use crate::areas::Described;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, SecretPath};
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// Commands from authenticated clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StoresCommand {
    PutStore {
        environment: EnvironmentName,
        store: Box<Store>,
    },
    ListStores {
        environment: EnvironmentName,
    },
    /// `passed` is the version of the store's settings that has just passed a check. A passed check resumes a paused store.
    CheckStore {
        environment: EnvironmentName,
        name: IdentityName,
        passed: Option<u64>,
    },
    DeleteStore {
        environment: EnvironmentName,
        name: IdentityName,
    },
    PutRoute {
        environment: EnvironmentName,
        route: Box<Route>,
        is_dry_run: bool,
    },
    ListRoutes {
        environment: EnvironmentName,
    },
    RouteStatus {
        environment: EnvironmentName,
    },
    ChangeRoute {
        environment: EnvironmentName,
        name: IdentityName,
        action: RouteAction,
    },
    ListCopies {
        environment: EnvironmentName,
        prefix: String,
    },
    Resolve {
        environment: EnvironmentName,
        path: SecretPath,
        store: Option<IdentityName>,
        keep: Keep,
    },
    /// Without `every_ms`, the secret is rotated now.
    Rotate {
        environment: EnvironmentName,
        path: SecretPath,
        every_ms: Option<u64>,
    },
}

/// What is done to an existing route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RouteAction {
    Check,
    Pause,
    Resume,
    Delete,
    /// The leader deletes its copies, and then the route.
    Remove,
}

/// Commands that the leader issues. `version` is the version of the store or route on which it has acted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StoresSystemCommand {
    /// Records a read of the credential, before it is sent.
    LogIn {
        environment: EnvironmentName,
        store: IdentityName,
        version: u64,
    },
    /// Opens the circuit breaker with an error, or closes it.
    SetBreaker {
        environment: EnvironmentName,
        store: IdentityName,
        version: u64,
        error: Option<String>,
    },
    /// The answer has an [`UpdateResult`] for each update.
    Update {
        environment: EnvironmentName,
        store: IdentityName,
        version: u64,
        updates: Vec<CopyUpdate>,
    },
    /// `is_complete` is false if the store could not be listed.
    Scanned {
        environment: EnvironmentName,
        route: IdentityName,
        version: u64,
        store: IdentityName,
        scan: Scan,
        is_complete: bool,
    },
    Removed {
        environment: EnvironmentName,
        route: IdentityName,
    },
    /// Like `Scanned`, for a scan that left something out. It needs [`State::has_typed_facts`](crate::State::has_typed_facts).
    ScannedWithGaps {
        environment: EnvironmentName,
        route: IdentityName,
        version: u64,
        store: IdentityName,
        scan: Scan,
        is_complete: bool,
        gaps: ScanGaps,
    },
}

/// The next state of one copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyUpdate {
    /// What has happened, or is about to.
    pub step: CopyStep,
    /// The new row. Its `turn` is the revision of the row that the update is based on.
    pub copy: StoreCopy,
    /// The secret's newest version when this was planned; 0 if there was no secret.
    pub newest: u64,
    /// Versions to add to the secret. Readers get the last one.
    pub values: Vec<Sealed>,
}

/// What became of a [`CopyUpdate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateResult {
    /// The row, the secret or the route has changed since it was planned. Nothing was recorded.
    Outdated = 0,
    /// It was recorded.
    Done = 1,
    /// Its value was refused, and that was recorded instead.
    Refused = 2,
}

impl RouteAction {
    /// The operation that it is recorded as.
    #[must_use]
    pub fn operation(self) -> Operation {
        match self {
            RouteAction::Check => Operation::RouteCheck,
            RouteAction::Pause => Operation::RoutePause,
            RouteAction::Resume => Operation::RouteResume,
            RouteAction::Delete | RouteAction::Remove => Operation::RouteDelete,
        }
    }
}

impl StoresSystemCommand {
    /// The store's principal, for commands that read or write secrets in its name.
    pub(crate) fn actor(&self) -> Option<PrincipalName> {
        match self {
            StoresSystemCommand::LogIn { store, .. } | StoresSystemCommand::Update { store, .. } => Some(store_principal(store)),
            _ => None,
        }
    }
}

impl Described for StoresCommand {
    fn describe(&self) -> (Operation, String, String) {
        use StoresCommand as C;
        let (operation, environment, subject) = match self {
            C::PutStore { environment, store } => (Operation::StorePut, environment, store_path(store.name.as_str())),
            C::ListStores { environment } => (Operation::StoreList, environment, STORES_FOLDER.to_owned()),
            C::CheckStore { environment, name, .. } => (Operation::StoreCheck, environment, store_path(name.as_str())),
            C::DeleteStore { environment, name } => (Operation::StoreDelete, environment, store_path(name.as_str())),
            C::PutRoute { environment, route, is_dry_run } => {
                let operation = if *is_dry_run { Operation::RoutePlan } else { Operation::RoutePut };
                (operation, environment, route_path(route.name.as_str()))
            }
            C::ListRoutes { environment } => (Operation::RouteList, environment, ROUTES_FOLDER.to_owned()),
            C::RouteStatus { environment } => (Operation::RouteStatus, environment, ROUTES_FOLDER.to_owned()),
            C::ChangeRoute { environment, name, action } => (action.operation(), environment, route_path(name.as_str())),
            C::ListCopies { environment, prefix } => (Operation::RouteCopies, environment, prefix.clone()),
            C::Resolve { environment, path, .. } => (Operation::RouteResolve, environment, path.to_string()),
            C::Rotate { environment, path, .. } => (Operation::RouteRotate, environment, path.to_string()),
        };
        (operation, environment.to_string(), subject)
    }
}

impl Described for StoresSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        use StoresSystemCommand as C;
        let (operation, environment, subject) = match self {
            C::LogIn { environment, store, .. } => (Operation::StoreCheck, environment, store_path(store.as_str())),
            C::SetBreaker { environment, store, error, .. } => {
                (if error.is_some() { Operation::StoreDown } else { Operation::StoreUp }, environment, store_path(store.as_str()))
            }
            C::Update { environment, store, updates, .. } => {
                let operation = updates.first().map_or(Operation::SyncConfirm, |update| update.step.operation());
                (operation, environment, store_path(store.as_str()))
            }
            C::Scanned { environment, route, .. } | C::ScannedWithGaps { environment, route, .. } => {
                (Operation::RouteScanned, environment, route_path(route.as_str()))
            }
            C::Removed { environment, route } => (Operation::RouteRemoved, environment, route_path(route.as_str())),
        };
        (operation, environment.to_string(), subject)
    }
}

//! External secret stores: routes push secrets to them or pull secrets from them, and each copy has a row that says what the store has.

mod command;
mod copy;
mod environment;
mod event;
mod route;
mod state;
mod store;

pub use command::{CopyUpdate, RouteAction, StoresCommand, StoresSystemCommand, UpdateResult};
pub use copy::{CopyState, Drift, DriftKind, Keep, NativeRotation, StoreCopy};
pub use environment::{EnvironmentStores, Freshness, Progress};
pub use event::{CopyStep, RouteStep, StoreStep, StoresEvent};
pub use route::{Direction, OnDelete, OnDrift, ROUTES_FOLDER, Route, RouteStatus, Scan, ScanGaps, route_path};
pub use state::{Stores, StoresRow};
pub use store::{Outage, STORES_FOLDER, Store, StoreKind, store_path, store_principal};

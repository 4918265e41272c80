//! Announcements of planned maintenance.

use crate::ids::Stamp;
use serde::{Deserialize, Serialize};

/// The system folder of maintenance windows.
pub const MAINTENANCE_FOLDER: &str = "maintenance/";

/// The system path of a window.
#[must_use]
pub fn maintenance_path(id: u64) -> String {
    format!("{MAINTENANCE_FOLDER}{id}")
}

/// A time for which maintenance is planned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct MaintenanceWindow {
    /// The number of the record that announced it.
    pub id: u64,
    pub text: String,
    pub starts: Stamp,
    pub ends: Stamp,
    /// A cancelled window is kept until its end, for watchers that reconnect.
    pub is_cancelled: bool,
}

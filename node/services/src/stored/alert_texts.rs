//! Reads the facts in the texts of alerts.

use node_domain::guard::Alert;

/// Whether an alert about rejected passwords names the secret at `path`. Such an alert has the paths only in its text, where the
/// newest one is between spaces.
pub(crate) fn alert_names_secret(alert: &Alert, path: &str) -> bool {
    alert.text.contains(&format!(" {path} "))
}

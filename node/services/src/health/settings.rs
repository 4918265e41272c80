//! The health indicator for settings: whether all members have the same shared settings, and whether those are backed up.

use super::Indicator;
use super::indicators::warn;

/// `None` while all is well.
pub(super) fn indicator(differences: &[String], backup_failure: Option<String>) -> Option<Indicator> {
    if differences.is_empty() {
        return backup_failure
            .map(|why| warn("settings", "the settings and the seal are not backed up".to_owned()).with_details(why));
    }
    let why = format!("{}. Correct holdfast.toml there or here, and restart the node", differences.join("; "));
    Some(warn("settings", "other members have different settings".to_owned()).with_details(why))
}

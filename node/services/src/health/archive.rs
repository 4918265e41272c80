//! The health indicator for archiving old audit records to the backup store.

use super::Indicator;
use super::indicators::{pass, warn};
use node_core::archive::Archive;

/// The progress and errors of archiving.
#[derive(Clone, Debug, Default)]
pub(super) struct ArchiveHealth {
    is_enabled: bool,
    has_store: bool,
    /// Newest record in the store.
    newest: u64,
    error: Option<String>,
    /// The number of unusable segments, and the fault of the oldest.
    faults: Option<(usize, String)>,
}

impl ArchiveHealth {
    pub(super) fn new(archive: &Archive, newest: u64) -> ArchiveHealth {
        let is_enabled = archive.archives_by_age();
        let has_store = archive.has_location();
        ArchiveHealth { is_enabled, has_store, newest, error: archive.last_error(), faults: archive.faults() }
    }

    pub(super) fn indicator(&self) -> Indicator {
        let indicator = if self.is_enabled && !self.has_store {
            warn("archive", "old audit records are not archived: journal.keep_ms is set, but backup.to is not".to_owned())
        } else if let Some((count, why)) = &self.faults {
            warn(
                "archive",
                format!("archived audit files are missing or damaged ({count} found): restore them from a copy of backup.to"),
            )
            .with_details(why.clone())
        } else if let Some(why) = &self.error {
            warn("archive", "old records stay on this node for now: they could not be archived".to_owned())
                .with_details(why.clone())
        } else if self.newest > 0 {
            pass("archive", format!("records up to {} are archived in the backup store", self.newest))
        } else {
            pass("archive", "all audit records are stored on the nodes".to_owned())
        };
        indicator.with_value(self.newest as f64, "records archived")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    #[test]
    fn records_that_should_leave_and_do_not_warn() {
        let grade = |archiving: ArchiveHealth| archiving.indicator().status;
        assert_eq!(grade(ArchiveHealth::default()), Grade::Pass);
        assert_eq!(grade(ArchiveHealth { is_enabled: true, ..ArchiveHealth::default() }), Grade::Warn);
        let works = ArchiveHealth { is_enabled: true, has_store: true, newest: 9, error: None, faults: None };
        assert_eq!(grade(works.clone()), Grade::Pass);
        let stuck = ArchiveHealth { error: Some("the bucket is gone".to_owned()), ..works };
        assert!(stuck.indicator().status == Grade::Warn && stuck.indicator().full_message().ends_with(": the bucket is gone"));
    }
}

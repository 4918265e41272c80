//! Whether old records leave for the backup store.

use super::Indicator;
use super::indicators::{pass, warn};
use node_core::archive::Archive;

/// How far the archive has come.
#[derive(Clone, Debug, Default)]
pub(super) struct Archiving {
    is_wanted: bool,
    has_place: bool,
    /// Newest record in the store.
    newest: u64,
    trouble: Option<String>,
    /// The number of unusable segments, and the fault of the oldest.
    faults: Option<(usize, String)>,
}

impl Archiving {
    pub(super) fn of(archive: &Archive, newest: u64) -> Archiving {
        let (is_wanted, has_place) = (archive.is_wanted(), archive.has_place());
        Archiving { is_wanted, has_place, newest, trouble: archive.trouble(), faults: archive.faults() }
    }

    pub(super) fn indicator(&self) -> Indicator {
        let indicator = if self.is_wanted && !self.has_place {
            warn("archive", "old audit records are not archived: journal.keep_ms is set, but backup.to is not".to_owned())
        } else if let Some((count, why)) = &self.faults {
            warn(
                "archive",
                format!("archived audit files are missing or damaged ({count} found): restore them from a copy of backup.to"),
            )
            .because(why.clone())
        } else if let Some(why) = &self.trouble {
            warn("archive", "old records stay on this node for now: they could not be archived".to_owned()).because(why.clone())
        } else if self.newest > 0 {
            pass("archive", format!("records up to {} are archived in the backup store", self.newest))
        } else {
            pass("archive", "all audit records are stored on the nodes".to_owned())
        };
        indicator.with(self.newest as f64, "records archived")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    #[test]
    fn records_that_should_leave_and_do_not_warn() {
        let grade = |archiving: Archiving| archiving.indicator().status;
        assert_eq!(grade(Archiving::default()), Grade::Pass);
        assert_eq!(grade(Archiving { is_wanted: true, ..Archiving::default() }), Grade::Warn);
        let works = Archiving { is_wanted: true, has_place: true, newest: 9, trouble: None, faults: None };
        assert_eq!(grade(works.clone()), Grade::Pass);
        let stuck = Archiving { trouble: Some("the bucket is gone".to_owned()), ..works };
        assert!(stuck.indicator().status == Grade::Warn && stuck.indicator().in_full().ends_with(": the bucket is gone"));
    }
}

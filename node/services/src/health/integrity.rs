//! Health indicators for on-disk data integrity: scrub progress and known damage.

use super::Indicator;
use super::indicators::{fail, pass, warn};
use node_core::repair::Repairs;
use node_core::repair::scrub::Progress;

/// How far the scrub has come, and what is under repair.
#[derive(Clone, Debug, Default)]
pub(super) struct IntegrityHealth {
    scrubbed: Progress,
    /// Parts that are being repaired.
    repairing: Vec<&'static str>,
    /// Parts that could not be repaired, with the reason.
    failed: Vec<(&'static str, String)>,
}

impl IntegrityHealth {
    pub(super) fn new(repairs: &Repairs) -> IntegrityHealth {
        let mut integrity = IntegrityHealth { scrubbed: repairs.progress(), ..IntegrityHealth::default() };
        for repair in repairs.active() {
            match repair.failed {
                Some(why) => integrity.failed.push((repair.part.word(), why)),
                None => integrity.repairing.push(repair.part.word()),
            }
        }
        integrity
    }

    pub(super) fn indicators(&self) -> [Indicator; 2] {
        [self.scrub_indicator(), self.damage_indicator()]
    }

    fn scrub_indicator(&self) -> Indicator {
        let Progress { is_enabled: is_on, passes, journal_seq, damages, skipped } = self.scrubbed;
        if !is_on {
            return pass("verified", "the background integrity check is off: setting scrub.bytes_per_second is 0".to_owned());
        }
        let message = format!(
            "the journal is verified up to record {journal_seq}; since the start, all data was checked {passes} times and \
             damage was found {damages} times"
        );
        let indicator = match skipped {
            Some(what) => warn("verified", format!("the last integrity check could not read {what}; {message}")),
            None => pass("verified", message),
        };
        indicator.with_value(journal_seq as f64, "records proven")
    }

    fn damage_indicator(&self) -> Indicator {
        let count = (self.failed.len() + self.repairing.len()) as f64;
        let indicator = if let Some((part, why)) = self.failed.first() {
            fail("damage", format!("the {part} is damaged and was not repaired yet")).with_details(why.clone())
        } else if self.repairing.is_empty() {
            pass("damage", "no damage is known".to_owned())
        } else {
            warn("damage", format!("being repaired: {}", self.repairing.join(", ")))
        };
        indicator.with_value(count, "parts damaged")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;
    use node_domain::repair::RepairPart;

    #[test]
    fn damage_warns_while_it_is_repaired_and_fails_when_it_cannot_be() {
        let repairs = Repairs::new();
        let grade = || IntegrityHealth::new(&repairs).damage_indicator().status;
        assert_eq!(grade(), Grade::Pass);
        repairs.begin(RepairPart::Journal, "a segment");
        assert_eq!(grade(), Grade::Warn);
        repairs.fail(RepairPart::Journal, "nobody has it");
        assert_eq!(grade(), Grade::Fail);
        assert!(
            IntegrityHealth::new(&repairs)
                .damage_indicator()
                .full_message()
                .ends_with("the journal is damaged and was not repaired yet: nobody has it")
        );
        repairs.finish(RepairPart::Journal);
        assert_eq!(grade(), Grade::Pass);
    }

    #[test]
    fn health_says_how_far_the_journal_was_proven() {
        let repairs = Repairs::new();
        assert!(IntegrityHealth::new(&repairs).scrub_indicator().says.contains("scrub.bytes_per_second is 0"));
        repairs.update_scrub(|progress| {
            *progress = Progress { is_enabled: true, passes: 2, journal_seq: 120, damages: 1, skipped: None }
        });
        assert_eq!(IntegrityHealth::new(&repairs).scrub_indicator().value, Some(120.0));
    }
}

//! Renews certificates without a signing key on the node.
//!
//! The kit (bootstrap bundle) issues future certificates in advance, each with its own key, and appends these successors to the
//! key file. The node serves the one that matches its clock. That needs no quorum, no unsealing and no writable directory, and it
//! reverts if a clock that was ahead is corrected.
//!
//! The key file consists of sections, each with a key and its certificate. Other programs and older releases read only the first
//! key.
//!
//! Renewal must also work on a node that was off for years, and the CA's key must stay out of the cluster (decision 27). The
//! successors in `peer.key` and `client.key` expire 240 days apart, until the CA expires. A node serves the first that has more
//! than 60 days left. Each successor is valid for at least a year before its use, so a node whose clock is in the next year stays
//! reachable. The files keep their names, so tickets, charts and older releases work unchanged.
//!
//! # Cost
//!
//! Stolen key files are valid until the CA is replaced, not for a year. They alone do not admit anyone to the peer port (decision
//! 29). The series takes about half of a ticket's 60 KiB, which leaves about 1,400 bytes for host names.
//!
//! # Rejected alternatives
//!
//! - The CA's key in the cluster's state: every unsealed node, and a backup with its seal, could sign for any name. A sealed
//!   node, or a new read node with old files, could not renew.
//! - An intermediate CA for each node: existing CAs allow none, so every client would need a new `ca.pem`.
//! - One certificate for ten years: Apple's clients refuse more than 825 days, and the key in use would never change.

use super::{certificates, earliest_expiry};

/// The line before each successor.
pub(crate) const SEPARATOR: &str = "# holdfast: the next key and certificate";
/// Days between the expiries of two consecutive certificates.
pub(crate) const INTERVAL_DAYS: i64 = 240;
/// Days left when the successor takes over. Clients accept a node whose clock is behind by less.
pub(crate) const RENEW_AT_DAYS: i64 = 60;
pub(super) const DAY_SECONDS: i64 = 86_400;

/// Replaces the contents of a certificate file and its key file by the pair to serve on `day` (since 1970). Returns whether another follows.
pub(super) fn select(certificate: &mut Vec<u8>, key: &mut Vec<u8>, day: i64) -> bool {
    let Ok(text) = std::str::from_utf8(key) else { return false };
    let sections: Vec<&[u8]> = text.split(SEPARATOR).map(str::as_bytes).collect();
    let leaf = |pem: &[u8]| certificates("tls", pem).ok()?.into_iter().next();
    // If the certificate is not the kit's first one, another CA may have issued it, and the operator must renew it.
    if sections.len() == 1 || leaf(certificate).is_none_or(|own| Some(own) != leaf(sections[0])) {
        return false;
    }
    let mut chosen = 0;
    let mut has_successor = false;
    for (at, section) in sections.iter().enumerate() {
        let Ok((end, begin)) = earliest_expiry("tls", section) else { continue };
        // After damaged sections there may be a gap. The last good certificate then runs out with the usual warnings.
        if at > 0 && begin / DAY_SECONDS > day {
            break;
        }
        chosen = at;
        if end / DAY_SECONDS - day > RENEW_AT_DAYS {
            has_successor = at + 1 < sections.len();
            break;
        }
    }
    if chosen > 0 {
        *certificate = sections[chosen].to_vec();
        key.clone_from(certificate);
    }
    has_successor
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::today;
    use crate::kit::{self, NodePlan};

    fn files() -> [Vec<u8>; 3] {
        let directory = tempfile::tempdir().unwrap();
        kit::create_without_keys(directory.path(), &NodePlan::local(1, 7000)).unwrap();
        ["client.pem", "client.key", "peer.pem"].map(|name| std::fs::read(directory.path().join("node1/tls").join(name)).unwrap())
    }

    #[test]
    fn for_as_long_as_the_ca_lasts_the_certificate_is_far_from_both_of_its_ends() {
        let [first, keys, _] = files();
        for day in (0..=3650).step_by(10).map(|days| today() + days) {
            let mut certificate = first.clone();
            select(&mut certificate, &mut keys.clone(), day);
            let (end, begin) = earliest_expiry("tls", &certificate).unwrap();
            let end = end / DAY_SECONDS;
            let begin = begin / DAY_SECONDS;
            assert!(begin <= today().max(day - 365) && end - day >= 60 && end - begin <= 825, "{begin} {day} {end}");
        }
    }

    #[test]
    fn a_certificate_that_was_not_issued_with_the_key_file_is_left_alone() {
        let [_, mut keys, other] = files();
        let mut certificate = other.clone();
        assert!(!select(&mut certificate, &mut keys, today() + 400));
        assert_eq!(certificate, other);
    }

    #[test]
    fn a_missing_successor_is_not_promised_and_the_next_one_is_not_used_early() {
        let [first, keys, _] = files();
        let mut sections: Vec<&str> = std::str::from_utf8(&keys).unwrap().split(SEPARATOR).collect();
        sections[1..4].fill("\ndamaged\n");
        let mut certificate = first.clone();
        assert!(!select(&mut certificate, &mut sections.join(SEPARATOR).into_bytes(), today() + 350));
        assert_eq!(certificate, first);
    }
}

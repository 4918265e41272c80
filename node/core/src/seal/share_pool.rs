//! Collects unseal shares until some of them combine to the seal key.
//!
//! Anyone who reaches the port can submit a share, and its checksum does not authenticate it. A forged share must neither replace
//! a genuine one nor reset the progress. So all well-formed shares are kept with their source network, and combinations of them
//! are tried. Shares submitted on the node's own machine are evicted last.

use crate::network::{Network, network};
use std::collections::{BTreeMap, BTreeSet};
use storage_crypto::Share;
use storage_crypto::seal_key::SealKey;
use storage_crypto::shamir::Shares;
use storage_crypto::share::{ShareError, ShareSet};
use zeroize::Zeroizing;

/// Checks the format and checksum of a share, which is cheap.
///
/// # Errors
/// If the text is not a share of this set.
pub(crate) fn check(set: &ShareSet, text: &str) -> Result<(), ShareError> {
    Shares::new(set).add(text).map(drop)
}

/// Capacity beyond one full set of shares. Above it, the network that submitted the most loses its oldest share.
const EXTRA_SHARES_MAX: usize = 32;
/// Work limit for one submission, in shares combined: 10,000 combinations of three or 1,000 of 32, about 40 ms either way.
/// Networks that submitted few shares are tried first, so that a flood cannot hide genuine ones.
const COMBINED_MAX: usize = 32 << 10;

/// Where a share came from. Shares of one network are counted together.
pub(crate) type Origin = Network;

/// Whether the request comes from the node's own machine.
pub(crate) fn is_local(origin: Origin) -> bool {
    origin.is_none_or(|address| address.to_canonical().is_loopback())
}

struct Candidate {
    origin: Origin,
    is_local: bool,
    index: u8,
    text: Zeroizing<String>,
}

impl Candidate {
    /// The share's index as a bit mask. Invariant: a set has fewer than 64 shares.
    fn bit(&self) -> u64 {
        1_u64.wrapping_shl(self.index.into())
    }
}

/// The shares submitted so far, oldest first.
#[derive(Default)]
pub(crate) struct SharePool {
    submitted: Vec<Candidate>,
}

impl SharePool {
    /// The number of distinct share indexes submitted.
    pub(crate) fn progress(&self) -> usize {
        self.submitted.iter().map(|candidate| candidate.index).collect::<BTreeSet<_>>().len()
    }

    /// Discards the shares from the network of `origin`.
    pub(crate) fn discard(&mut self, origin: Origin) {
        let origin = origin.map(network);
        self.submitted.retain(|candidate| candidate.origin != origin);
    }

    /// Adds a share. Returns the seal key, or `None` below the threshold.
    ///
    /// # Errors
    /// If the text is not a share of this set or is a duplicate, or the threshold is reached but no valid combination is found.
    pub(crate) fn add(&mut self, set: &ShareSet, text: &str, origin: Origin) -> Result<Option<SealKey>, ShareError> {
        check(set, text)?;
        let share = Share::parse(text)?;
        let index = share.index();
        let text = share.text();
        let is_duplicate =
            self.submitted.iter().any(|candidate| blake3::hash(candidate.text.as_bytes()) == blake3::hash(text.as_bytes()));
        if is_duplicate {
            let have = u8::try_from(self.progress()).unwrap_or(u8::MAX);
            return Err(ShareError::Duplicate { index, have, need: set.threshold });
        }
        self.submitted.push(Candidate { origin: origin.map(network), is_local: is_local(origin), index, text });
        if self.submitted.len() > usize::from(set.shares) + EXTRA_SHARES_MAX {
            self.evict_one(set);
        }
        if self.progress() < usize::from(set.threshold) {
            return Ok(None);
        }
        self.combine(set).map(Some)
    }

    fn count_by_origin(&self) -> BTreeMap<Origin, usize> {
        let mut counts = BTreeMap::new();
        self.submitted.iter().for_each(|candidate| *counts.entry(candidate.origin).or_default() += 1);
        counts
    }

    /// Evicts the oldest share of the network that submitted the most. A network that submits up to one full set, such as a
    /// bastion host, does not evict its own shares.
    fn evict_one(&mut self, set: &ShareSet) {
        let counts = self.count_by_origin();
        let Some(newest) = self.submitted.last().map(|newest| newest.origin) else { return };
        let is_evictable = |candidate: &&Candidate| {
            let is_whole_set = candidate.origin == newest && counts[&newest] <= usize::from(set.shares);
            !candidate.is_local && !is_whole_set
        };
        let max_count = self.submitted.iter().filter(is_evictable).map(|candidate| counts[&candidate.origin]).max();
        let is_victim = |candidate: &Candidate| is_evictable(&candidate) && Some(counts[&candidate.origin]) == max_count;
        let at = self.submitted.iter().position(is_victim).unwrap_or_default();
        self.submitted.remove(at);
    }

    /// Returns the key from the first valid combination that includes the newest share.
    fn combine(&self, set: &ShareSet) -> Result<SealKey, ShareError> {
        let counts = self.count_by_origin();
        let Some((newest, older)) = self.submitted.split_last() else { return Err(ShareError::WrongKey) };
        let mut older: Vec<&Candidate> = older.iter().filter(|candidate| candidate.index != newest.index).collect();
        older.sort_by_key(|candidate| (candidate.origin != newest.origin, counts.get(&candidate.origin).copied().unwrap_or(0)));
        let mut budget = COMBINED_MAX;
        let mut chosen = vec![newest];
        search(set, &older, &mut chosen, &mut budget).ok_or(ShareError::WrongKey)
    }
}

/// Extends `chosen` to the threshold by backtracking, until a combination is valid. `budget` is how many shares may still be
/// combined.
fn search<'a>(
    set: &ShareSet,
    candidates: &[&'a Candidate],
    chosen: &mut Vec<&'a Candidate>,
    budget: &mut usize,
) -> Option<SealKey> {
    let missing = u32::from(set.threshold).saturating_sub(u32::try_from(chosen.len()).unwrap_or(u32::MAX));
    if missing == 0 {
        *budget = budget.saturating_sub(chosen.len());
        let mut shares = Shares::new(set);
        chosen.iter().try_for_each(|candidate| shares.add(&candidate.text).map(drop)).ok()?;
        return SealKey::from_shares(&shares).ok();
    }
    let taken = chosen.iter().fold(0, |taken, candidate| taken | candidate.bit());
    // Bit mask of the share indexes before `next`. If they are too few to reach the threshold, the branch is skipped.
    let mut before = 0;
    for (at, next) in candidates.iter().enumerate() {
        if *budget == 0 {
            return None;
        }
        let others = before & !taken & !next.bit();
        before |= next.bit();
        if taken & next.bit() != 0 || others.count_ones() + 1 < missing {
            continue;
        }
        chosen.push(next);
        let found = search(set, &candidates[..at], chosen, budget);
        chosen.pop();
        if found.is_some() {
            return found;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    use storage_crypto::entropy::{Entropy, OsEntropy};
    use storage_crypto::root_keyring::Keyring;
    use storage_crypto::seal_file::{SealFile, SealedWith};

    const ANA: Origin = Some(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)));
    const BOB: Origin = Some(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2)));
    const EVE: Origin = Some(IpAddr::V4(Ipv4Addr::new(203, 0, 113, 9)));

    /// Names every set the same, as whoever has seen the status of a node can name his own.
    struct OneSet;

    impl Entropy for OneSet {
        fn fill(&self, bytes: &mut [u8]) {
            if bytes.len() == 8 { bytes.fill(7) } else { OsEntropy.fill(bytes) }
        }
    }

    /// A set of three of five, and its shares.
    fn split() -> (ShareSet, Vec<String>) {
        split_into(3, 5)
    }

    fn split_into(threshold: u8, shares: u8) -> (ShareSet, Vec<String>) {
        let (key, shares) = SealKey::split(threshold, shares, &OneSet).unwrap();
        let file = SealFile::create(&key, &[1; 16], &Keyring::generate(&OsEntropy), 1, &OsEntropy).unwrap();
        let SealedWith::Shamir(set) = file.sealed_with().clone() else { panic!("it is a set of shares") };
        (set, shares.iter().map(|share| share.text().to_string()).collect())
    }

    #[test]
    fn valid_shares_reconstruct_the_key_despite_earlier_forged_shares() {
        let (set, shares) = split();
        let (_, forged) = split();
        let mut gathering = SharePool::default();
        for text in &forged[..2] {
            assert!(gathering.add(&set, text, EVE).unwrap().is_none());
        }
        // The forged ones have the places of 1 and 2; three true ones are enough all the same.
        assert!(matches!(gathering.add(&set, &shares[2], ANA), Err(ShareError::WrongKey)));
        assert!(matches!(gathering.add(&set, &shares[0], ANA), Err(ShareError::WrongKey)));
        assert!(gathering.add(&set, &shares[1], BOB).unwrap().is_some());
    }

    #[test]
    fn a_share_is_accepted_once_and_a_caller_can_discard_only_their_own() {
        let (set, shares) = split();
        let mut gathering = SharePool::default();
        gathering.add(&set, &shares[0], ANA).unwrap();
        assert!(matches!(gathering.add(&set, &shares[0], BOB), Err(ShareError::Duplicate { index: 1, have: 1, need: 3 })));
        gathering.add(&set, &shares[1], BOB).unwrap();
        gathering.discard(EVE);
        assert_eq!(gathering.progress(), 2);
        gathering.discard(BOB);
        assert_eq!(gathering.progress(), 1);
    }

    #[test]
    fn a_flood_of_forged_shares_drives_out_only_its_own() {
        let (set, shares) = split();
        let mut gathering = SharePool::default();
        gathering.add(&set, &shares[0], ANA).unwrap();
        gathering.add(&set, &shares[1], BOB).unwrap();
        for _ in 0..12 {
            for forged in split().1 {
                drop(gathering.add(&set, &forged, EVE));
            }
        }
        assert!(gathering.submitted.len() <= usize::from(set.shares) + EXTRA_SHARES_MAX);
        assert!(gathering.add(&set, &shares[4], ANA).unwrap().is_some());
    }

    #[test]
    fn forged_shares_of_many_networks_keep_out_neither_a_bastion_nor_the_nodes_own_machine() {
        let (set, shares) = split();
        let eve = |last: u8| Some(IpAddr::V4(Ipv4Addr::new(203, 0, 113, last)));
        for people in [ANA, Some(IpAddr::V4(Ipv4Addr::LOCALHOST))] {
            let mut gathering = SharePool::default();
            (0..60).for_each(|last| drop(gathering.add(&set, &split().1[2], eve(last))));
            drop(gathering.add(&set, &shares[0], people));
            drop(gathering.add(&set, &shares[1], people));
            if is_local(people) {
                (60..255).for_each(|last| drop(gathering.add(&set, &split().1[2], eve(last))));
            }
            assert!(gathering.add(&set, &shares[4], people).unwrap().is_some(), "{people:?}");
        }
    }

    #[test]
    fn forged_shares_that_make_no_key_are_given_up_soon_where_many_are_needed() {
        let (set, shares) = split_into(20, 20);
        let mut gathering = SharePool::default();
        // Three numbers many times, and all others once: without one of those, whatever is chosen of the rest is too little.
        let others = split_into(20, 20).1.split_off(3);
        let same = (0..10).flat_map(|_| split_into(20, 20).1.into_iter().take(3));
        for text in others.into_iter().take(16).chain(same) {
            assert!(gathering.add(&set, &text, EVE).unwrap().is_none());
        }
        let began = std::time::Instant::now();
        assert!(matches!(gathering.add(&set, &shares[19], ANA), Err(ShareError::WrongKey)));
        assert!(began.elapsed().as_secs() < 5, "{:?}", began.elapsed());
    }

    #[test]
    fn a_flood_from_many_addresses_of_one_network_drives_out_only_its_own() {
        let (set, shares) = split();
        let mut gathering = SharePool::default();
        gathering.add(&set, &shares[0], ANA).unwrap();
        gathering.add(&set, &shares[1], ANA).unwrap();
        for host in 0..60 {
            let eve = Some(IpAddr::V6(Ipv6Addr::from_bits((0x2001_0db8 << 96) + host)));
            drop(gathering.add(&set, &split().1[2], eve));
        }
        assert!(gathering.add(&set, &shares[4], ANA).unwrap().is_some());
    }
}

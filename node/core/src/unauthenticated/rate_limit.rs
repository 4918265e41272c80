//! Measures that fill again with time: one for all networks together, and one for each network, which is less.
//!
//! Some networks together can use up what all have. So a part is kept for networks that took little of late.

use crate::network::Network;
use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::time::Duration;
use tokio::time::Instant;

/// How much a full bucket holds, and how fast it fills.
#[derive(Clone, Copy, Debug)]
pub struct Measure {
    pub most: f64,
    pub per_second: f64,
}

#[derive(Clone, Copy, Debug)]
struct Bucket {
    left: f64,
    counted: Instant,
}

impl Measure {
    fn full(&self, now: Instant) -> Bucket {
        Bucket { left: self.most, counted: now }
    }

    /// What is in a bucket at `now`.
    fn refill(&self, bucket: Bucket, now: Instant) -> Bucket {
        let since = now.saturating_duration_since(bucket.counted).as_secs_f64();
        Bucket { left: (bucket.left + since * self.per_second).min(self.most), counted: now }
    }

    /// How long until a bucket holds `weight`; `None` when it does.
    fn wait(&self, bucket: Bucket, weight: f64) -> Option<Duration> {
        let missing = weight - bucket.left;
        (missing > 0.0).then(|| Duration::try_from_secs_f64(missing / self.per_second).unwrap_or(Duration::MAX))
    }
}

/// Buckets of one measure, one for each key. There are never more than a set number, and no call looks at more than a few of them.
pub struct Buckets<K> {
    measure: Measure,
    keys_max: usize,
    buckets: HashMap<K, Bucket>,
    /// Every key once, those first that have not been looked at for longest.
    order: VecDeque<K>,
}

/// Keys that a new one may have looked at to find one that can be forgotten.
const LOOKS_MAX: usize = 4;

impl<K: Hash + Eq + Clone> Buckets<K> {
    pub fn new(measure: Measure, keys_max: usize) -> Buckets<K> {
        Buckets { measure, keys_max, buckets: HashMap::new(), order: VecDeque::new() }
    }

    /// Takes `weight`, a full bucket at most.
    ///
    /// # Errors
    /// How long until there is so much.
    pub fn take(&mut self, key: &K, weight: f64, now: Instant) -> Result<(), Duration> {
        self.wait(key, weight, now).map_or(Ok(()), Err)?;
        self.put(key, -weight.min(self.measure.most), now);
        Ok(())
    }

    /// Gives back what was taken: it was not needed.
    pub fn give_back(&mut self, key: &K, weight: f64, now: Instant) {
        self.put(key, weight, now);
    }

    /// How long until there is `weight` for this key; `None` when there is.
    fn wait(&self, key: &K, weight: f64, now: Instant) -> Option<Duration> {
        let bucket = *self.buckets.get(key)?;
        self.measure.wait(self.measure.refill(bucket, now), weight.min(self.measure.most))
    }

    /// Adds to a bucket, or takes from it what is known to be there.
    fn put(&mut self, key: &K, weight: f64, now: Instant) {
        if !self.buckets.contains_key(key) {
            self.make_room(now);
            self.order.push_back(key.clone());
        }
        let full = self.measure.full(now);
        let bucket = self.buckets.entry(key.clone()).or_insert(full);
        *bucket = self.measure.refill(*bucket, now);
        bucket.left = (bucket.left + weight).min(self.measure.most);
    }

    /// Forgets a key where there is no room for another: one whose bucket is full again, if one is found soon.
    fn make_room(&mut self, now: Instant) {
        if self.buckets.len() < self.keys_max {
            return;
        }
        for look in 1..=LOOKS_MAX {
            let Some(key) = self.order.pop_front() else { return };
            let is_full = |bucket: &Bucket| self.measure.refill(*bucket, now).left >= self.measure.most;
            if look == LOOKS_MAX || self.buckets.get(&key).is_none_or(is_full) {
                self.buckets.remove(&key);
                return;
            }
            self.order.push_back(key);
        }
    }
}

/// The measures of one thing.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// Of all networks together, and of each.
    pub all: Measure,
    pub each: Measure,
    /// Kept for networks that took little of late, for when the measure of all is used up; and how much of it each has.
    pub kept: Measure,
    pub kept_each: Measure,
}

/// Networks remembered.
const NETWORKS_MAX: usize = 4096;

/// What is left of the measures of one thing.
pub struct Shares {
    plan: Plan,
    all: Bucket,
    kept: Bucket,
    each: Buckets<Network>,
    kept_each: Buckets<Network>,
}

/// Whose measure is used up, and how long until there is more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UsedUp {
    /// That of the network itself.
    Own(Duration),
    /// That of all networks together.
    All(Duration),
}

impl UsedUp {
    pub fn wait(self) -> Duration {
        let (UsedUp::Own(wait) | UsedUp::All(wait)) = self;
        wait
    }
}

impl Shares {
    pub fn new(plan: Plan, now: Instant) -> Shares {
        let (each, kept_each) = (Buckets::new(plan.each, NETWORKS_MAX), Buckets::new(plan.kept_each, NETWORKS_MAX));
        Shares { plan, all: plan.all.full(now), kept: plan.kept.full(now), each, kept_each }
    }

    /// Whether this network could take `weight` now.
    pub fn has(&self, network: Network, weight: f64, now: Instant) -> bool {
        let has = |measure: Measure, bucket| measure.wait(measure.refill(bucket, now), weight).is_none();
        let is_kept = || has(self.plan.kept, self.kept) && self.kept_each.wait(&network, weight, now).is_none();
        self.each.wait(&network, weight, now).is_none() && (has(self.plan.all, self.all) || is_kept())
    }

    /// Takes `weight` for this network.
    ///
    /// # Errors
    /// Whose measure is used up. Nothing was taken then.
    pub fn take(&mut self, network: Network, weight: f64, now: Instant) -> Result<(), UsedUp> {
        self.all = self.plan.all.refill(self.all, now);
        self.kept = self.plan.kept.refill(self.kept, now);
        if let Some(wait) = self.each.wait(&network, weight, now) {
            return Err(UsedUp::Own(wait));
        }
        match self.plan.all.wait(self.all, weight) {
            None => self.all.left -= weight,
            Some(wait) if self.plan.kept.wait(self.kept, weight).is_some() => return Err(UsedUp::All(wait)),
            Some(wait) => {
                self.kept_each.take(&network, weight, now).map_err(|own| UsedUp::All(own.min(wait)))?;
                self.kept.left -= weight;
            }
        }
        self.each.put(&network, -weight, now);
        Ok(())
    }

    /// Takes `weight` from the measure of this network alone, even if that is used up. The network then owes `weight` at most.
    pub fn charge(&mut self, network: Network, weight: f64, now: Instant) {
        self.each.put(&network, -weight, now);
        if let Some(bucket) = self.each.buckets.get_mut(&network) {
            bucket.left = bucket.left.max(-weight);
        }
    }

    /// Gives back what was taken: it was not needed.
    pub fn give_back(&mut self, network: Network, weight: f64, now: Instant) {
        self.all = self.plan.all.refill(self.all, now);
        self.all.left = (self.all.left + weight).min(self.plan.all.most);
        self.each.put(&network, weight, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEASURE: Measure = Measure { most: 10.0, per_second: 1.0 };

    #[test]
    fn a_bucket_gives_what_it_holds_and_fills_again() {
        let now = Instant::now();
        let mut buckets = Buckets::new(MEASURE, 100);
        assert_eq!(buckets.take(&"ana", 8.0, now), Ok(()));
        assert_eq!(buckets.take(&"ana", 3.0, now), Err(Duration::from_secs(1)), "two are left");
        assert_eq!(buckets.take(&"ana", 2.0, now), Ok(()));
        assert_eq!(buckets.take(&"ana", 3.0, now + Duration::from_secs(3)), Ok(()));
        assert_eq!(buckets.take(&"bob", 256.0, now), Ok(()), "a caller who has asked nothing is not refused for ever");
        assert!(buckets.take(&"bob", 1.0, now).is_err());
    }

    #[test]
    fn buckets_are_bounded_and_those_are_forgotten_first_that_are_full_again() {
        let now = Instant::now();
        let mut buckets = Buckets::new(MEASURE, 100);
        buckets.take(&0, 10.0, now).unwrap();
        for key in 1..=98 {
            buckets.take(&key, 1.0, now).unwrap();
        }
        let later = now + Duration::from_secs(5);
        for key in 1000..1050 {
            buckets.take(&key, 1.0, later).unwrap();
        }
        assert!(buckets.take(&0, 10.0, later).is_err(), "it is remembered: it has used up its measure");
        for key in 2000..9000 {
            buckets.take(&key, 1.0, later).unwrap();
            assert!(buckets.buckets.len() <= 100 && buckets.order.len() == buckets.buckets.len());
        }
    }

    #[test]
    fn a_network_that_is_charged_waits_for_one_charge_at_most_and_others_do_not() {
        let now = Instant::now();
        let mut shares = Shares::new(Plan { all: MEASURE, each: MEASURE, kept: MEASURE, kept_each: MEASURE }, now);
        (0..100).for_each(|_| shares.charge(None, 3.0, now));
        assert_eq!(shares.take(None, 1.0, now), Err(UsedUp::Own(Duration::from_secs(4))));
        assert_eq!(shares.take(Some([192, 0, 2, 1].into()), 1.0, now), Ok(()));
    }

    #[test]
    fn what_is_given_back_was_never_taken() {
        let now = Instant::now();
        let plan = Plan { all: MEASURE, each: MEASURE, kept: MEASURE, kept_each: MEASURE };
        let mut shares = Shares::new(plan, now);
        for _ in 0..1000 {
            shares.take(None, 1.0, now).unwrap();
            shares.give_back(None, 1.0, now);
        }
        for _ in 0..10 {
            assert!(shares.has(None, 1.0, now));
            shares.take(None, 1.0, now).unwrap();
        }
        assert!(!shares.has(None, 1.0, now) && shares.has(None, 1.0, now + Duration::from_secs(1)));
        assert_eq!(shares.take(None, 1.0, now), Err(UsedUp::Own(Duration::from_secs(1))));
    }
}

//! Token bucket rate limits: a global one, and one for each network.
//!
//! A few networks together can exhaust the global bucket, so there is a reserve for networks that have used little recently.

use crate::network::Network;
use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::time::Duration;
use tokio::time::Instant;

/// The capacity and refill rate of a token bucket.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    pub burst: f64,
    pub per_second: f64,
}

#[derive(Clone, Copy, Debug)]
struct Bucket {
    tokens: f64,
    updated_at: Instant,
}

impl Rate {
    fn full(&self, now: Instant) -> Bucket {
        Bucket { tokens: self.burst, updated_at: now }
    }

    /// Returns the bucket with the tokens that it has gained by `now`.
    fn refill(&self, bucket: Bucket, now: Instant) -> Bucket {
        let elapsed = now.saturating_duration_since(bucket.updated_at).as_secs_f64();
        Bucket { tokens: (bucket.tokens + elapsed * self.per_second).min(self.burst), updated_at: now }
    }

    /// How long until a bucket holds `weight`; `None` when it does.
    fn wait(&self, bucket: Bucket, weight: f64) -> Option<Duration> {
        let missing = weight - bucket.tokens;
        (missing > 0.0).then(|| Duration::try_from_secs_f64(missing / self.per_second).unwrap_or(Duration::MAX))
    }
}

/// One token bucket for each key, all with the same rate. Their number is bounded, and each call examines only a few.
pub struct Buckets<K> {
    rate: Rate,
    keys_max: usize,
    buckets: HashMap<K, Bucket>,
    /// The eviction queue. It has each key once, with the least recently added or probed first.
    order: VecDeque<K>,
}

/// Maximum number of keys that one eviction examines.
const PROBES_MAX: usize = 4;

impl<K: Hash + Eq + Clone> Buckets<K> {
    pub fn new(rate: Rate, keys_max: usize) -> Buckets<K> {
        Buckets { rate, keys_max, buckets: HashMap::new(), order: VecDeque::new() }
    }

    /// Takes `weight` tokens, capped at the bucket's capacity.
    ///
    /// # Errors
    /// If there are too few, returns the time until there are enough.
    pub fn take(&mut self, key: &K, weight: f64, now: Instant) -> Result<(), Duration> {
        self.wait(key, weight, now).map_or(Ok(()), Err)?;
        self.adjust(key, -weight.min(self.rate.burst), now);
        Ok(())
    }

    /// Returns tokens that were taken but not needed.
    pub fn refund(&mut self, key: &K, weight: f64, now: Instant) {
        self.adjust(key, weight, now);
    }

    /// How long until this key has `weight` tokens; `None` if it has them now.
    fn wait(&self, key: &K, weight: f64, now: Instant) -> Option<Duration> {
        let bucket = *self.buckets.get(key)?;
        self.rate.wait(self.rate.refill(bucket, now), weight.min(self.rate.burst))
    }

    /// Adds `weight` tokens, up to the capacity. A negative weight is deducted without checking the balance.
    fn adjust(&mut self, key: &K, weight: f64, now: Instant) {
        if !self.buckets.contains_key(key) {
            self.evict_if_full(now);
            self.order.push_back(key.clone());
        }
        let full = self.rate.full(now);
        let bucket = self.buckets.entry(key.clone()).or_insert(full);
        *bucket = self.rate.refill(*bucket, now);
        bucket.tokens = (bucket.tokens + weight).min(self.rate.burst);
    }

    /// Evicts one key if the table is full, preferring one with a completely refilled bucket.
    fn evict_if_full(&mut self, now: Instant) {
        if self.buckets.len() < self.keys_max {
            return;
        }
        for probe in 1..=PROBES_MAX {
            let Some(key) = self.order.pop_front() else { return };
            let is_full = |bucket: &Bucket| self.rate.refill(*bucket, now).tokens >= self.rate.burst;
            if probe == PROBES_MAX || self.buckets.get(&key).is_none_or(is_full) {
                self.buckets.remove(&key);
                return;
            }
            self.order.push_back(key);
        }
    }
}

/// The rate limits for one resource.
#[derive(Clone, Copy, Debug)]
pub struct NetworkLimits {
    /// The limit for all networks together.
    pub global: Rate,
    pub per_network: Rate,
    /// Used when `global` is exhausted. `reserve_per_network` caps one network's part of it.
    pub reserve: Rate,
    pub reserve_per_network: Rate,
}

/// Maximum number of networks that are tracked.
const NETWORKS_MAX: usize = 4096;

/// Enforces [`NetworkLimits`] for one resource.
pub struct NetworkLimiter {
    limits: NetworkLimits,
    global: Bucket,
    reserve: Bucket,
    per_network: Buckets<Network>,
    reserve_per_network: Buckets<Network>,
}

/// Which limit was reached, and how long to wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exhausted {
    /// The limit of the caller's network.
    Network(Duration),
    /// The limit for all networks together.
    Global(Duration),
}

impl Exhausted {
    pub fn wait(self) -> Duration {
        let (Exhausted::Network(wait) | Exhausted::Global(wait)) = self;
        wait
    }
}

impl NetworkLimiter {
    pub fn new(limits: NetworkLimits, now: Instant) -> NetworkLimiter {
        let per_network = Buckets::new(limits.per_network, NETWORKS_MAX);
        let reserve_per_network = Buckets::new(limits.reserve_per_network, NETWORKS_MAX);
        NetworkLimiter {
            limits,
            global: limits.global.full(now),
            reserve: limits.reserve.full(now),
            per_network,
            reserve_per_network,
        }
    }

    /// Whether this network could take `weight` now.
    pub fn can_take(&self, network: Network, weight: f64, now: Instant) -> bool {
        let has = |rate: Rate, bucket| rate.wait(rate.refill(bucket, now), weight).is_none();
        let has_reserve =
            || has(self.limits.reserve, self.reserve) && self.reserve_per_network.wait(&network, weight, now).is_none();
        self.per_network.wait(&network, weight, now).is_none() && (has(self.limits.global, self.global) || has_reserve())
    }

    /// Takes `weight` tokens for this network.
    ///
    /// # Errors
    /// If a limit is reached. No tokens are taken then.
    pub fn take(&mut self, network: Network, weight: f64, now: Instant) -> Result<(), Exhausted> {
        self.global = self.limits.global.refill(self.global, now);
        self.reserve = self.limits.reserve.refill(self.reserve, now);
        if let Some(wait) = self.per_network.wait(&network, weight, now) {
            return Err(Exhausted::Network(wait));
        }
        match self.limits.global.wait(self.global, weight) {
            None => self.global.tokens -= weight,
            Some(wait) if self.limits.reserve.wait(self.reserve, weight).is_some() => return Err(Exhausted::Global(wait)),
            Some(wait) => {
                self.reserve_per_network.take(&network, weight, now).map_err(|own| Exhausted::Global(own.min(wait)))?;
                self.reserve.tokens -= weight;
            }
        }
        self.per_network.adjust(&network, -weight, now);
        Ok(())
    }

    /// Deducts `weight` from this network's bucket only, even if it is empty. The debt is capped at `weight`.
    pub fn charge(&mut self, network: Network, weight: f64, now: Instant) {
        self.per_network.adjust(&network, -weight, now);
        if let Some(bucket) = self.per_network.buckets.get_mut(&network) {
            bucket.tokens = bucket.tokens.max(-weight);
        }
    }

    /// Returns tokens that were taken but not needed.
    pub fn refund(&mut self, network: Network, weight: f64, now: Instant) {
        self.global = self.limits.global.refill(self.global, now);
        self.global.tokens = (self.global.tokens + weight).min(self.limits.global.burst);
        self.per_network.adjust(&network, weight, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEASURE: Rate = Rate { burst: 10.0, per_second: 1.0 };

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
        let mut shares = NetworkLimiter::new(
            NetworkLimits { global: MEASURE, per_network: MEASURE, reserve: MEASURE, reserve_per_network: MEASURE },
            now,
        );
        (0..100).for_each(|_| shares.charge(None, 3.0, now));
        assert_eq!(shares.take(None, 1.0, now), Err(Exhausted::Network(Duration::from_secs(4))));
        assert_eq!(shares.take(Some([192, 0, 2, 1].into()), 1.0, now), Ok(()));
    }

    #[test]
    fn what_is_given_back_was_never_taken() {
        let now = Instant::now();
        let plan = NetworkLimits { global: MEASURE, per_network: MEASURE, reserve: MEASURE, reserve_per_network: MEASURE };
        let mut shares = NetworkLimiter::new(plan, now);
        for _ in 0..1000 {
            shares.take(None, 1.0, now).unwrap();
            shares.refund(None, 1.0, now);
        }
        for _ in 0..10 {
            assert!(shares.can_take(None, 1.0, now));
            shares.take(None, 1.0, now).unwrap();
        }
        assert!(!shares.can_take(None, 1.0, now) && shares.can_take(None, 1.0, now + Duration::from_secs(1)));
        assert_eq!(shares.take(None, 1.0, now), Err(Exhausted::Network(Duration::from_secs(1))));
    }
}

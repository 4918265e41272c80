//! Concurrency limits for unauthenticated clients: a fixed number of slots in total, and a cap for each network.
//!
//! A new client always gets a slot. If the pool is full, the network with the most slots loses its oldest idle one, or else its
//! oldest. So one network can never lock others out.

use crate::network::Network;
use futures::task::AtomicWaker;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::Instant;

/// The slots for one kind of resource.
pub struct SlotPool {
    capacity: usize,
    per_network: usize,
    state: Mutex<PoolState>,
}

#[derive(Default)]
struct PoolState {
    last_id: u64,
    /// Keyed by id, which is the order of arrival.
    entries: BTreeMap<u64, PoolEntry>,
    /// The number of slots that each network holds. Invariant: none is 0.
    by_network: HashMap<Network, usize>,
}

struct PoolEntry {
    network: Network,
    slot: Arc<Slot>,
}

/// The state that the pool shares with the holder of a slot.
pub struct Slot {
    /// Set when the holder must release the slot.
    is_closed: AtomicBool,
    waker: AtomicWaker,
    /// The number of operations in progress.
    in_flight: AtomicU32,
    /// When the slot was acquired, or its last operation finished.
    idle_since: Mutex<Instant>,
    /// Set once the holder has authenticated.
    is_authenticated: AtomicBool,
}

/// Releases its slot when dropped.
pub struct SlotGuard {
    id: u64,
    pool: Arc<SlotPool>,
    slot: Arc<Slot>,
}

/// Marks a slot as busy until dropped.
pub struct BusyGuard(Arc<Slot>);

impl SlotPool {
    /// Creates `capacity` slots, of which one network may hold at most `per_network`.
    pub fn new(capacity: usize, per_network: usize) -> Arc<SlotPool> {
        Arc::new(SlotPool { capacity: capacity.max(1), per_network: per_network.max(1), state: Mutex::default() })
    }

    /// Acquires a slot, evicting another holder if necessary.
    pub fn acquire(self: &Arc<Self>, network: Network) -> SlotGuard {
        let mut state = self.state.lock();
        if state.by_network.get(&network).is_some_and(|count| *count >= self.per_network) {
            state.evict_from(network);
        } else if state.entries.len() >= self.capacity {
            state.evict_one();
        }
        state.last_id += 1;
        let id = state.last_id;
        let slot = Arc::new(Slot::new());
        state.entries.insert(id, PoolEntry { network, slot: slot.clone() });
        *state.by_network.entry(network).or_default() += 1;
        drop(state);
        SlotGuard { id, pool: self.clone(), slot }
    }

    /// Evicts one holder from the network with the most slots, to free resources.
    pub fn evict_one(&self) {
        self.state.lock().evict_one();
    }

    /// Evicts all holders that have been idle for at least `timeout`.
    pub fn evict_idle(&self, timeout: Duration, now: Instant) {
        let mut state = self.state.lock();
        let is_idle = |slot: &Slot| !slot.is_busy() && now.saturating_duration_since(*slot.idle_since.lock()) >= timeout;
        let idle: Vec<u64> = state.entries.iter().filter(|(_, entry)| is_idle(&entry.slot)).map(|(id, _)| *id).collect();
        idle.into_iter().for_each(|id| state.evict(id));
    }
}

impl PoolState {
    fn evict_one(&mut self) {
        let max_count = self.by_network.values().max().copied();
        // On a tie, choose the network with the oldest slot.
        let fullest =
            self.entries.values().map(|entry| entry.network).find(|network| self.by_network.get(network).copied() == max_count);
        if let Some(network) = fullest {
            self.evict_from(network);
        }
    }

    fn evict_from(&mut self, network: Network) {
        let mut candidates = self.entries.iter().filter(|(_, entry)| entry.network == network);
        let oldest = candidates.clone().find(|(_, entry)| !entry.slot.is_busy()).or_else(|| candidates.next()).map(|(id, _)| *id);
        if let Some(id) = oldest {
            self.evict(id);
        }
    }

    fn evict(&mut self, id: u64) {
        if let Some(entry) = self.remove(id) {
            entry.slot.close();
        }
    }

    fn remove(&mut self, id: u64) -> Option<PoolEntry> {
        let entry = self.entries.remove(&id)?;
        match self.by_network.get_mut(&entry.network) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.by_network.remove(&entry.network)),
        }
        Some(entry)
    }
}

impl SlotGuard {
    pub fn slot(&self) -> &Arc<Slot> {
        &self.slot
    }

    /// Waits until the slot is closed, as by an eviction.
    pub async fn closed(&self) {
        std::future::poll_fn(|context| self.slot.poll_closed(context)).await;
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        drop(self.pool.state.lock().remove(self.id));
    }
}

impl Slot {
    fn new() -> Slot {
        Slot {
            is_closed: AtomicBool::new(false),
            waker: AtomicWaker::new(),
            in_flight: AtomicU32::new(0),
            idle_since: Mutex::new(Instant::now()),
            is_authenticated: AtomicBool::new(false),
        }
    }

    /// Signals the holder to release the slot.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Whether the holder has been signalled to release the slot.
    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Ready once the slot is closed. Only the task that polled last is woken.
    pub fn poll_closed(&self, context: &Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        if self.is_closed() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Registers an operation, which lasts until the guard is dropped.
    pub fn begin(self: &Arc<Self>) -> BusyGuard {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        BusyGuard(self.clone())
    }

    /// The number of operations in progress.
    pub fn in_flight(&self) -> u32 {
        self.in_flight.load(Ordering::Relaxed)
    }

    /// Marks the slot as busy permanently.
    pub fn stay_busy(&self) {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
    }

    pub fn is_authenticated(&self) -> bool {
        self.is_authenticated.load(Ordering::Relaxed)
    }

    /// Marks the holder as authenticated. Returns true the first time.
    pub fn mark_authenticated(&self) -> bool {
        !self.is_authenticated() && !self.is_authenticated.swap(true, Ordering::Relaxed)
    }

    pub fn is_busy(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) > 0
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        *self.0.idle_since.lock() = Instant::now();
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(last: u8) -> Network {
        Some(std::net::IpAddr::from([192, 0, 2, last]))
    }

    fn is_over(place: &SlotGuard) -> bool {
        place.slot.is_closed.load(Ordering::Relaxed)
    }

    #[test]
    fn the_third_of_one_network_takes_the_place_of_its_first_and_another_network_gets_in() {
        let places = SlotPool::new(16, 2);
        let [first, second, third] = [1, 1, 1].map(|last| places.acquire(network(last)));
        assert_eq!([&first, &second, &third].map(is_over), [true, false, false]);
        let other = places.acquire(network(2));
        assert_eq!([&second, &third, &other].map(is_over), [false; 3]);
        drop((first, second));
        drop(places.acquire(network(1)));
        assert!(!is_over(&third), "one was free");
    }

    #[test]
    fn the_network_with_the_most_gives_one_up_when_all_are_taken() {
        let places = SlotPool::new(4, 3);
        let one: Vec<SlotGuard> = (0..3).map(|_| places.acquire(network(1))).collect();
        let two = places.acquire(network(2));
        let three = places.acquire(network(3));
        assert_eq!(one.iter().map(is_over).collect::<Vec<_>>(), [true, false, false]);
        let many: Vec<SlotGuard> = (10..200).map(|last| places.acquire(network(last))).collect();
        assert!(is_over(&two) && is_over(&three));
        assert_eq!(many.iter().filter(|place| !is_over(place)).count(), 4);
    }

    #[test]
    fn a_place_where_something_is_under_way_is_taken_last() {
        let places = SlotPool::new(2, 2);
        let first = places.acquire(network(1));
        let second = places.acquire(network(1));
        let working = first.slot.begin();
        let third = places.acquire(network(1));
        assert!(is_over(&second) && !is_over(&first));
        let _also = third.slot.begin();
        let _fourth = places.acquire(network(1));
        assert!(is_over(&first), "both are at work: the oldest");
        drop(working);
    }

    #[test]
    fn a_place_that_lies_idle_is_taken_back() {
        let places = SlotPool::new(4, 4);
        let minute = Duration::from_secs(60);
        let idle = places.acquire(None);
        let busy = places.acquire(None);
        let working = busy.slot.begin();
        places.evict_idle(minute, Instant::now() + minute);
        assert!(is_over(&idle) && !is_over(&busy));
        drop(working);
        places.evict_idle(minute, Instant::now());
        assert!(!is_over(&busy), "it was at work a moment ago");
        drop((idle, busy));
        assert!(places.state.lock().by_network.is_empty());
    }
}

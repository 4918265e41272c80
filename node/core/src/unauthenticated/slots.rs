//! Places for strangers: a set number for all of them together, and a share for each network.
//!
//! A newcomer always gets a place. When there is none left, the network that has the most gives up one: one that lies idle if it has
//! such, and the oldest of those. So what one network holds on to never keeps others out.

use crate::network::Network;
use futures::task::AtomicWaker;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::Instant;

/// Places of one kind.
pub struct SlotPool {
    capacity: usize,
    per_network: usize,
    state: Mutex<PoolState>,
}

#[derive(Default)]
struct PoolState {
    last_id: u64,
    /// By the order in which they came.
    entries: BTreeMap<u64, PoolEntry>,
    /// How many each network has. Invariant: none is 0.
    by_network: HashMap<Network, usize>,
}

struct PoolEntry {
    network: Network,
    slot: Arc<Slot>,
}

/// What the holder of a place is told, and what it tells.
pub struct Slot {
    /// Set when the holder is to leave.
    is_closed: AtomicBool,
    waker: AtomicWaker,
    /// How much is under way there.
    in_flight: AtomicU32,
    /// Since when nothing is.
    idle_since: Mutex<Instant>,
    /// Set when the holder has turned out to be no stranger.
    is_authenticated: AtomicBool,
}

/// A place, until it is dropped.
pub struct SlotGuard {
    id: u64,
    pool: Arc<SlotPool>,
    slot: Arc<Slot>,
}

/// Something under way at a seat, until it is dropped.
pub struct BusyGuard(Arc<Slot>);

impl SlotPool {
    /// `all` places, of which one network has `each` at most.
    pub fn new(capacity: usize, per_network: usize) -> Arc<SlotPool> {
        Arc::new(SlotPool { capacity: capacity.max(1), per_network: per_network.max(1), state: Mutex::default() })
    }

    /// Takes a place, if need be that of another.
    pub fn acquire(self: &Arc<Self>, network: Network) -> SlotGuard {
        let mut state = self.state.lock();
        if state.by_network.get(&network).is_some_and(|count| *count >= self.per_network) {
            state.evict_from(network);
        } else if state.entries.len() >= self.capacity {
            state.evict_one();
        }
        state.last_id += 1;
        let (id, slot) = (state.last_id, Arc::new(Slot::new()));
        state.entries.insert(id, PoolEntry { network, slot: slot.clone() });
        *state.by_network.entry(network).or_default() += 1;
        drop(state);
        SlotGuard { id, pool: self.clone(), slot }
    }

    /// Has one of them leave: room is needed for something else.
    pub fn evict_one(&self) {
        self.state.lock().evict_one();
    }

    /// Has all leave where nothing was under way for so long.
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
        // Of several networks with as many, the one that came first.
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

    /// Waits until the place is needed for another.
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

    /// Has its holder leave.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Whether its holder is to leave, or has left.
    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Ready once the holder is to leave. One task at a time is woken.
    pub fn poll_closed(&self, context: &Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        if self.is_closed() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Something is under way here now.
    pub fn begin(self: &Arc<Self>) -> BusyGuard {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        BusyGuard(self.clone())
    }

    /// How much is under way here.
    pub fn in_flight(&self) -> u32 {
        self.in_flight.load(Ordering::Relaxed)
    }

    /// Something is under way here until the end.
    pub fn stay_busy(&self) {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
    }

    pub fn is_authenticated(&self) -> bool {
        self.is_authenticated.load(Ordering::Relaxed)
    }

    /// Its holder is no stranger from now on; whether it was one before.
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
        let (first, second) = (places.acquire(network(1)), places.acquire(network(1)));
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
        let (places, minute) = (SlotPool::new(4, 4), Duration::from_secs(60));
        let (idle, busy) = (places.acquire(None), places.acquire(None));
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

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
pub struct Places {
    all: usize,
    each: usize,
    taken: Mutex<Taken>,
}

#[derive(Default)]
struct Taken {
    next: u64,
    /// By the order in which they came.
    guests: BTreeMap<u64, Guest>,
    /// How many each network has. Invariant: none is 0.
    by_network: HashMap<Network, usize>,
}

struct Guest {
    network: Network,
    seat: Arc<Seat>,
}

/// What the holder of a place is told, and what it tells.
pub struct Seat {
    /// Set when the holder is to leave.
    is_over: AtomicBool,
    holder: AtomicWaker,
    /// How much is under way there.
    busy: AtomicU32,
    /// Since when nothing is.
    idle_since: Mutex<Instant>,
    /// Set when the holder has turned out to be no stranger.
    is_known: AtomicBool,
}

/// A place, until it is dropped.
pub struct Place {
    id: u64,
    places: Arc<Places>,
    seat: Arc<Seat>,
}

/// Something under way at a seat, until it is dropped.
pub struct Busy(Arc<Seat>);

impl Places {
    /// `all` places, of which one network has `each` at most.
    pub fn new(all: usize, each: usize) -> Arc<Places> {
        Arc::new(Places { all: all.max(1), each: each.max(1), taken: Mutex::default() })
    }

    /// Takes a place, if need be that of another.
    pub fn enter(self: &Arc<Self>, network: Network) -> Place {
        let mut taken = self.taken.lock();
        if taken.by_network.get(&network).is_some_and(|own| *own >= self.each) {
            taken.ask_out(network);
        } else if taken.guests.len() >= self.all {
            taken.ask_one_out();
        }
        taken.next += 1;
        let (id, seat) = (taken.next, Arc::new(Seat::new()));
        taken.guests.insert(id, Guest { network, seat: seat.clone() });
        *taken.by_network.entry(network).or_default() += 1;
        drop(taken);
        Place { id, places: self.clone(), seat }
    }

    /// Has one of them leave: room is needed for something else.
    pub fn ask_one_out(&self) {
        self.taken.lock().ask_one_out();
    }

    /// Has all leave where nothing was under way for so long.
    pub fn end_idle(&self, longest: Duration, now: Instant) {
        let mut taken = self.taken.lock();
        let is_idle = |seat: &Seat| !seat.is_busy() && now.saturating_duration_since(*seat.idle_since.lock()) >= longest;
        let idle: Vec<u64> = taken.guests.iter().filter(|(_, guest)| is_idle(&guest.seat)).map(|(id, _)| *id).collect();
        idle.into_iter().for_each(|id| taken.tell_to_leave(id));
    }
}

impl Taken {
    fn ask_one_out(&mut self) {
        let most = self.by_network.values().max().copied();
        // Of several networks with as many, the one that came first.
        let fullest =
            self.guests.values().map(|guest| guest.network).find(|network| self.by_network.get(network).copied() == most);
        if let Some(network) = fullest {
            self.ask_out(network);
        }
    }

    fn ask_out(&mut self, network: Network) {
        let mut own = self.guests.iter().filter(|(_, guest)| guest.network == network);
        let oldest = own.clone().find(|(_, guest)| !guest.seat.is_busy()).or_else(|| own.next()).map(|(id, _)| *id);
        if let Some(id) = oldest {
            self.tell_to_leave(id);
        }
    }

    fn tell_to_leave(&mut self, id: u64) {
        if let Some(guest) = self.remove(id) {
            guest.seat.end();
        }
    }

    fn remove(&mut self, id: u64) -> Option<Guest> {
        let guest = self.guests.remove(&id)?;
        match self.by_network.get_mut(&guest.network) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.by_network.remove(&guest.network)),
        }
        Some(guest)
    }
}

impl Place {
    pub fn seat(&self) -> &Arc<Seat> {
        &self.seat
    }

    /// Waits until the place is needed for another.
    pub async fn is_over(&self) {
        std::future::poll_fn(|context| self.seat.poll_over(context)).await;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        drop(self.places.taken.lock().remove(self.id));
    }
}

impl Seat {
    fn new() -> Seat {
        Seat {
            is_over: AtomicBool::new(false),
            holder: AtomicWaker::new(),
            busy: AtomicU32::new(0),
            idle_since: Mutex::new(Instant::now()),
            is_known: AtomicBool::new(false),
        }
    }

    /// Has its holder leave.
    pub fn end(&self) {
        self.is_over.store(true, Ordering::Release);
        self.holder.wake();
    }

    /// Whether its holder is to leave, or has left.
    pub fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }

    /// Ready once the holder is to leave. One task at a time is woken.
    pub fn poll_over(&self, context: &Context<'_>) -> Poll<()> {
        self.holder.register(context.waker());
        if self.is_over() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Something is under way here now.
    pub fn begin(self: &Arc<Self>) -> Busy {
        self.busy.fetch_add(1, Ordering::Relaxed);
        Busy(self.clone())
    }

    /// How much is under way here.
    pub fn under_way(&self) -> u32 {
        self.busy.load(Ordering::Relaxed)
    }

    /// Something is under way here until the end.
    pub fn stay_busy(&self) {
        self.busy.fetch_add(1, Ordering::Relaxed);
    }

    pub fn is_known(&self) -> bool {
        self.is_known.load(Ordering::Relaxed)
    }

    /// Its holder is no stranger from now on; whether it was one before.
    pub fn becomes_known(&self) -> bool {
        !self.is_known() && !self.is_known.swap(true, Ordering::Relaxed)
    }

    pub fn is_busy(&self) -> bool {
        self.busy.load(Ordering::Relaxed) > 0
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        *self.0.idle_since.lock() = Instant::now();
        self.0.busy.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(last: u8) -> Network {
        Some(std::net::IpAddr::from([192, 0, 2, last]))
    }

    fn is_over(place: &Place) -> bool {
        place.seat.is_over.load(Ordering::Relaxed)
    }

    #[test]
    fn the_third_of_one_network_takes_the_place_of_its_first_and_another_network_gets_in() {
        let places = Places::new(16, 2);
        let [first, second, third] = [1, 1, 1].map(|last| places.enter(network(last)));
        assert_eq!([&first, &second, &third].map(is_over), [true, false, false]);
        let other = places.enter(network(2));
        assert_eq!([&second, &third, &other].map(is_over), [false; 3]);
        drop((first, second));
        drop(places.enter(network(1)));
        assert!(!is_over(&third), "one was free");
    }

    #[test]
    fn the_network_with_the_most_gives_one_up_when_all_are_taken() {
        let places = Places::new(4, 3);
        let one: Vec<Place> = (0..3).map(|_| places.enter(network(1))).collect();
        let two = places.enter(network(2));
        let three = places.enter(network(3));
        assert_eq!(one.iter().map(is_over).collect::<Vec<_>>(), [true, false, false]);
        let many: Vec<Place> = (10..200).map(|last| places.enter(network(last))).collect();
        assert!(is_over(&two) && is_over(&three));
        assert_eq!(many.iter().filter(|place| !is_over(place)).count(), 4);
    }

    #[test]
    fn a_place_where_something_is_under_way_is_taken_last() {
        let places = Places::new(2, 2);
        let (first, second) = (places.enter(network(1)), places.enter(network(1)));
        let working = first.seat.begin();
        let third = places.enter(network(1));
        assert!(is_over(&second) && !is_over(&first));
        let _also = third.seat.begin();
        let _fourth = places.enter(network(1));
        assert!(is_over(&first), "both are at work: the oldest");
        drop(working);
    }

    #[test]
    fn a_place_that_lies_idle_is_taken_back() {
        let (places, minute) = (Places::new(4, 4), Duration::from_secs(60));
        let (idle, busy) = (places.enter(None), places.enter(None));
        let working = busy.seat.begin();
        places.end_idle(minute, Instant::now() + minute);
        assert!(is_over(&idle) && !is_over(&busy));
        drop(working);
        places.end_idle(minute, Instant::now());
        assert!(!is_over(&busy), "it was at work a moment ago");
        drop((idle, busy));
        assert!(places.taken.lock().by_network.is_empty());
    }
}

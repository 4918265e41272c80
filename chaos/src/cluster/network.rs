//! The network between the nodes: a switch in this program, with a tap in each node's namespace.
//!
//! Every Ethernet frame between nodes, or between clients and nodes, passes through the switch. It can therefore cut a link in
//! one direction, and drop, delay, reorder or duplicate frames, under the real TCP and TLS stacks. It needs only `/dev/net/tun`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    fs::File,
    io::{Read, Write},
    os::{fd::AsRawFd, unix::fs::OpenOptionsExt},
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::host::NETWORK_REMEDY;
use crate::error::RunError;

/// `TUNSETIFF`, which is `_IOW('T', 202, int)`.
const TUNSETIFF: libc::c_ulong = 0x4004_54ca;
const IFF_TAP: i16 = 0x0002;
const IFF_NO_PI: i16 = 0x1000;
/// Large frames, so that few are needed.
pub(crate) const MTU: usize = 9_000;
const FRAME_BYTES_MAX: usize = MTU + 64;
/// The capacity of the delay queue. Further frames are dropped.
const DELAYED_FRAMES_MAX: usize = 20_000;
/// Limits how long the switch takes to notice a new tap or a stop request.
const POLL_TIMEOUT: Duration = Duration::from_millis(10);
/// How many frames are read from one tap before the next tap is served.
const FRAMES_PER_TURN: usize = 64;

/// A port of the switch. Port 0 is the clients' side. The port of a removed node is used again, because node ids are unbounded.
pub(crate) type Port = u8;

/// Stands for the clients' side wherever a node id is expected.
pub(crate) const CLIENTS: u64 = 0;
/// The highest port for a node. The upper half of the subnet has their second addresses.
pub(super) const PORT_MAX: Port = 126;

/// What happens to frames from one port to another.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Link {
    /// Drops every frame.
    pub(crate) cut: bool,
    /// Delays every frame by this much.
    pub(crate) delay: Duration,
    /// Adds a random delay of up to this much to each frame, which reorders frames.
    pub(crate) jitter: Duration,
    pub(crate) loss_percent: u32,
    pub(crate) duplicate_percent: u32,
}

/// Counters that the switch thread updates.
#[derive(Debug, Default)]
pub(crate) struct AtomicFrameCounts {
    passed: AtomicU64,
    lost: AtomicU64,
    delayed: AtomicU64,
    duplicated: AtomicU64,
}

/// A snapshot of the counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FrameCounts {
    pub(crate) passed: u64,
    pub(crate) lost: u64,
    pub(crate) delayed: u64,
    pub(crate) duplicated: u64,
}

impl FrameCounts {
    pub(crate) fn since(self, before: FrameCounts) -> FrameCounts {
        FrameCounts {
            passed: self.passed - before.passed,
            lost: self.lost - before.lost,
            delayed: self.delayed - before.delayed,
            duplicated: self.duplicated - before.duplicated,
        }
    }
}

type Links = BTreeMap<(Port, Port), Link>;

/// A handle to the switch thread. Dropping it stops the thread and removes the taps.
#[derive(Debug)]
pub(crate) struct Network {
    /// The port of each connected node, by id.
    ports: Mutex<BTreeMap<u64, Port>>,
    links: Arc<Mutex<Links>>,
    counts: Arc<AtomicFrameCounts>,
    taps: Option<mpsc::Sender<(Port, File)>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Network {
    /// A switch without taps.
    pub(crate) fn new(seed: u64) -> Network {
        let (taps, plugged) = mpsc::channel();
        let links = Arc::<Mutex<Links>>::default();
        let counts = Arc::<AtomicFrameCounts>::default();
        let stop = Arc::<AtomicBool>::default();
        let switch = Switch {
            links: links.clone(),
            counts: counts.clone(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            taps: BTreeMap::new(),
            delayed_frames: BinaryHeap::new(),
            sequence: 0,
        };
        let stopped = stop.clone();
        let thread = std::thread::spawn(move || switch.run(&plugged, &stopped));
        Network { ports: Mutex::default(), links, counts, taps: Some(taps), stop, thread: Some(thread) }
    }

    /// Creates the tap device `name` and connects it to `port`, for the node `id`. It replaces an earlier tap on that port.
    pub(crate) fn plug(&self, id: u64, port: Port, name: &str) -> Result<(), RunError> {
        let tap = tap(name)
            .map_err(RunError::io("create a tap with", Path::new("/dev/net/tun")))
            .map_err(RunError::harness(NETWORK_REMEDY))?;
        self.ports().insert(id, port);
        let sent = self.taps.as_ref().and_then(|sender| sender.send((port, tap)).ok());
        sent.ok_or("the virtual switch has stopped").map_err(RunError::harness("Please report this bug in holdfast-chaos."))
    }

    /// Frees the port of a removed node, and restores its links for the next node on that port.
    pub(crate) fn unplug(&self, id: u64) {
        if let Some(port) = self.ports().remove(&id) {
            self.links.lock().unwrap_or_else(PoisonError::into_inner).retain(|(from, to), _| *from != port && *to != port);
        }
    }

    /// The lowest port that no node uses.
    pub(crate) fn free_port(&self) -> Option<Port> {
        let ports = self.ports();
        (1..=PORT_MAX).find(|port| !ports.values().any(|used| used == port))
    }

    fn ports(&self) -> MutexGuard<'_, BTreeMap<u64, Port>> {
        self.ports.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the link from one node to another, in this direction. Does nothing if either has been removed.
    pub(crate) fn set(&self, from: u64, to: u64, link: Link) {
        let ports = self.ports();
        if let (Some(from), Some(to)) = (ports.get(&from), ports.get(&to)) {
            self.links.lock().unwrap_or_else(PoisonError::into_inner).insert((*from, *to), link);
        }
    }

    /// Restores every link.
    pub(crate) fn heal(&self) {
        self.links.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    pub(crate) fn frame_counts(&self) -> FrameCounts {
        let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let AtomicFrameCounts { passed, lost, delayed, duplicated } = &*self.counts;
        FrameCounts { passed: count(passed), lost: count(lost), delayed: count(delayed), duplicated: count(duplicated) }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        self.taps = None;
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, there is nothing left to stop.
            let _ = thread.join();
        }
    }
}

/// The MAC address of a port's tap. Its last byte is the port, so the switch needs no address learning.
pub(crate) fn mac(port: Port) -> String {
    format!("02:48:46:00:00:{port:02x}")
}

#[repr(C)]
struct InterfaceRequest {
    name: [u8; 16],
    flags: i16,
    rest: [u8; 22],
}

#[allow(unsafe_code)]
fn tap(name: &str) -> std::io::Result<File> {
    let file = File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open("/dev/net/tun")?;
    let mut request = InterfaceRequest { name: [0; 16], flags: IFF_TAP | IFF_NO_PI, rest: [0; 22] };
    for (to, from) in request.name.iter_mut().take(15).zip(name.bytes()) {
        *to = from;
    }
    // SAFETY: the descriptor is open, and the kernel reads and writes one `ifreq`, which has the same 40 bytes as `request`.
    let done = unsafe { libc::ioctl(file.as_raw_fd(), TUNSETIFF, &raw mut request) };
    if done == 0 { Ok(file) } else { Err(std::io::Error::last_os_error()) }
}

/// Ordered by due time, and then by arrival.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DelayedFrame {
    due: Instant,
    sequence: u64,
    to: Port,
    frame: Vec<u8>,
}

struct Switch {
    links: Arc<Mutex<Links>>,
    counts: Arc<AtomicFrameCounts>,
    rng: ChaCha8Rng,
    taps: BTreeMap<Port, File>,
    delayed_frames: BinaryHeap<Reverse<DelayedFrame>>,
    sequence: u64,
}

impl Switch {
    fn run(mut self, plugged: &mpsc::Receiver<(Port, File)>, stop: &AtomicBool) {
        let mut buffer = vec![0; FRAME_BYTES_MAX];
        while !stop.load(Ordering::Relaxed) {
            self.taps.extend(plugged.try_iter());
            self.deliver_due();
            let ready = self.wait();
            let links = self.links.lock().unwrap_or_else(PoisonError::into_inner).clone();
            for port in ready {
                for _ in 0..FRAMES_PER_TURN {
                    let Some(Ok(length)) = self.taps.get(&port).map(|mut tap| tap.read(&mut buffer)) else { break };
                    self.route(port, &buffer[..length], &links);
                }
            }
        }
    }

    /// Returns the readable ports. Returns none after the poll timeout, or when a delayed frame is due.
    fn wait(&mut self) -> Vec<Port> {
        let due = self.delayed_frames.peek().map(|Reverse(first)| first.due.saturating_duration_since(Instant::now()));
        let timeout = due.unwrap_or(POLL_TIMEOUT).min(POLL_TIMEOUT);
        let timeout = Timespec { tv_sec: 0, tv_nsec: i64::from(timeout.subsec_nanos()) };
        let mut poll_fds: Vec<PollFd<'_>> = self.taps.values().map(|tap| PollFd::new(tap, PollFlags::IN)).collect();
        if poll(&mut poll_fds, Some(&timeout)).is_err() {
            return Vec::new();
        }
        let with = |flag| -> Vec<Port> {
            self.taps
                .keys()
                .zip(&poll_fds)
                .filter(|(_, poll_fds)| poll_fds.revents().contains(flag))
                .map(|(port, _)| *port)
                .collect()
        };
        let ready = with(PollFlags::IN);
        let removed = with(PollFlags::ERR);
        // A removed node's tap is destroyed with its namespace, and would make every poll return at once.
        self.taps.retain(|port, _| !removed.contains(port));
        ready
    }

    fn route(&mut self, from: Port, frame: &[u8], links: &Links) {
        let Some(target) = frame.get(..6) else { return };
        // Broadcasts (ARP) go to every port. Multicast frames are dropped.
        let is_broadcast = target == [0xff; 6];
        let ports: Vec<Port> = match target {
            [0x02, 0x48, 0x46, 0, 0, port] => vec![*port],
            _ if is_broadcast => self.taps.keys().copied().collect(),
            _ => Vec::new(),
        };
        for to in ports.into_iter().filter(|to| *to != from) {
            self.forward(to, frame, links.get(&(from, to)).copied().unwrap_or_default());
        }
    }

    fn forward(&mut self, to: Port, frame: &[u8], link: Link) {
        if link.cut || self.happens(link.loss_percent) || self.delayed_frames.len() >= DELAYED_FRAMES_MAX {
            self.counts.lost.fetch_add(1, Ordering::Relaxed);
            return;
        }
        let copies = if self.happens(link.duplicate_percent) { 2 } else { 1 };
        if copies == 2 {
            self.counts.duplicated.fetch_add(1, Ordering::Relaxed);
        }
        for _ in 0..copies {
            let wait = link.delay + link.jitter.mul_f64(self.rng.random());
            if wait.is_zero() {
                self.counts.passed.fetch_add(1, Ordering::Relaxed);
                self.send(to, frame);
            } else {
                self.counts.delayed.fetch_add(1, Ordering::Relaxed);
                self.sequence += 1;
                let due = Instant::now() + wait;
                self.delayed_frames.push(Reverse(DelayedFrame { due, sequence: self.sequence, to, frame: frame.to_vec() }));
            }
        }
    }

    fn happens(&mut self, percent: u32) -> bool {
        percent > 0 && self.rng.random_range(0..100) < percent
    }

    fn deliver_due(&mut self) {
        let now = Instant::now();
        while self.delayed_frames.peek().is_some_and(|Reverse(first)| first.due <= now) {
            if let Some(Reverse(DelayedFrame { to, frame, .. })) = self.delayed_frames.pop() {
                self.counts.passed.fetch_add(1, Ordering::Relaxed);
                self.send(to, &frame);
            }
        }
    }

    fn send(&self, to: Port, frame: &[u8]) {
        if let Some(mut tap) = self.taps.get(&to) {
            // A full queue or an interface that is down drops the frame, as in a real network.
            let _ = tap.write(frame);
        }
    }
}

//! Protected memory for keys: pages that are locked in RAM, excluded from core dumps and not inherited by child processes.
//!
//! All keys of a process share these pages, in 32-byte slots. Pages are mapped on demand and never unmapped; a freed slot is
//! zeroed and reused. Allocating or freeing is a pop or a push under one lock, tens of nanoseconds, so even short-lived data keys
//! are stored here. No unsafe code is needed: pages are leaked on purpose, which makes their slots disjoint `'static` borrows.
//!
//! If locking fails (`RLIMIT_MEMLOCK`), the soft limit is raised to the hard one, and if it still fails, the page is used
//! unlocked. Beyond [`KEYS_MAX`] keys, or if mapping fails, keys go on the heap. Neither fallback is an error, and
//! [`memory_protection`] reports both.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use memmap2::MmapMut;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use zeroize::Zeroize as _;

/// Bytes in a key.
pub const KEY_BYTES: usize = 32;
/// Bytes that are mapped at once: whole pages, because a partly used one counts fully as locked memory. On arm64 a page has up to 64 KiB.
const CHUNK_BYTES: usize = if cfg!(target_arch = "aarch64") { 64 << 10 } else { 16 << 10 };
const KEYS_PER_CHUNK: usize = CHUNK_BYTES / KEY_BYTES;
/// 4 MiB: half of the usual limit for locked memory.
const CHUNKS_MAX: usize = (4 << 20) / CHUNK_BYTES;

/// Maximum number of keys in protected pages. Further ones go on the heap.
pub const KEYS_MAX: usize = CHUNKS_MAX * KEYS_PER_CHUNK;

static ARENA: Mutex<Arena> = Mutex::new(Arena::new(CHUNKS_MAX, lock));

/// The protections that have applied to every key since this process started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protection {
    /// No key can be written to swap.
    pub locked: bool,
    /// No key is in a core dump.
    pub excluded_from_dumps: bool,
    /// No key is in the memory of a child process.
    pub excluded_from_forks: bool,
}

/// Returns how this process's keys have been protected so far. A server reports it at startup, and warns about missing
/// protections.
#[must_use]
pub fn memory_protection() -> Protection {
    let mut arena = arena();
    if arena.free.is_empty() {
        arena.grow();
    }
    arena.protection
}

fn arena() -> MutexGuard<'static, Arena> {
    // Poisoning is harmless: a panic cannot leave the free list inconsistent.
    ARENA.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Memory for one key: zero when allocated, and zeroed when dropped.
pub(crate) struct Slot(Memory);

enum Memory {
    /// Invariant: 32 bytes long, except during `drop`.
    Page(&'static mut [u8]),
    Heap(Box<[u8; KEY_BYTES]>),
}

impl Slot {
    pub(crate) fn allocate() -> Slot {
        let page = arena().allocate();
        Slot(page.map_or_else(|| Memory::Heap(Box::new([0; KEY_BYTES])), Memory::Page))
    }

    pub(crate) fn bytes(&self) -> &[u8; KEY_BYTES] {
        match &self.0 {
            Memory::Page(bytes) => (&**bytes).try_into().expect("a slot is as long as a key"),
            Memory::Heap(bytes) => bytes,
        }
    }

    pub(crate) fn bytes_mut(&mut self) -> &mut [u8; KEY_BYTES] {
        match &mut self.0 {
            Memory::Page(bytes) => (&mut **bytes).try_into().expect("a slot is as long as a key"),
            Memory::Heap(bytes) => bytes,
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        match &mut self.0 {
            Memory::Page(bytes) => {
                bytes.zeroize();
                arena().free.push(std::mem::take(bytes));
            }
            Memory::Heap(bytes) => bytes.zeroize(),
        }
    }
}

struct Arena {
    /// Invariant: every slot in here is zero.
    free: Vec<&'static mut [u8]>,
    chunks: usize,
    chunks_max: usize,
    protection: Protection,
    lock: fn(&MmapMut) -> io::Result<()>,
}

impl Arena {
    const fn new(chunks_max: usize, lock: fn(&MmapMut) -> io::Result<()>) -> Arena {
        let protection = Protection { locked: true, excluded_from_dumps: true, excluded_from_forks: true };
        Arena { free: Vec::new(), chunks: 0, chunks_max, protection, lock }
    }

    /// Returns a free slot, or `None` if no more pages can be mapped.
    fn allocate(&mut self) -> Option<&'static mut [u8]> {
        if self.free.is_empty() {
            self.grow();
        }
        self.free.pop()
    }

    fn grow(&mut self) {
        let mapped = if self.chunks < self.chunks_max { MmapMut::map_anon(CHUNK_BYTES).ok() } else { None };
        let Some(map) = mapped else {
            // The next key goes on the heap, which has none of these protections.
            self.protection = Protection { locked: false, excluded_from_dumps: false, excluded_from_forks: false };
            return;
        };
        self.protection.locked &= (self.lock)(&map).is_ok();
        #[cfg(target_os = "linux")]
        let [no_dump, no_fork] = [memmap2::Advice::DontDump, memmap2::Advice::DontFork].map(|advice| map.advise(advice).is_ok());
        #[cfg(not(target_os = "linux"))]
        let [no_dump, no_fork] = [false; 2];
        self.protection.excluded_from_dumps &= no_dump;
        self.protection.excluded_from_forks &= no_fork;
        self.chunks += 1;
        let bytes: &'static mut MmapMut = Box::leak(Box::new(map));
        self.free.extend(bytes.as_chunks_mut::<KEY_BYTES>().0.iter_mut().map(|slot| slot.as_mut_slice()));
    }
}

fn lock(map: &MmapMut) -> io::Result<()> {
    map.lock().or_else(|_| {
        let limit = getrlimit(Resource::Memlock);
        setrlimit(Resource::Memlock, Rlimit { current: limit.maximum, maximum: limit.maximum })?;
        map.lock()
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt as _;

    use super::*;

    /// The flags that the kernel keeps for the mapping in which `address` lies.
    fn kernel_flags(address: usize) -> Vec<String> {
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let mut is_inside = false;
        for line in maps.lines() {
            let range = line.split(' ').next().and_then(|range| range.split_once('-'));
            let range =
                range.and_then(|(from, to)| Some((usize::from_str_radix(from, 16).ok()?, usize::from_str_radix(to, 16).ok()?)));
            if let Some((from, to)) = range {
                is_inside = (from..to).contains(&address);
            } else if let Some(flags) = line.strip_prefix("VmFlags:").filter(|_| is_inside) {
                return flags.split_whitespace().map(str::to_owned).collect();
            }
        }
        panic!("no mapping holds the address");
    }

    fn address_of(slot: &Slot) -> usize {
        slot.bytes().as_ptr() as usize
    }

    #[test]
    fn the_kernel_keeps_for_a_key_what_is_reported_of_it() {
        let slot = Slot::allocate();
        let flags = kernel_flags(address_of(&slot));
        let has = |flag: &str| flags.iter().any(|found| found == flag);
        let kept = Protection { locked: has("lo"), excluded_from_dumps: has("dd"), excluded_from_forks: has("dc") };
        assert_eq!(kept, memory_protection());
        assert!(kept.excluded_from_dumps && kept.excluded_from_forks, "{flags:?}");
        let heap = Box::new([1_u8; KEY_BYTES]);
        let flags = kernel_flags(heap.as_ptr() as usize);
        assert!(!flags.iter().any(|flag| flag == "dd"), "the heap is dumped: the check above can fail");
    }

    #[test]
    fn a_key_is_gone_from_memory_when_it_is_dropped() {
        let memory = std::fs::File::open("/proc/self/mem").unwrap();
        let planted = *b"planted: thirty-two bytes, once.";
        let read_at = |address: usize| {
            let mut bytes = [0; KEY_BYTES];
            memory.read_exact_at(&mut bytes, address as u64).unwrap();
            bytes
        };
        let mut slot = Slot::allocate();
        slot.bytes_mut().copy_from_slice(&planted);
        let address = address_of(&slot);
        assert_eq!(read_at(address), planted);
        drop(slot);
        // Another test may have taken the slot by now, but nobody else writes these bytes.
        assert_ne!(read_at(address), planted);
    }

    #[test]
    fn a_slot_is_zero_when_taken_and_no_two_share_a_byte() {
        let mut slots: Vec<Slot> = (0..2 * KEYS_PER_CHUNK + 1).map(|_| Slot::allocate()).collect();
        let mut addresses: Vec<usize> = slots.iter().map(address_of).collect();
        addresses.sort_unstable();
        assert!(addresses.windows(2).all(|pair| pair[1] - pair[0] >= KEY_BYTES));
        for slot in &mut slots {
            assert_eq!(*slot.bytes(), [0; KEY_BYTES]);
            slot.bytes_mut().fill(0xff);
        }
        drop(slots);
        let again: Vec<Slot> = (0..2 * KEYS_PER_CHUNK + 1).map(|_| Slot::allocate()).collect();
        assert!(again.iter().all(|slot| *slot.bytes() == [0; KEY_BYTES]));
    }

    #[test]
    fn past_the_bound_there_are_no_more_pages_and_the_report_says_so() {
        let mut arena = Arena::new(1, |_| Ok(()));
        let taken: Vec<_> = (0..KEYS_PER_CHUNK).map(|_| arena.allocate().unwrap()).collect();
        assert!(arena.protection.locked && arena.protection.excluded_from_dumps);
        assert!(arena.allocate().is_none());
        let nothing = Protection { locked: false, excluded_from_dumps: false, excluded_from_forks: false };
        assert_eq!((taken.len(), arena.protection), (KEYS_PER_CHUNK, nothing));
    }

    #[test]
    fn a_page_that_cannot_be_locked_is_used_and_reported() {
        let mut arena = Arena::new(1, |_| Err(io::Error::from(io::ErrorKind::OutOfMemory)));
        assert!(arena.allocate().is_some());
        assert_eq!(arena.protection, Protection { locked: false, excluded_from_dumps: true, excluded_from_forks: true });
    }

    #[test]
    fn many_threads_take_and_give_back_without_sharing_a_slot() {
        let threads: Vec<_> = (1..=4_u8)
            .map(|mark| {
                std::thread::spawn(move || {
                    for _ in 0..2_000 {
                        let mut slots: Vec<Slot> = (0..3).map(|_| Slot::allocate()).collect();
                        slots.iter_mut().for_each(|slot| slot.bytes_mut().fill(mark));
                        assert!(slots.iter().all(|slot| *slot.bytes() == [mark; KEY_BYTES]));
                    }
                })
            })
            .collect();
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    }
}

//! Seeded random number generators for the simulation thread.
//!
//! The nodes and the simulator use separate streams, so that a change in how one consumes random numbers does not affect the
//! other.

use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::RefCell;
use std::ops::RangeInclusive;
use storage_crypto::entropy::Entropy;

thread_local! {
    static NODE_RNG: RefCell<Option<ChaCha8Rng>> = const { RefCell::new(None) };
    static SIMULATOR_RNG: RefCell<Option<ChaCha8Rng>> = const { RefCell::new(None) };
}

/// Overrides `getrandom` for the whole process, so that seeded threads get deterministic bytes. Invoke it once in the program
/// that runs simulations.
#[macro_export]
macro_rules! seeded_getrandom {
    () => {
        /// Replaces libc's `getrandom` for all its users: hash maps, openraft's election timeouts, keys and nonces.
        ///
        /// # Safety
        /// `buffer` must be valid for writes of `length` bytes.
        #[allow(unsafe_code)]
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
            // SAFETY: both functions have the same contract.
            unsafe { $crate::simulation::rng::getrandom(buffer, length, flags) }
        }
    };
}

/// Implements `getrandom`: uses the nodes' stream on a seeded thread, and the system call on any other.
///
/// # Safety
/// `buffer` must be valid for writes of `length` bytes.
#[allow(unsafe_code)]
pub unsafe fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
    if length == 0 {
        return 0;
    }
    // SAFETY: the caller guarantees exclusive access to `length` valid bytes.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer, length) };
    let filled = NODE_RNG.try_with(|stream| match &mut *stream.borrow_mut() {
        Some(stream) => {
            stream.fill_bytes(bytes);
            true
        }
        None => false,
    });
    if filled == Ok(true) {
        return isize::try_from(length).unwrap_or(isize::MAX);
    }
    // SAFETY: a plain system call on the caller's buffer.
    let result = unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) };
    isize::try_from(result).unwrap_or(-1)
}

/// Seeds both streams of the current thread.
pub(super) fn seed(seed: u64) {
    NODE_RNG.with_borrow_mut(|stream| *stream = Some(ChaCha8Rng::seed_from_u64(seed)));
    SIMULATOR_RNG.with_borrow_mut(|stream| *stream = Some(ChaCha8Rng::seed_from_u64(seed ^ 0x5eed_0f7e_3071_d000)));
}

/// Calls `sample` with the simulator's stream.
///
/// # Panics
/// When the current thread is not seeded, which is a bug in the simulator.
pub(super) fn with_simulator_rng<T>(sample: impl FnOnce(&mut ChaCha8Rng) -> T) -> T {
    SIMULATOR_RNG.with_borrow_mut(|stream| sample(stream.as_mut().expect("the simulation thread is seeded")))
}

/// Returns a uniformly distributed number in `range`.
pub(super) fn in_range(range: RangeInclusive<u64>) -> u64 {
    with_simulator_rng(|stream| stream.random_range(range))
}

/// Returns true with a probability of `percent` percent.
pub(super) fn percent_chance(percent: u64) -> bool {
    in_range(1..=100) <= percent
}

/// Returns a random item, or `None` if there are no items.
pub(super) fn choose<T: Copy>(items: &[T]) -> Option<T> {
    if items.is_empty() { None } else { Some(items[usize::try_from(in_range(0..=items.len() as u64 - 1)).unwrap_or(0)]) }
}

/// Exposes the simulator's stream as [`Entropy`]. A disk uses it to decide which sectors a power cut loses.
pub(super) struct SimulatorEntropy;

impl Entropy for SimulatorEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        with_simulator_rng(|stream| stream.fill_bytes(bytes));
    }
}

//! The global allocator: it zeroes what is freed, without making untouched pages resident.
//!
//! Each sled database allocates 6 MiB of zeroed page tables and a write buffer of 512 KiB, and uses a few KiB of them. Writing zeroes over
//! them, when they are allocated or freed, would take 1.6 GiB with 250 environments.

#![allow(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use super::spare_mappings::{SpareMappings, reusable_length};
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::ptr::null_mut;
use zeroizing_alloc::ZeroAlloc;

/// The smallest page size. The 16 and 64 KiB pages of arm64 are multiples of it, and the kernel rounds up the length of a mapping.
const PAGE_BYTES: usize = 4096;
/// From this size on, only the pages of a block that hold something are overwritten.
const SPARSE_BYTES: usize = 256 << 10;
/// Blocks of at least this size get a dedicated `mmap`. mimalloc would clear a reused block by writing to it, which makes its
/// pages resident.
const MAPPED_BYTES: usize = 2 << 20;

static SPARE: SpareMappings = SpareMappings::new();

/// The allocator of every program that runs a node: mimalloc (measured: a fifth less CPU for each operation than with the C library's).
/// Freed memory is zeroed, so that a value is gone when the last buffer that held it is.
pub struct Allocator;

// SAFETY: the layout alone decides where a block comes from, so it is returned to the same place. Mappings are aligned to pages and zeroed.
// The default `realloc` allocates, copies and frees, so it zeroes the old block too.
unsafe impl GlobalAlloc for Allocator {
    #[inline(always)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        if let Some(length) = mapped_length(layout) { map(length) } else { unsafe { MiMalloc.alloc(layout) } }
    }

    #[inline(always)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        if let Some(length) = mapped_length(layout) { map(length) } else { unsafe { MiMalloc.alloc_zeroed(layout) } }
    }

    #[inline(always)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller owns the block, which this allocator returned for this layout.
        unsafe {
            if let Some(length) = mapped_length(layout) {
                zero_used_pages(block, layout.size());
                if !SPARE.keep(block, length) {
                    libc::munmap(block.cast(), length);
                }
            } else if layout.size() < SPARSE_BYTES {
                ZeroAlloc(MiMalloc).dealloc(block, layout);
            } else {
                zero_used_pages(block, layout.size());
                MiMalloc.dealloc(block, layout);
            }
        }
    }
}

/// Returns the mappings that were kept for reuse to the kernel.
pub(super) fn release_spare_mappings() {
    SPARE.drain(|block, length| {
        // SAFETY: it is a whole mapping that was freed, and this thread has taken it.
        unsafe { libc::munmap(block.cast(), length) };
    });
}

/// `None` for a block of mimalloc.
#[inline(always)]
fn mapped_length(layout: Layout) -> Option<usize> {
    match layout.size() {
        _ if layout.align() > PAGE_BYTES => None,
        bytes @ MAPPED_BYTES.. => Some(bytes),
        bytes => reusable_length(bytes),
    }
}

#[cold]
fn map(bytes: usize) -> *mut u8 {
    if let Some(block) = SPARE.take(bytes) {
        return block;
    }
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: a new anonymous mapping at an address that the kernel chooses affects no existing memory.
    let block = unsafe { libc::mmap(null_mut(), bytes, access, flags, -1, 0) };
    if block == libc::MAP_FAILED { null_mut() } else { block.cast() }
}

/// Zeroes only the pages that contain data. Checking a page that was never written does not make it resident.
///
/// # Safety
/// `block` must be valid for reading and writing `bytes` bytes.
#[cold]
unsafe fn zero_used_pages(block: *mut u8, bytes: usize) {
    static ZEROES: [u8; PAGE_BYTES] = [0; PAGE_BYTES];
    // SAFETY: all accesses are within the block. The volatile read hides the block's origin from the optimizer, so that it can assume nothing
    // about bytes that the program did not initialize.
    unsafe {
        let block = std::ptr::read_volatile(&raw const block);
        for offset in (0..bytes).step_by(PAGE_BYTES) {
            let page = block.add(offset).cast::<libc::c_void>();
            let length = PAGE_BYTES.min(bytes - offset);
            if libc::memcmp(page, ZEROES.as_ptr().cast(), length) != 0 {
                #[cfg(not(target_os = "macos"))]
                libc::explicit_bzero(page, length);
                #[cfg(target_os = "macos")]
                libc::memset_s(page, length, 0, length);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    unsafe extern "C" {
        fn mi_usable_size(block: *const libc::c_void) -> usize;
    }

    #[test]
    fn a_block_is_aligned_and_one_that_fills_a_size_class_stays_in_it() {
        for (bytes, alignment) in [(48, 8), (96, 8), (112, 8), (1280, 1), (8, 16), (96, 64)] {
            let layout = Layout::from_size_align(bytes, alignment).unwrap();
            // SAFETY: the block is from mimalloc, and is freed with its layout.
            unsafe {
                let block = Allocator.alloc(layout);
                assert_eq!(block.addr() % alignment, 0, "{layout:?}");
                assert!(alignment > size_of::<usize>() || mi_usable_size(block.cast()) == bytes, "{layout:?}");
                Allocator.dealloc(block, layout);
            }
        }
    }

    #[test]
    fn a_reused_mapping_holds_nothing_of_its_earlier_block() {
        for bytes in [120_000, 100_000, 128 << 10] {
            let layout = Layout::from_size_align(bytes, 8).unwrap();
            // SAFETY: all accesses are within the block, which is freed with its layout.
            unsafe {
                let block = Allocator.alloc_zeroed(layout);
                assert!(std::slice::from_raw_parts(block, bytes).iter().all(|byte| *byte == 0));
                block.write_bytes(1, bytes);
                Allocator.dealloc(block, layout);
            }
        }
    }

    #[test]
    fn every_byte_of_a_block_is_zeroed_and_none_beyond_it() {
        let bytes = 3 * PAGE_BYTES + 5;
        for used in [0, PAGE_BYTES - 1, PAGE_BYTES, bytes - 1] {
            let mut block = vec![0_u8; bytes + 1];
            block[used] = 1;
            block[bytes] = 1;
            // SAFETY: the vector is longer than `bytes`.
            unsafe { zero_used_pages(block.as_mut_ptr(), bytes) };
            assert_eq!(block.iter().position(|byte| *byte != 0), Some(bytes));
        }
    }

    #[test]
    fn a_large_block_that_was_never_written_is_freed_without_a_write() {
        let layout = Layout::from_size_align(MAPPED_BYTES, 8).unwrap();
        // SAFETY: the block is a mapping of its own, and is freed with its layout. A write to it would end the test with SIGSEGV.
        unsafe {
            let block = Allocator.alloc_zeroed(layout);
            assert_eq!(libc::mprotect(block.cast(), MAPPED_BYTES, libc::PROT_READ), 0);
            Allocator.dealloc(block, layout);
        }
    }
}

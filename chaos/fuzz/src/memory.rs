//! Checks the peak memory of one execution against a budget that grows with the input's length.

use crate::ALLOCATOR;

/// The memory that one execution may use: a fixed amount, plus an amount for each byte of input.
#[derive(Clone, Copy)]
pub(crate) struct MemoryBudget {
    pub(crate) base_bytes: usize,
    pub(crate) bytes_per_input_byte: usize,
}

/// For parsers whose memory use is bounded by the size of their input.
pub(crate) const SMALL: MemoryBudget = MemoryBudget { base_bytes: 4 << 20, bytes_per_input_byte: 256 };
/// For snapshots, whose chunks have their own maximum size.
pub(crate) const CHUNKED: MemoryBudget = MemoryBudget { base_bytes: 64 << 20, bytes_per_input_byte: 256 };
/// For targets that run a whole node, or that compile their input under a limit of their own.
pub(crate) const LARGE: MemoryBudget = MemoryBudget { base_bytes: 96 << 20, bytes_per_input_byte: 1024 };

/// Resets the peak, and returns the number of bytes in use.
pub(crate) fn start_measuring() -> usize {
    ALLOCATOR.reset_peak_usage();
    ALLOCATOR.current_usage()
}

/// Panics if the execution since [`start_measuring`] used more memory than the budget allows for an input of `length` bytes.
pub(crate) fn assert_within_budget(before: usize, budget: MemoryBudget, length: usize) {
    let used = ALLOCATOR.peak_usage().saturating_sub(before);
    let limit = budget.base_bytes + budget.bytes_per_input_byte * length;
    assert!(used <= limit, "an input of {length} bytes used {used} bytes of memory, but the budget is {limit}");
}

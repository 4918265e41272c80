//! The event trace of a run, reduced to a hash.

use std::fmt::Display;

/// The parameters of 64-bit FNV-1a.
const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;

/// Hashes every event of a run in order, so that two runs can be compared.
#[derive(Clone, Debug)]
pub struct Trace {
    hash: u64,
    lines: u64,
    verbose: bool,
}

impl Trace {
    /// Creates an empty trace. With `verbose`, each event is also printed to standard error.
    #[must_use]
    pub fn new(verbose: bool) -> Trace {
        Trace { hash: FNV_OFFSET_BASIS, lines: 0, verbose }
    }

    pub(super) fn line(&mut self, at_ms: u64, event: impl Display) {
        let line = format!("{at_ms:>9} ms  {event}\n");
        for byte in line.bytes() {
            self.hash = (self.hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        }
        self.lines += 1;
        if self.verbose {
            use std::io::Write;
            // The reader may have closed the pipe.
            let _ = std::io::stderr().write_all(line.as_bytes());
        }
    }

    /// The hash of all events so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// The number of events so far.
    #[must_use]
    pub fn lines(&self) -> u64 {
        self.lines
    }
}

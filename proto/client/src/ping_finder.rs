//! Finds the PING frames in the bytes of an HTTP/2 connection.

// RFC 9113, sections 3.4, 4.1 and 6.7.
const PREFACE_BYTES: usize = 24;
const FRAME_HEADER_BYTES: usize = 9;
const PING: u8 = 6;
const ACK: u8 = 1;

/// Follows the frame headers of one direction. It never looks at a payload.
#[derive(Default)]
pub(crate) struct PingFinder {
    /// [`ACK`] finds acknowledgements, and 0 finds pings.
    ack_flag: u8,
    header: [u8; FRAME_HEADER_BYTES],
    filled: usize,
    skip_bytes: usize,
}

impl PingFinder {
    /// For the bytes that a client sends.
    pub(crate) fn for_pings() -> PingFinder {
        PingFinder { skip_bytes: PREFACE_BYTES, ..PingFinder::default() }
    }

    /// For the bytes that a client receives.
    pub(crate) fn for_acks() -> PingFinder {
        PingFinder { ack_flag: ACK, ..PingFinder::default() }
    }

    /// Consumes the next bytes of the connection. Returns whether they complete the header of a PING frame with `ack_flag`.
    pub(crate) fn scan(&mut self, mut bytes: &[u8]) -> bool {
        let mut is_found = false;
        loop {
            let skipped = self.skip_bytes.min(bytes.len());
            self.skip_bytes -= skipped;
            let Some((byte, rest)) = bytes[skipped..].split_first() else { return is_found };
            bytes = rest;
            self.header[self.filled] = *byte;
            self.filled += 1;
            if self.filled == FRAME_HEADER_BYTES {
                let [high, middle, low, kind, flags, ..] = self.header;
                self.skip_bytes = u32::from_be_bytes([0, high, middle, low]) as usize;
                self.filled = 0;
                is_found |= kind == PING && (flags & ACK) == self.ack_flag;
            }
        }
    }
}

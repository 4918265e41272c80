//! How SSH strings bytes together (RFC 4251, 5).

/// Bytes that are written.
#[derive(Default)]
pub(super) struct Wire(Vec<u8>);

impl Wire {
    pub(super) fn string(mut self, bytes: impl AsRef<[u8]>) -> Wire {
        let bytes = bytes.as_ref();
        // What is signed is bounded far below this.
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        self.0.extend_from_slice(&length.to_be_bytes());
        self.0.extend_from_slice(bytes);
        self
    }

    /// A number of any length, which begins with its highest byte.
    pub(super) fn number(self, bytes: &[u8]) -> Wire {
        let digits = &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..];
        // One whose first bit is set would be less than nothing.
        let is_high = digits.first().is_some_and(|first| *first >= 0x80);
        if is_high { self.string([&[0], digits].concat()) } else { self.string(digits) }
    }

    /// Bytes as they are.
    pub(super) fn raw(mut self, bytes: &[u8]) -> Wire {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(super) fn bytes(self) -> Vec<u8> {
        self.0
    }
}

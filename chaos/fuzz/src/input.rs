//! Splits a fuzz input into the fields that a target needs. Missing bytes read as zero or empty, so every input is usable.

/// The unread rest of an input.
pub(crate) struct Input<'a>(pub(crate) &'a [u8]);

impl<'a> Input<'a> {
    pub(crate) fn byte(&mut self) -> u8 {
        self.array::<1>()[0]
    }

    pub(crate) fn number(&mut self) -> u64 {
        // Most numbers are small, because small numbers pass more checks and reach deeper code.
        match self.byte() {
            255 => u64::from_be_bytes(self.array()),
            small => small.into(),
        }
    }

    pub(crate) fn array<const N: usize>(&mut self) -> [u8; N] {
        let mut array = [0; N];
        let (taken, rest) = self.0.split_at(N.min(self.0.len()));
        array[..taken.len()].copy_from_slice(taken);
        self.0 = rest;
        array
    }

    /// Reads a byte string with a two-byte length prefix.
    pub(crate) fn part(&mut self) -> &'a [u8] {
        let length = usize::from(u16::from_be_bytes(self.array())).min(self.0.len());
        let (part, rest) = self.0.split_at(length);
        self.0 = rest;
        part
    }
}

/// Adds the length prefix that [`Input::part`] reads. Used to build seeds.
pub(crate) fn part(bytes: &[u8]) -> Vec<u8> {
    let length = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
    [&length.to_be_bytes()[..], &bytes[..length.into()]].concat()
}

/// The longest prefix that is valid UTF-8. A parser of `&str` can never receive anything else.
pub(crate) fn text(bytes: &[u8]) -> &str {
    match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) => std::str::from_utf8(&bytes[..error.valid_up_to()]).unwrap_or_default(),
    }
}

/// Asserts that an encoding is stable: after one round trip, a second one gives the same bytes. `reencode` decodes and encodes.
pub(crate) fn assert_stable_encoding(bytes: &[u8], reencode: impl Fn(&[u8]) -> Option<Vec<u8>>) {
    let Some(once) = reencode(bytes) else { return };
    let twice = reencode(&once).expect("encoded output can be decoded");
    assert_eq!(once, twice, "the encoding changes in a second round trip");
}

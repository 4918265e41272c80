//! Searches UTF-16 files as UTF-8. A secret can be in any file, so here the encoding is detected even without a byte-order mark.

use std::io::{self, Read};

use crate::decode::is_printable;

/// Turns two bytes into a code unit.
pub(crate) type ByteOrder = fn([u8; 2]) -> u16;

/// The byte order of a file that is UTF-16 throughout `head`, with or without a byte order mark.
pub(crate) fn detect(head: &[u8]) -> Option<ByteOrder> {
    let orders: [ByteOrder; 2] = [u16::from_le_bytes, u16::from_be_bytes];
    orders.into_iter().find(|order| {
        let units = || head.as_chunks().0.iter().copied().map(order);
        let is_ascii = |unit: &u16| u8::try_from(*unit).is_ok_and(is_printable);
        let sample = units().take(256).count();
        let starts_so = units().next() == Some(0xfeff) || sample >= 4 && units().take(256).filter(is_ascii).count() * 2 > sample;
        // A file that goes on in UTF-8 is searched as it is, which finds the text of both kinds.
        starts_so && !head.split(|byte| !is_printable(*byte)).any(|run| run.len() >= 64 || run.len() >= 20 && run.contains(&b'='))
    })
}

/// A reader of UTF-8 over a reader of UTF-16.
pub(crate) struct Transcoder<R> {
    source: R,
    order: ByteOrder,
    output: io::Cursor<Vec<u8>>,
}

impl<R: Read> Transcoder<R> {
    pub(crate) fn new(source: R, order: ByteOrder) -> Transcoder<R> {
        Transcoder { source, order, output: io::Cursor::default() }
    }

    fn refill(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.source.by_ref().take(64 << 10).read_to_end(&mut bytes)?;
        if bytes.last_chunk().is_some_and(|last| (0xd800..0xdc00).contains(&(self.order)(*last))) {
            self.source.by_ref().take(2).read_to_end(&mut bytes)?;
        }
        let units = bytes.as_chunks().0.iter().copied().map(self.order);
        let signs = char::decode_utf16(units).map(|sign| sign.unwrap_or(char::REPLACEMENT_CHARACTER));
        self.output = io::Cursor::new(signs.collect::<String>().into_bytes());
        Ok(())
    }
}

impl<R: Read> Read for Transcoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.output.position() == self.output.get_ref().len() as u64 {
            self.refill()?;
        }
        self.output.read(buffer)
    }
}

//! Reads UTF-16 files as UTF-8.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use crate::{decode::is_printable, error::Error, limits::SETTINGS_BYTES};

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

/// Reads a rule file or a baseline, as any editor saves it.
pub(crate) fn read_settings(path: &Path) -> Result<String, Error> {
    decode_settings(&mut File::open(path).map_err(|error| Error(error.to_string()))?)
}

/// As `read_settings`, from a stream.
pub(crate) fn decode_settings(source: &mut dyn Read) -> Result<String, Error> {
    let mut bytes = Vec::new();
    source.take(SETTINGS_BYTES + 1).read_to_end(&mut bytes).map_err(|error| Error(error.to_string()))?;
    if bytes.len() as u64 > SETTINGS_BYTES {
        return Err(Error(format!("the file is larger than {} MiB", SETTINGS_BYTES >> 20)));
    }
    let text = match detect(&bytes) {
        Some(order) => io::read_to_string(Transcoder::new(bytes.as_slice(), order)).ok(),
        None => String::from_utf8(bytes).ok(),
    };
    let text = text.ok_or_else(|| Error("the file is neither UTF-8 nor UTF-16; save it as UTF-8".to_owned()))?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n"))
}

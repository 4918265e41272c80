//! Text as people, editors and systems save it: the one reader for the command line and the nodes.
//!
//! UTF-8 with or without a byte-order mark, and UTF-16 as PowerShell and Notepad write it. The mark is no part of the text. An older
//! encoding, such as Windows-1252, does not tell itself: it is refused, not guessed.
//!
//! # This crate never
//! touches a disk or a socket, quotes what it reads.

mod characters;
mod names;
pub mod pem;
mod position;
pub mod samples;
mod shell;
pub mod starters;
mod syntax;
mod tokens;

pub use characters::{called, is_typographic_quote, strange, unseen};
pub use names::{at_home, mistyped, nearest, unknown};
pub use position::{Places, place};
pub use shell::shell_word;
pub use syntax::not_toml;
pub use tokens::TOKEN_FORMATS;

use zeroize::Zeroizing;

/// Why bytes are no text, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct Flaw {
    /// From 1.
    pub line: usize,
    /// From 1.
    pub column: usize,
    /// What is wrong there.
    pub reason: &'static str,
}

/// How the characters of a text are written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    /// Units of two bytes; whether the low one comes first.
    Utf16 {
        low_first: bool,
    },
    Utf32 {
        low_first: bool,
    },
}

/// Byte-order marks. That of UTF-32 begins as that of UTF-16 does, so it is looked for first.
const MARKS: [(&[u8], Encoding); 5] = [
    (&[0xff, 0xfe, 0, 0], Encoding::Utf32 { low_first: true }),
    (&[0, 0, 0xfe, 0xff], Encoding::Utf32 { low_first: false }),
    (&[0xef, 0xbb, 0xbf], Encoding::Utf8),
    (&[0xff, 0xfe], Encoding::Utf16 { low_first: true }),
    (&[0xfe, 0xff], Encoding::Utf16 { low_first: false }),
];

/// The text in these bytes.
///
/// # Errors
/// When they are no text, or text in an encoding that cannot be known.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, Flaw> {
    let marked = MARKS.iter().find(|(mark, _)| bytes.starts_with(mark));
    let (body, encoding) = marked.map_or_else(|| (bytes, guess(bytes)), |(mark, encoding)| (&bytes[mark.len()..], *encoding));
    let text = match encoding {
        Encoding::Utf8 => utf8(body)?,
        Encoding::Utf16 { low_first } => utf16(body, low_first)?,
        Encoding::Utf32 { low_first } => utf32(body, low_first)?,
    };
    match text.find('\0') {
        Some(offset) => Err(at(&text, offset, "this is not text: it contains a zero byte")),
        None => Ok(text),
    }
}

/// Whether bytes begin with a mark that belongs to text: a value that is kept byte for byte keeps it, too.
#[must_use]
pub fn has_mark(bytes: &[u8]) -> bool {
    MARKS.iter().any(|(mark, _)| bytes.starts_with(mark))
}

/// Windows and old Macs end lines in their own way. Where one line ends as on Unix, a carriage return in quotes belongs to its value.
#[must_use]
pub fn with_unix_line_ends(text: &str) -> String {
    let ends = text.matches('\n').count();
    match text.matches("\r\n").count() {
        0 if ends == 0 => text.replace('\r', "\n"),
        windows if windows == ends => text.replace("\r\n", "\n"),
        _ => text.to_owned(),
    }
}

/// Text without a mark is UTF-8, but for UTF-16 that begins with a letter: no text in UTF-8 holds a zero byte.
fn guess(bytes: &[u8]) -> Encoding {
    match bytes {
        [0, 0, ..] => Encoding::Utf8,
        [_, 0, ..] if bytes.len().is_multiple_of(2) => Encoding::Utf16 { low_first: true },
        [0, _, ..] if bytes.len().is_multiple_of(2) => Encoding::Utf16 { low_first: false },
        _ => Encoding::Utf8,
    }
}

fn at(text: &str, offset: usize, reason: &'static str) -> Flaw {
    let (line, column) = place(text, offset);
    Flaw { line, column, reason }
}

fn utf8(bytes: &[u8]) -> Result<Zeroizing<String>, Flaw> {
    let legacy = match bytes {
        // A sequence longer than 127 bytes: what all certificates, keys and their packages are.
        [0x30, 0x81..=0x83, ..] => {
            "this is a binary (DER or PKCS#12) certificate or key: convert it to PEM with `openssl x509 -inform der`, `openssl \
             pkey -inform der` or `openssl pkcs12 -nodes`"
        }
        _ => "this is not UTF-8, but binary or an older encoding such as Windows-1252: save it as UTF-8",
    };
    std::str::from_utf8(bytes).map(|text| Zeroizing::new(text.to_owned())).map_err(|error| {
        let good = std::str::from_utf8(&bytes[..error.valid_up_to()]).unwrap_or_default();
        at(good, good.len(), legacy)
    })
}

fn utf16(bytes: &[u8], low_first: bool) -> Result<Zeroizing<String>, Flaw> {
    let unit =
        |pair: &[u8]| if low_first { u16::from_le_bytes([pair[0], pair[1]]) } else { u16::from_be_bytes([pair[0], pair[1]]) };
    let characters = char::decode_utf16(bytes.chunks_exact(2).map(unit)).map(Result::ok);
    collect(characters, bytes.len().is_multiple_of(2), "this is damaged UTF-16: save it as UTF-8")
}

fn utf32(bytes: &[u8], low_first: bool) -> Result<Zeroizing<String>, Flaw> {
    let character = |unit: &[u8]| {
        let unit = [unit[0], unit[1], unit[2], unit[3]];
        char::from_u32(if low_first { u32::from_le_bytes(unit) } else { u32::from_be_bytes(unit) })
    };
    let characters = bytes.chunks_exact(4).map(character);
    collect(characters, bytes.len().is_multiple_of(4), "this is damaged UTF-32: save it as UTF-8")
}

fn collect(
    characters: impl Iterator<Item = Option<char>>,
    is_whole: bool,
    damaged: &'static str,
) -> Result<Zeroizing<String>, Flaw> {
    let mut text = Zeroizing::new(String::new());
    for character in characters {
        let Some(character) = character else { return Err(at(&text, text.len(), damaged)) };
        text.push(character);
    }
    if is_whole { Ok(text) } else { Err(at(&text, text.len(), damaged)) }
}

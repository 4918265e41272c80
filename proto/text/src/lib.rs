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

pub use characters::{character_hint, describe_invisible, find_invisible, is_typographic_quote};
pub use names::{correct_typo, expand_home, nearest, unknown_name};
pub use position::{LineCursor, line_column};
pub use shell::shell_word;
pub use syntax::toml_hint;
pub use tokens::TOKEN_FORMATS;

use zeroize::Zeroizing;

/// Why bytes are no text, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct DecodeError {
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
        little_endian: bool,
    },
    Utf32 {
        little_endian: bool,
    },
}

/// Byte-order marks. That of UTF-32 begins as that of UTF-16 does, so it is looked for first.
const BOMS: [(&[u8], Encoding); 5] = [
    (&[0xff, 0xfe, 0, 0], Encoding::Utf32 { little_endian: true }),
    (&[0, 0, 0xfe, 0xff], Encoding::Utf32 { little_endian: false }),
    (&[0xef, 0xbb, 0xbf], Encoding::Utf8),
    (&[0xff, 0xfe], Encoding::Utf16 { little_endian: true }),
    (&[0xfe, 0xff], Encoding::Utf16 { little_endian: false }),
];

/// The text in these bytes.
///
/// # Errors
/// When they are no text, or text in an encoding that cannot be known.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, DecodeError> {
    let detected = BOMS.iter().find(|(bom, _)| bytes.starts_with(bom));
    let (body, encoding) =
        detected.map_or_else(|| (bytes, guess_encoding(bytes)), |(bom, encoding)| (&bytes[bom.len()..], *encoding));
    let text = match encoding {
        Encoding::Utf8 => decode_utf8(body)?,
        Encoding::Utf16 { little_endian } => decode_utf16(body, little_endian)?,
        Encoding::Utf32 { little_endian } => decode_utf32(body, little_endian)?,
    };
    match text.find('\0') {
        Some(offset) => Err(error_at(&text, offset, "this is not text: it contains a zero byte")),
        None => Ok(text),
    }
}

/// Whether bytes begin with a mark that belongs to text: a value that is kept byte for byte keeps it, too.
#[must_use]
pub fn has_bom(bytes: &[u8]) -> bool {
    BOMS.iter().any(|(bom, _)| bytes.starts_with(bom))
}

/// Windows and old Macs end lines in their own way. Where one line ends as on Unix, a carriage return in quotes belongs to its value.
#[must_use]
pub fn normalize_newlines(text: &str) -> String {
    let lf_count = text.matches('\n').count();
    match text.matches("\r\n").count() {
        0 if lf_count == 0 => text.replace('\r', "\n"),
        crlf_count if crlf_count == lf_count => text.replace("\r\n", "\n"),
        _ => text.to_owned(),
    }
}

/// Text without a mark is UTF-8, but for UTF-16 that begins with a letter: no text in UTF-8 holds a zero byte.
fn guess_encoding(bytes: &[u8]) -> Encoding {
    match bytes {
        [0, 0, ..] => Encoding::Utf8,
        [_, 0, ..] if bytes.len().is_multiple_of(2) => Encoding::Utf16 { little_endian: true },
        [0, _, ..] if bytes.len().is_multiple_of(2) => Encoding::Utf16 { little_endian: false },
        _ => Encoding::Utf8,
    }
}

fn error_at(text: &str, offset: usize, reason: &'static str) -> DecodeError {
    let (line, column) = line_column(text, offset);
    DecodeError { line, column, reason }
}

fn decode_utf8(bytes: &[u8]) -> Result<Zeroizing<String>, DecodeError> {
    let reason = match bytes {
        // A sequence longer than 127 bytes: what all certificates, keys and their packages are.
        [0x30, 0x81..=0x83, ..] => {
            "this is a binary (DER or PKCS#12) certificate or key: convert it to PEM with `openssl x509 -inform der`, `openssl \
             pkey -inform der` or `openssl pkcs12 -nodes`"
        }
        _ => "this is not UTF-8, but binary or an older encoding such as Windows-1252: save it as UTF-8",
    };
    std::str::from_utf8(bytes).map(|text| Zeroizing::new(text.to_owned())).map_err(|error| {
        let valid = std::str::from_utf8(&bytes[..error.valid_up_to()]).unwrap_or_default();
        error_at(valid, valid.len(), reason)
    })
}

fn decode_utf16(bytes: &[u8], little_endian: bool) -> Result<Zeroizing<String>, DecodeError> {
    let unit =
        |pair: &[u8]| if little_endian { u16::from_le_bytes([pair[0], pair[1]]) } else { u16::from_be_bytes([pair[0], pair[1]]) };
    let characters = char::decode_utf16(bytes.chunks_exact(2).map(unit)).map(Result::ok);
    collect(characters, bytes.len().is_multiple_of(2), "this is damaged UTF-16: save it as UTF-8")
}

fn decode_utf32(bytes: &[u8], little_endian: bool) -> Result<Zeroizing<String>, DecodeError> {
    let character = |unit: &[u8]| {
        let unit = [unit[0], unit[1], unit[2], unit[3]];
        char::from_u32(if little_endian { u32::from_le_bytes(unit) } else { u32::from_be_bytes(unit) })
    };
    let characters = bytes.chunks_exact(4).map(character);
    collect(characters, bytes.len().is_multiple_of(4), "this is damaged UTF-32: save it as UTF-8")
}

fn collect(
    characters: impl Iterator<Item = Option<char>>,
    is_complete: bool,
    reason: &'static str,
) -> Result<Zeroizing<String>, DecodeError> {
    let mut text = Zeroizing::new(String::new());
    for character in characters {
        let Some(character) = character else { return Err(error_at(&text, text.len(), reason)) };
        text.push(character);
    }
    if is_complete { Ok(text) } else { Err(error_at(&text, text.len(), reason)) }
}

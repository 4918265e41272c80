//! Text decoding and input diagnostics, shared by the CLI and the server.
//!
//! Accepts UTF-8 with or without a byte-order mark (BOM), and UTF-16 as PowerShell and Notepad write it. The BOM is stripped.
//! Legacy encodings such as Windows-1252 cannot be detected reliably, so they are rejected.
//!
//! # This crate never
//! touches a disk or a socket, or quotes the text that it decodes.

mod characters;
mod names;
pub mod pem;
pub mod pipelines;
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

/// A text decoding error and its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct DecodeError {
    /// The line, from 1.
    pub line: usize,
    /// The column, from 1.
    pub column: usize,
    /// What is wrong there.
    pub reason: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16 { little_endian: bool },
    Utf32 { little_endian: bool },
}

/// Byte-order marks. UTF-32 comes first, because its little-endian BOM starts with that of UTF-16.
const BOMS: [(&[u8], Encoding); 5] = [
    (&[0xff, 0xfe, 0, 0], Encoding::Utf32 { little_endian: true }),
    (&[0, 0, 0xfe, 0xff], Encoding::Utf32 { little_endian: false }),
    (&[0xef, 0xbb, 0xbf], Encoding::Utf8),
    (&[0xff, 0xfe], Encoding::Utf16 { little_endian: true }),
    (&[0xfe, 0xff], Encoding::Utf16 { little_endian: false }),
];

/// Detects the encoding of `bytes` and decodes them.
///
/// # Errors
/// If they are binary, malformed, or in an unsupported encoding.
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

/// Whether `bytes` start with a byte-order mark, which a value stored verbatim would retain.
#[must_use]
pub fn has_bom(bytes: &[u8]) -> bool {
    BOMS.iter().any(|(bom, _)| bytes.starts_with(bom))
}

/// Converts CRLF or CR line endings to LF. Text that has a bare LF is unchanged, because a carriage return there may be part of a
/// quoted value.
#[must_use]
pub fn normalize_newlines(text: &str) -> String {
    let lf_count = text.matches('\n').count();
    match text.matches("\r\n").count() {
        0 if lf_count == 0 => text.replace('\r', "\n"),
        crlf_count if crlf_count == lf_count => text.replace("\r\n", "\n"),
        _ => text.to_owned(),
    }
}

/// Without a BOM, assumes UTF-8 unless a zero in one of the first two bytes suggests UTF-16. UTF-8 text has no zero bytes.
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
        // An ASN.1 SEQUENCE longer than 127 bytes, as in DER certificates, keys and PKCS#12 files.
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
    let unit = if little_endian { u16::from_le_bytes } else { u16::from_be_bytes };
    let characters = char::decode_utf16(bytes.as_chunks().0.iter().copied().map(unit)).map(Result::ok);
    collect(characters, bytes.len().is_multiple_of(2), "this is damaged UTF-16: save it as UTF-8")
}

fn decode_utf32(bytes: &[u8], little_endian: bool) -> Result<Zeroizing<String>, DecodeError> {
    let unit = if little_endian { u32::from_le_bytes } else { u32::from_be_bytes };
    let characters = bytes.as_chunks().0.iter().copied().map(unit).map(char::from_u32);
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

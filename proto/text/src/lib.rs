//! Text decoding and input diagnostics, shared by the CLI and the server.
//!
//! Accepts UTF-8, and UTF-16 with a byte-order mark (BOM) as PowerShell and Notepad write it. No encoding is guessed.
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

use encoding_rs::{DecoderResult, Encoding, UTF_8};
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

/// Decodes `bytes` in the encoding that their byte-order mark names, or else as UTF-8. The result has no mark.
///
/// # Errors
/// If they are binary, malformed, or in another encoding.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, DecodeError> {
    let (encoding, mark_bytes) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let content = &bytes[mark_bytes..];
    let Prefix { text, is_complete } = if encoding == UTF_8 { utf8_prefix(content) } else { utf16_prefix(content, encoding) };
    let zero = text.find('\0');
    let reason = match bytes {
        _ if zero.is_some() => {
            "this contains a zero byte, so it is binary, UTF-32, or UTF-16 without a byte-order mark: save it as UTF-8"
        }
        _ if is_complete => return Ok(text),
        _ if encoding != UTF_8 => "this is damaged UTF-16: save it as UTF-8",
        // An ASN.1 SEQUENCE longer than 127 bytes, as in DER certificates, keys and PKCS#12 files.
        [0x30, 0x81..=0x83, ..] => {
            "this is a binary (DER or PKCS#12) certificate or key: convert it to PEM with `openssl x509 -inform der`, `openssl \
             pkey -inform der` or `openssl pkcs12 -nodes`"
        }
        _ => "this is not UTF-8, but binary or an older encoding such as Windows-1252: save it as UTF-8",
    };
    let (line, column) = line_column(&text, zero.unwrap_or(text.len()));
    Err(DecodeError { line, column, reason })
}

/// The text before the first malformed sequence.
struct Prefix {
    text: Zeroizing<String>,
    is_complete: bool,
}

/// The text may be a key, and the SIMD validator of `encoding_rs` would leave 64 bytes of it on the stack.
fn utf8_prefix(bytes: &[u8]) -> Prefix {
    let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    Prefix { text: Zeroizing::new(valid.to_owned()), is_complete: valid.len() == bytes.len() }
}

fn utf16_prefix(bytes: &[u8], encoding: &'static Encoding) -> Prefix {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    // A buffer that grew would leave copies of the text behind.
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len()).expect("the input fits in memory");
    let mut text = Zeroizing::new(String::with_capacity(capacity));
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    Prefix { text, is_complete: result == DecoderResult::InputEmpty }
}

/// Whether `bytes` start with a byte-order mark, which a value stored verbatim would retain.
#[must_use]
pub fn has_bom(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some()
}

/// For text that another program has decoded, such as a field of a request: it may still have the mark of its file.
#[must_use]
pub fn strip_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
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

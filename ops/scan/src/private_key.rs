//! Reads the body of an armored private key, however it is quoted, indented or concatenated.

use crate::{decode, limits::CONTEXT_BYTES, randomness, report::Confidence};

/// What follows a `BEGIN` line.
pub(crate) struct Body {
    /// Its base64 characters alone, so that the fingerprint does not depend on the layout.
    pub(crate) characters: Vec<u8>,
    /// Where it ends in the text.
    pub(crate) end: usize,
    pub(crate) confidence: Confidence,
}

/// `text` starts after the `BEGIN` line's dashes. Returns nothing for a header without a key, or with a placeholder.
pub(crate) fn read(text: &[u8]) -> Option<Body> {
    let text = &text[..text.len().min(CONTEXT_BYTES - 128)];
    let text = &text[..memchr::memmem::find(text, b"----").unwrap_or(text.len())];
    let mut characters = Vec::new();
    let mut end = 0;
    let mut at = 0;
    // Armor headers come before the body, and only quotes and indentation between its lines.
    while at < text.len() && at - end <= if characters.is_empty() { 240 } else { 64 } {
        let length = text[at..].iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(byte)).count();
        let line = &text[at..at + length];
        let is_header = characters.is_empty() && (text[..at].ends_with(b",") || !line.iter().any(u8::is_ascii_lowercase));
        let is_last = !characters.is_empty() && text.len() - at < 64 && length > 1;
        if length >= 24 && !is_header && !randomness::is_wordy(line) || is_last {
            characters.extend_from_slice(line);
            end = at + length;
        }
        at += length;
        at += if text.get(at) == Some(&b'\\') && text.get(at + 1).is_some_and(u8::is_ascii_alphabetic) { 2 } else { 1 };
    }
    let is_elided = memchr::memmem::find(&text[..text.len().min(end + 16)], b"...").is_some();
    if characters.len() < 60 || is_elided {
        return None;
    }
    let bytes = decode::base64(&characters);
    let confidence = match structure(&bytes) {
        Structure::Whole => Confidence::High,
        Structure::Truncated if characters.len() < 200 => Confidence::Low,
        _ if characters.len() < 100 || randomness::is_placeholder(&characters[..characters.len().min(256)]) => return None,
        _ => Confidence::Medium,
    };
    Some(Body { characters, end, confidence })
}

enum Structure {
    Whole,
    Truncated,
    /// Encrypted with a passphrase, or not a known format.
    Unknown,
}

fn structure(bytes: &[u8]) -> Structure {
    let (length, content) = match bytes {
        [0x30, 0x82, high, low, content @ ..] => (usize::from(*high) << 8 | usize::from(*low), content),
        [0x30, 0x81, length, content @ ..] | [0x30, length @ 0..=0x7f, content @ ..] => (usize::from(*length), content),
        // An OpenPGP secret key packet, in the old or the new format.
        [0x94, _, 4..=6, ..] | [0x95, _, _, 4..=6, ..] | [0xc5, ..] => (120, bytes),
        _ if bytes.starts_with(b"openssh-key-v1\0") => (200, bytes),
        _ => return Structure::Unknown,
    };
    if content.len() + 2 < length { Structure::Truncated } else { Structure::Whole }
}

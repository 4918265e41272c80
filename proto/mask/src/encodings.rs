//! The forms in which programs print a value.

use std::ops::Range;

use base64::{
    Engine,
    engine::general_purpose::{STANDARD, STANDARD_NO_PAD},
};
use data_encoding::{HEXLOWER, HEXUPPER};

/// Shorter values are not masked: they occur in ordinary output all the time.
pub const VALUE_BYTES_MIN: usize = 4;

/// Characters besides letters, digits and `-_.` that URL encoders leave alone: RFC 3986, Python's `quote`, JavaScript's
/// `encodeURIComponent`, HTML forms and Java, PHP's `urlencode`.
const URL_SAFE: [&[u8]; 5] = [b"~", b"~/", b"~!*'()", b"*", b""];

/// Every form of `value`, without duplicates.
pub fn all(value: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = lines(value);
    // A shell's `$(…)` drops the newline that a value ends with.
    let trimmed = Some(value.trim_ascii()).filter(|trimmed| *trimmed != value && trimmed.len() >= VALUE_BYTES_MIN);
    for value in [value].into_iter().chain(trimmed) {
        forms.push(value.to_vec());
        forms.push(replace(value, b'\'', br"'\''"));
        forms.extend([HEXUPPER.encode(value), HEXLOWER.encode(value)].map(String::into_bytes));
        forms.extend(base64_forms(value));
        forms.extend(url_forms(value));
        forms.extend(std::str::from_utf8(value).map(json_forms).unwrap_or_default());
    }
    forms.sort_unstable();
    forms.dedup();
    forms
}

/// Returns each line of the value separately, because loggers prefix every line. Also returns the whole value without line
/// breaks, and with CRLF.
fn lines(value: &[u8]) -> Vec<Vec<u8>> {
    let lines: Vec<&[u8]> = value.split(|byte| matches!(byte, b'\n' | b'\r')).collect();
    let whole = [lines.concat(), replace(value, b'\n', b"\r\n")];
    lines.iter().map(|line| line.trim_ascii().to_vec()).chain(whole).collect()
}

fn base64_forms(value: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = Vec::new();
    // `echo` adds a newline.
    for whole in [value, &[value, b"\n"].concat()] {
        forms.extend([STANDARD_NO_PAD.encode(whole), STANDARD.encode(whole)].map(String::into_bytes));
    }
    forms.extend(embedded_base64(value).map(|(encoded, range)| encoded.as_bytes()[range].to_vec()));
    let url_safe: Vec<_> = forms.iter().map(|form| replace(&replace(form, b'+', b"-"), b'/', b"_")).collect();
    forms.extend(url_safe);
    forms
}

/// Returns the base64 of `value` at each of the three possible alignments within a longer text, such as `user:password`. Each
/// comes with the range of characters that depend only on the value.
pub fn embedded_base64(value: &[u8]) -> [(String, Range<usize>); 3] {
    [0, 1, 2].map(|offset: usize| {
        let encoded = STANDARD_NO_PAD.encode([&[0; 2][..offset], value].concat());
        (encoded, (offset * 8).div_ceil(6)..(offset + value.len()) * 8 / 6)
    })
}

fn url_forms(value: &[u8]) -> Vec<Vec<u8>> {
    let encode = |safe: &[u8], is_form: bool, is_upper: bool| {
        let mut encoded = Vec::with_capacity(value.len());
        for &byte in value {
            if byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) || safe.contains(&byte) {
                encoded.push(byte);
            } else if byte == b' ' && is_form {
                encoded.push(b'+');
            } else {
                let hex = if is_upper { &HEXUPPER } else { &HEXLOWER };
                let mut escape = [b'%'; 3];
                hex.encode_mut(&[byte], &mut escape[1..]);
                encoded.extend(escape);
            }
        }
        encoded
    };
    let variants = |safe: &&[u8]| [encode(safe, false, true), encode(safe, true, true), encode(safe, true, false)];
    URL_SAFE.iter().flat_map(variants).chain([encode(URL_SAFE[0], false, false)]).collect()
}

/// The inside of a JSON string as JavaScript, Python, PHP and Go write it.
fn json_forms(text: &str) -> Vec<Vec<u8>> {
    let ascii = json(text, |ch| ch > '~');
    let php = replace(&json(text, |ch| !ch.is_ascii()), b'/', br"\/");
    vec![json(text, |_| false), ascii, php, json(text, |ch| "<>&\u{2028}\u{2029}".contains(ch))]
}

fn json(text: &str, is_escaped: impl Fn(char) -> bool) -> Vec<u8> {
    let mut encoded = Vec::with_capacity(text.len());
    for ch in text.chars() {
        if let Some(index) = "\"\\\n\r\t\u{8}\u{c}".find(ch) {
            encoded.extend([b'\\', br#""\nrtbf"#[index]]);
        } else if ch < ' ' || is_escaped(ch) {
            for unit in ch.encode_utf16(&mut [0; 2]) {
                encoded.extend(br"\u");
                encoded.extend(HEXLOWER.encode(&unit.to_be_bytes()).bytes());
            }
        } else {
            encoded.extend(ch.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    encoded
}

fn replace(bytes: &[u8], old: u8, new: &[u8]) -> Vec<u8> {
    bytes.split(|byte| *byte == old).collect::<Vec<_>>().join(new)
}

//! The forms in which programs print a value.

/// Characters besides letters, digits and `-_.` that URL encoders leave alone: RFC 3986, Python's `quote`, JavaScript's
/// `encodeURIComponent`, HTML forms and Java, PHP's `urlencode`.
const URL_SAFE: [&[u8]; 5] = [b"~", b"~/", b"~!*'()", b"*", b""];

/// Every form of `value`, without duplicates.
pub(crate) fn all(value: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = lines(value);
    // A shell's `$(…)` drops the newline that a value ends with.
    let trimmed = Some(value.trim_ascii()).filter(|trimmed| *trimmed != value && trimmed.len() >= super::VALUE_BYTES_MIN);
    for value in [value].into_iter().chain(trimmed) {
        forms.push(value.to_vec());
        forms.push(replace(value, b'\'', br"'\''"));
        let hex: Vec<u8> = value.iter().flat_map(|byte| hex_digits(*byte)).collect();
        forms.extend([hex.to_ascii_uppercase(), hex]);
        forms.extend(base64_forms(value));
        forms.extend(url_forms(value));
        forms.extend(std::str::from_utf8(value).map(json_forms).unwrap_or_default());
    }
    forms.sort_unstable();
    forms.dedup();
    forms
}

/// Each line alone, because loggers put a prefix before it; and all lines with other line ends, or none.
fn lines(value: &[u8]) -> Vec<Vec<u8>> {
    let lines: Vec<&[u8]> = value.split(|byte| matches!(byte, b'\n' | b'\r')).collect();
    let whole = [lines.concat(), replace(value, b'\n', b"\r\n")];
    lines.iter().map(|line| line.trim_ascii().to_vec()).chain(whole).collect()
}

fn base64_forms(value: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = Vec::new();
    // `echo` adds a newline.
    for whole in [value, &[value, b"\n"].concat()] {
        let unpadded = base64(whole);
        let mut padded = unpadded.clone();
        padded.resize(unpadded.len().next_multiple_of(4), b'=');
        forms.extend([unpadded, padded]);
    }
    // Inside a longer text, such as `user:password`, the value begins at one of three offsets in a group. Keep the characters that
    // depend on the value alone.
    for offset in 0..3_usize {
        let encoded = base64(&[&[0; 2][..offset], value].concat());
        forms.push(encoded[(offset * 8).div_ceil(6)..(offset + value.len()) * 8 / 6].to_vec());
    }
    let url_safe: Vec<_> = forms.iter().map(|form| replace(&replace(form, b'+', b"-"), b'/', b"_")).collect();
    forms.extend(url_safe);
    forms
}

/// RFC 4648, without padding.
fn base64(bytes: &[u8]) -> Vec<u8> {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let group = |group: &[u8]| {
        let bits = group.iter().fold(0, |bits, byte| (bits << 8) | usize::from(*byte)) << (8 * (3 - group.len()));
        (0..=group.len()).map(move |index| ALPHABET[(bits >> (18 - 6 * index)) & 63])
    };
    bytes.chunks(3).flat_map(group).collect()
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
                encoded.push(b'%');
                encoded.extend(hex_digits(byte).map(|digit| if is_upper { digit.to_ascii_uppercase() } else { digit }));
            }
        }
        encoded
    };
    let of_encoder = |safe: &&[u8]| [encode(safe, false, true), encode(safe, true, true), encode(safe, true, false)];
    URL_SAFE.iter().flat_map(of_encoder).chain([encode(URL_SAFE[0], false, false)]).collect()
}

/// The inside of a JSON string as JavaScript, Python, PHP and Go write it.
fn json_forms(text: &str) -> Vec<Vec<u8>> {
    let ascii = json(text, |sign| sign > '~');
    let php = replace(&json(text, |sign| !sign.is_ascii()), b'/', br"\/");
    vec![json(text, |_| false), ascii, php, json(text, |sign| "<>&\u{2028}\u{2029}".contains(sign))]
}

fn json(text: &str, is_escaped: impl Fn(char) -> bool) -> Vec<u8> {
    let mut encoded = Vec::with_capacity(text.len());
    for sign in text.chars() {
        if let Some(index) = "\"\\\n\r\t\u{8}\u{c}".find(sign) {
            encoded.extend([b'\\', br#""\nrtbf"#[index]]);
        } else if sign < ' ' || is_escaped(sign) {
            for unit in sign.encode_utf16(&mut [0; 2]) {
                encoded.extend(br"\u");
                encoded.extend(unit.to_be_bytes().into_iter().flat_map(hex_digits));
            }
        } else {
            encoded.extend(sign.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    encoded
}

fn hex_digits(byte: u8) -> [u8; 2] {
    [byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[usize::from(digit)])
}

fn replace(bytes: &[u8], old: u8, new: &[u8]) -> Vec<u8> {
    bytes.split(|byte| *byte == old).collect::<Vec<_>>().join(new)
}

//! Test inputs for parsers: one text in many encodings and layouts.

/// Returns `text` in plain UTF-8, and with a byte-order mark in UTF-8 and UTF-16.
#[must_use]
pub fn encodings(text: &str) -> Vec<Vec<u8>> {
    let utf16 = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<_>>();
    vec![
        text.as_bytes().to_vec(),
        [&b"\xef\xbb\xbf"[..], text.as_bytes()].concat(),
        [&b"\xff\xfe"[..], &utf16(u16::to_le_bytes)].concat(),
        [&b"\xfe\xff"[..], &utf16(u16::to_be_bytes)].concat(),
    ]
}

/// Returns variants of `text` with different line endings and insignificant whitespace, in each encoding.
#[must_use]
pub fn variants(text: &str) -> Vec<Vec<u8>> {
    let layouts = [
        text.to_owned(),
        text.trim_end().to_owned(),
        format!("{text}\n \n"),
        format!("\n\n{text}"),
        text.replace('\n', "  \n"),
        text.replace('\n', "\n\n"),
    ];
    let texts = layouts.iter().flat_map(|layout| ["\n", "\r\n", "\r"].map(|end| layout.replace('\n', end)));
    texts.flat_map(|text| encodings(&text)).collect()
}

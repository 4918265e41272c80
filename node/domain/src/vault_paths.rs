//! Escapes Vault paths, which allow any character, as Holdfast paths. An unsupported byte becomes `~` and its hex code: `a b` is
//! `a~20b`.

/// Escapes a Vault path.
#[must_use]
pub fn to_holdfast(path: &str) -> String {
    path.split('/').map(escape_segment).collect::<Vec<_>>().join("/")
}

/// Escapes a folder path, with or without a trailing slash. The result is empty or ends in `/`.
#[must_use]
pub fn folder_to_holdfast(path: &str) -> String {
    match path.trim_end_matches('/') {
        "" => String::new(),
        path => format!("{}/", to_holdfast(path)),
    }
}

fn escape_segment(text: &str) -> String {
    match text {
        "" => return "~".into(),
        "~" | "." | ".." | "+" => return text.bytes().map(escape_byte).collect(),
        _ => {}
    }
    let mut escaped = String::with_capacity(text.len());
    for (at, byte) in text.bytes().enumerate() {
        let is_plain = byte.is_ascii_alphanumeric() || b"-_.@:=,+".contains(&byte);
        if is_plain || (byte == b'~' && parse_hex_byte(&text.as_bytes()[at + 1..]).is_none()) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&escape_byte(byte));
        }
    }
    escaped
}

fn escape_byte(byte: u8) -> String {
    format!("~{byte:02X}")
}

/// Parses the two upper-case hex digits at the start of `bytes`.
fn parse_hex_byte(bytes: &[u8]) -> Option<u8> {
    let digit = |byte: u8| match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'A'..=b'F' => Some(byte - b'A' + 10),
        _ => None,
    };
    Some(digit(*bytes.first()?)? << 4 | digit(*bytes.get(1)?)?)
}

/// Unescapes a path for Vault clients.
#[must_use]
pub fn to_vault(path: &str) -> String {
    let segments = path.split('/').map(|segment| {
        if segment == "~" {
            return String::new();
        }
        let mut bytes = segment.as_bytes();
        let mut decoded = Vec::with_capacity(segment.len());
        while let Some((first, rest)) = bytes.split_first() {
            let found = (*first == b'~').then(|| parse_hex_byte(rest)).flatten();
            decoded.push(found.unwrap_or(*first));
            bytes = if found.is_some() { &rest[2..] } else { rest };
        }
        String::from_utf8(decoded).unwrap_or_else(|_| segment.to_owned())
    });
    segments.collect::<Vec<_>>().join("/")
}

/// As [`to_vault`], but `None` for a path that [`to_holdfast`] never writes. Otherwise two paths would share a name, and write
/// permission on one would cover the other.
#[must_use]
pub fn to_vault_strict(path: &str) -> Option<String> {
    Some(to_vault(path)).filter(|name| to_holdfast(name) == path)
}

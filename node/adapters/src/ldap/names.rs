//! Distinguished names (DNs, RFC 4514) and Active Directory security identifiers (SIDs).

/// Escapes an attribute value for use in a DN.
pub(super) fn escape(value: &str) -> String {
    let last = value.len().saturating_sub(1);
    let mut output = String::with_capacity(value.len());
    for (at, byte) in value.bytes().enumerate() {
        let is_edge = (byte == b' ' && (at == 0 || at == last)) || (byte == b'#' && at == 0);
        match byte {
            b'"' | b'+' | b',' | b';' | b'<' | b'>' | b'\\' | b'=' => output.extend(['\\', char::from(byte)]),
            b' '..=b'~' if !is_edge => output.push(char::from(byte)),
            _ => output.push_str(&format!("\\{byte:02x}")),
        }
    }
    output
}

/// Returns the first `cn` of a DN, or `name` itself if it has none or is not a DN.
pub(super) fn common_name(name: &str) -> String {
    let found = parse_dn(name).into_iter().flatten().find(|(kind, _)| kind.eq_ignore_ascii_case("cn"));
    found.map_or_else(|| name.to_owned(), |(_, value)| value)
}

/// Returns the value of the first component: `ana` in `uid=ana,ou=people`.
pub(super) fn rdn_value(name: &str) -> Option<String> {
    parse_dn(name)?.into_iter().next().map(|(_, value)| value)
}

/// Splits a DN into attribute types and values. Returns `None` if it is not a valid DN.
fn parse_dn(name: &str) -> Option<Vec<(&str, String)>> {
    let mut parts = Vec::new();
    let mut begin = 0;
    let mut is_escaped = false;
    for (at, character) in name.char_indices().chain([(name.len(), ',')]) {
        if is_escaped {
            is_escaped = false;
        } else if character == '\\' {
            is_escaped = true;
        } else if matches!(character, ',' | ';' | '+') {
            let (kind, value) = name[begin..at].split_once('=')?;
            let kind = kind.trim();
            if kind.is_empty() || !kind.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte)) {
                return None;
            }
            parts.push((kind, unescape(value.trim_start())?));
            begin = at + 1;
        }
    }
    Some(parts)
}

/// Decodes escapes such as `\,` and `\2c`.
fn unescape(value: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(value.len());
    let mut rest = value.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        rest = after;
        if *first != b'\\' {
            bytes.push(*first);
            continue;
        }
        let (byte, length) = match rest.get(..2).and_then(parse_hex_byte) {
            Some(byte) => (byte, 2),
            None => (*rest.first()?, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
    String::from_utf8(bytes).ok()
}

/// Parses two hexadecimal digits.
pub(super) fn parse_hex_byte(digits: &[u8]) -> Option<u8> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let [high, low] = digits else { return None };
    u8::try_from(digit(high)? * 16 + digit(low)?).ok()
}

/// Formats a binary SID as text: `S-1-5-32-544`.
pub(super) fn format_sid(bytes: &[u8]) -> Option<String> {
    let (head, parts) = bytes.split_at_checked(8)?;
    let authority = head[2..].iter().fold(0_u64, |number, byte| (number << 8) | u64::from(*byte));
    if parts.len() != usize::from(head[1]) * 4 {
        return None;
    }
    let parts = parts.as_chunks().0.iter().copied().map(u32::from_le_bytes);
    Some(parts.fold(format!("S-{}-{authority}", head[0]), |id, part| format!("{id}-{part}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_value_whatever_signs_it_has() {
        for (name, escaped) in [
            ("ana", "ana"),
            ("ana,ou=admins", "ana\\,ou\\=admins"),
            (" #ana ", "\\20#ana\\20"),
            ("#ana", "\\23ana"),
            ("a\\b\"c+d;e<f>g", "a\\\\b\\\"c\\+d\\;e\\<f\\>g"),
            ("ö\0", "\\c3\\b6\\00"),
        ] {
            assert_eq!(escape(name), escaped, "{name}");
            let whole = format!("uid={},dc=example", escape(name));
            let read = parse_dn(&whole).unwrap();
            assert_eq!((read.len(), read[0].1.as_str()), (2, name), "{whole}");
        }
    }

    #[test]
    fn a_group_is_called_by_its_common_name() {
        for (name, escaped) in [
            ("cn=ops,ou=groups,dc=example", "ops"),
            ("OU=a+CN=Domain\\, Admins,DC=example", "Domain, Admins"),
            ("ops", "ops"),
            ("a=b c", "a=b c"),
            ("ou=ops,dc=example", "ou=ops,dc=example"),
            ("cn=a\\", "cn=a\\"),
        ] {
            assert_eq!(common_name(name), escaped);
        }
    }

    #[test]
    fn an_id_of_active_directory_is_read() {
        let id = [1, 2, 0, 0, 0, 0, 0, 5, 32, 0, 0, 0, 32, 2, 0, 0];
        assert_eq!(format_sid(&id).as_deref(), Some("S-1-5-32-544"));
        assert!(format_sid(&id[..15]).is_none() && format_sid(&[]).is_none());
    }
}

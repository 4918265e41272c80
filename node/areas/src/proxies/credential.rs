//! Turns a stored value into the header that carries it.

use super::limits::KEY_BYTES_MAX;
use super::response_mask::ResponseMask;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_domain::areas::proxies::KeyHeader;
use proto::v1;
use proto_mask::VALUE_BYTES_MIN;
use reqwest::header::{HeaderName, HeaderValue};
use zeroize::Zeroizing;

/// The header with the key, and the mask that hides the key in the response.
pub(super) struct Credential {
    pub(super) name: HeaderName,
    pub(super) value: HeaderValue,
    pub(super) mask: ResponseMask,
}

impl Credential {
    /// The error is that of [`sendable_key`].
    pub(super) fn new(value: Option<&v1::Value>, field: &str, header: &KeyHeader) -> Result<Credential, String> {
        let key = sendable_key(value, field, header)?;
        let key = key.as_slice();
        let (text, mask) = match header {
            KeyHeader::Named { prefix, .. } => ([prefix.as_bytes(), key].concat(), ResponseMask::new(key, None)),
            KeyHeader::Basic { user } => {
                let encoded = Zeroizing::new(STANDARD.encode(Zeroizing::new([user.as_bytes(), b":", key].concat())));
                (["Basic ", encoded.as_str()].concat().into_bytes(), ResponseMask::new(key, Some(encoded.as_bytes())))
            }
        };
        let name = HeaderName::from_bytes(header.name().as_bytes()).map_err(|_| "the header's name is invalid")?;
        let mut value = HeaderValue::from_bytes(&Zeroizing::new(text)).map_err(|_| "it is not a valid header value")?;
        value.set_sensitive(true);
        Ok(Credential { name, value, mask })
    }
}

/// The key in a stored value. The error continues "the secret cannot be sent: ". It quotes nothing of the value, not even the names
/// of its fields.
pub(super) fn sendable_key(value: Option<&v1::Value>, field: &str, header: &KeyHeader) -> Result<Zeroizing<Vec<u8>>, String> {
    let stored = select(value, field)?;
    // `echo`, editors and pasting add these.
    let trimmed = stored.trim_ascii();
    let key = str::from_utf8(trimmed).map_or(trimmed, |text| proto_text::strip_bom(text).as_bytes()).trim_ascii();
    // A shorter key could not be masked.
    if !(VALUE_BYTES_MIN..=KEY_BYTES_MAX).contains(&key.len()) {
        return Err(format!("a key must have {VALUE_BYTES_MIN} to {KEY_BYTES_MAX} bytes"));
    }
    if key.iter().any(u8::is_ascii_control) {
        return Err("it has several lines or a control character, which a header cannot carry".to_owned());
    }
    // Servers recode such characters, so they would not get this key, and its echo would not be masked.
    if matches!(header, KeyHeader::Named { .. }) && !key.is_ascii() {
        return Err("it has a character outside ASCII".to_owned());
    }
    Ok(Zeroizing::new(key.to_vec()))
}

fn select(value: Option<&v1::Value>, field: &str) -> Result<Zeroizing<Vec<u8>>, String> {
    let bytes = match (value.and_then(|value| value.kind.as_ref()).ok_or("it has no value")?, field) {
        (v1::value::Kind::Bytes(bytes), "") => bytes.to_vec(),
        (v1::value::Kind::Bytes(_), _) => return Err("the proxy names a field, but the secret has no fields".to_owned()),
        (v1::value::Kind::Fields(_), "") => return Err("it has fields: name the one that holds the key with --field".to_owned()),
        (v1::value::Kind::Fields(fields), _) => {
            let json = fields.json.get(field).ok_or("it does not have the field that the proxy names")?;
            let is_digits = json.bytes().all(|byte| byte.is_ascii_digit());
            let text = serde_json::from_str::<String>(json).ok().or_else(|| is_digits.then(|| json.clone()));
            text.ok_or("the field that the proxy names is not a string")?.into_bytes()
        }
    };
    Ok(Zeroizing::new(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The header's value for a stored text, or for the JSON of the field `key` if a field is named.
    fn sent(stored: &str, field: &str, header: &str, user: &str) -> Result<String, String> {
        let kind = match field {
            "" => v1::value::Kind::Bytes(stored.to_owned().into()),
            _ => v1::value::Kind::Fields(v1::Fields { json: [("key".to_owned(), stored.to_owned())].into() }),
        };
        let credential = Credential::new(Some(&v1::Value { kind: Some(kind) }), field, &KeyHeader::parse(header, user).unwrap())?;
        Ok(format!("{}: {}", credential.name, credential.value.to_str().unwrap()))
    }

    #[test]
    fn a_key_is_sent_without_surrounding_whitespace() {
        assert_eq!(sent("\u{feff} dum my\t\n\n", "", "", "").unwrap(), "authorization: Bearer dum my");
        assert_eq!(sent("dummy\n", "", "", "").unwrap(), "authorization: Bearer dummy");
        assert_eq!(sent("dummy\r\n", "", "X-Api-Key", "").unwrap(), "x-api-key: dummy");
        assert_eq!(sent("\"dummy\\n\"", "key", "X-Api-Key", "").unwrap(), "x-api-key: dummy");
        assert_eq!(sent("12345", "key", "X-Api-Key", "").unwrap(), "x-api-key: 12345");
        assert_eq!(sent("dümmy ", "", "", "bot").unwrap(), format!("authorization: Basic {}", STANDARD.encode("bot:dümmy")));
    }

    #[test]
    fn a_value_that_is_no_key_is_refused_without_quoting_it() {
        let long = "dummy".repeat(KEY_BYTES_MAX);
        for stored in ["", "abc", "dummy\r\nHost: other", "  a      ", "dummyü", &long] {
            assert!(!sent(stored, "", "", "").unwrap_err().contains("dummy"));
        }
        assert!(sent("[\"dummy\"]", "key", "", "").is_err() && sent("\"dummy\"", "other", "", "").is_err());
    }
}

//! Finds the AWS access key in a value, and replaces it in every field.

use super::credential::{Credential, NewValue};
use node_adapters::Key;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use zeroize::Zeroizing;

/// The fields of the id and the secret, as stores, the environment, the credentials file, the API and the SDKs spell them.
const FIELD_NAMES: [(&str, &str); 6] = [
    ("access_key_id", "secret_access_key"),
    ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"),
    ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"),
    ("aws_access_key_id", "aws_secret_access_key"),
    ("AccessKeyId", "SecretAccessKey"),
    ("accessKeyId", "secretAccessKey"),
];
/// The minimum length of an old id or secret that is replaced inside other fields. A shorter one is a placeholder, which could
/// match by chance.
const SEARCH_LEN_MIN: usize = 16;
/// A secret key is in base 64. URL encoders differ in which of its two symbols they escape.
const ESCAPED: [&AsciiSet; 3] = [NON_ALPHANUMERIC, &CONTROLS.add(b'/'), &CONTROLS.add(b'+')];

/// The name and the text of a field.
type Field = (&'static str, Zeroizing<String>);

pub(super) fn find(value: &Credential) -> Option<Key> {
    let [(_, id), (_, secret)] = fields(value)?;
    Some(Key { id: id.to_string(), secret: secret.as_bytes().to_vec().into() })
}

/// Returns the value with `key` in place of the old key, including copies in other fields.
///
/// # Errors
/// If the value lacks the known field names. An old key under other names would be neither tracked nor replaced.
pub(super) fn replace(value: &Credential, key: &Key) -> Result<NewValue, String> {
    let [(id_field, old_id), (secret_field, old_secret)] =
        fields(value).ok_or("the secret's value needs the fields access_key_id and secret_access_key")?;
    let secret = std::str::from_utf8(key.secret.expose()).map_err(|_| "the issued key is not text".to_owned())?;
    let copied = value.map_json(|json| replace_copies(&replace_copies(json, &old_id, &key.id), &old_secret, secret))?;
    copied.with_fields(&[(id_field, key.id.as_str()), (secret_field, secret)])
}

fn fields(value: &Credential) -> Option<[Field; 2]> {
    FIELD_NAMES.into_iter().find_map(|(id, secret)| Some([(id, value.field(id)?), (secret, value.field(secret)?)]))
}

fn replace_copies(json: &str, old: &str, new: &str) -> Zeroizing<String> {
    if old.len() < SEARCH_LEN_MIN {
        return Zeroizing::new(json.to_owned());
    }
    let encode = |text: &str, set: &'static AsciiSet| Zeroizing::new(utf8_percent_encode(text, set).to_string());
    let encoded = encode(new, NON_ALPHANUMERIC);
    let mut replaced = Zeroizing::new(String::with_capacity(json.len() * 2));
    // Word by word, because a document may contain both a URL and a plain copy. Escapes such as a line break also end a word.
    for word in json.split_inclusive([' ', '"', ';', '\\']) {
        let mut text = Zeroizing::new(word.replace(old, if word.contains("://") { encoded.as_str() } else { new }));
        for set in ESCAPED {
            text = Zeroizing::new(text.replace(encode(old, set).as_str(), &encoded));
        }
        replaced.push_str(&text);
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_a_key_is_percent_encoded_only_in_a_url() {
        for (old, before, after) in [
            ("oldoldoldoldoldold", r"s3://id:oldoldoldoldoldold@b\nkey=oldoldoldoldoldold", r"s3://id:n%2Fw@b\nkey=n/w"),
            ("old/old+oldoldold", "s3://id:old%2Fold%2Boldoldold@b", "s3://id:n%2Fw@b"), // holdfast:allow
            ("old/old+oldoldold", "s3://id:old%2Fold+oldoldold@b", "s3://id:n%2Fw@b"),   // holdfast:allow
            ("none", "acl=none", "acl=none"),
        ] {
            assert_eq!(*replace_copies(before, old, "n/w"), after);
        }
    }
}

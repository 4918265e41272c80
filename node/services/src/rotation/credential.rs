//! The value of a secret, as far as a rotation looks into it: a user, a password, other fields. All of it is overwritten when it is dropped.

use node_core::engine::rules::TEXT_FIELDS;
use prost::Message;
use proto::v1;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::{Zeroize, Zeroizing};

/// Fields in which a user stands; the first is the one that new values have.
const USER_FIELDS: [&str; 2] = ["username", "user"];

/// The bytes of a next version, and whether it has fields.
pub(super) type Renewed = (Zeroizing<Vec<u8>>, bool);

/// What a version says.
pub(super) enum Credential {
    /// A password, a token, a key.
    Text(SecretBytes),
    /// Named fields.
    Fields(Fields),
}

/// Fields, each a JSON text.
pub(super) struct Fields(v1::Fields);

impl Drop for Fields {
    fn drop(&mut self) {
        self.0.json.values_mut().for_each(Zeroize::zeroize);
    }
}

impl Credential {
    /// What an opened value says.
    ///
    /// # Errors
    /// When it has fields that do not read.
    pub(super) fn read(plaintext: SecretBytes, structured: bool) -> Result<Credential, String> {
        if !structured {
            return Ok(Credential::Text(plaintext));
        }
        let fields = v1::Fields::decode(plaintext.expose()).map_err(|error| format!("its fields do not read: {error}"))?;
        Ok(Credential::Fields(Fields(fields)))
    }

    /// The user that it names.
    pub(super) fn user(&self) -> Option<String> {
        let Credential::Fields(fields) = self else { return None };
        USER_FIELDS.into_iter().find_map(|name| fields.text(name)).map(|text| text.to_string())
    }

    /// The password in it.
    pub(super) fn password(&self) -> Option<SecretBytes> {
        match self {
            Credential::Text(text) => Some(text.expose().to_vec().into()),
            Credential::Fields(fields) => {
                let found = TEXT_FIELDS.into_iter().find_map(|name| fields.text(name));
                found.map(|text| text.as_bytes().to_vec().into())
            }
        }
    }

    /// A field as it was given, such as a key or a certificate.
    pub(super) fn field(&self, name: &str) -> Option<Zeroizing<String>> {
        if let Credential::Fields(fields) = self { fields.text(name) } else { None }
    }

    /// The same with another password, and another user where one is named: the bytes of the next version, and whether it has fields.
    ///
    /// # Errors
    /// When there is no place for them.
    pub(super) fn with_password(&self, user: Option<&str>, password: &SecretBytes) -> Result<Renewed, String> {
        let Credential::Fields(fields) = self else {
            if user.is_some() {
                return Err("two users take turns: put a value with the fields username and password".to_owned());
            }
            return Ok((Zeroizing::new(password.expose().to_vec()), false));
        };
        let text = std::str::from_utf8(password.expose()).map_err(|_| "a new password is text".to_owned())?;
        let place = TEXT_FIELDS.into_iter().find(|name| fields.0.json.contains_key(*name)).unwrap_or(TEXT_FIELDS[0]);
        let named = USER_FIELDS.into_iter().find(|name| fields.0.json.contains_key(*name)).unwrap_or(USER_FIELDS[0]);
        let changes = std::iter::once((place, text)).chain(user.map(|user| (named, user)));
        fields.with(changes)
    }

    /// The same with other fields.
    ///
    /// # Errors
    /// When it has none.
    pub(super) fn with_fields(&self, changes: &[(&str, &str)]) -> Result<Renewed, String> {
        match self {
            Credential::Fields(fields) => fields.with(changes.iter().copied()),
            Credential::Text(_) => {
                let names: Vec<_> = changes.iter().map(|(name, _)| *name).collect();
                Err(format!("its value is one text: put one with the fields {}", names.join(", ")))
            }
        }
    }
}

impl Fields {
    /// The text of a field; none where it is a number, a list or an object.
    fn text(&self, name: &str) -> Option<Zeroizing<String>> {
        self.0.json.get(name).and_then(|json| serde_json::from_str::<String>(json).ok()).map(Zeroizing::new)
    }

    fn with<'a>(&self, changes: impl Iterator<Item = (&'a str, &'a str)>) -> Result<Renewed, String> {
        let mut changed = Fields(self.0.clone());
        for (name, text) in changes {
            let json = serde_json::to_string(text).map_err(|error| error.to_string())?;
            if let Some(mut old) = changed.0.json.insert(name.to_owned(), json) {
                old.zeroize();
            }
        }
        Ok((Zeroizing::new(changed.0.encode_to_vec()), true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(pairs: &[(&str, &str)]) -> Credential {
        let json = pairs.iter().map(|(name, json)| ((*name).to_owned(), (*json).to_owned())).collect();
        Credential::read(v1::Fields { json }.encode_to_vec().into(), true).unwrap()
    }

    fn shown((bytes, structured): (Zeroizing<Vec<u8>>, bool)) -> Vec<(String, String)> {
        assert!(structured);
        v1::Fields::decode(&bytes[..]).unwrap().json.into_iter().collect()
    }

    #[test]
    fn a_new_password_leaves_the_other_fields_as_they_are() {
        let known = fields(&[("user", "\"app\""), ("password", "\"old\""), ("port", "5432")]);
        assert_eq!(known.user().as_deref(), Some("app"));
        assert_eq!(known.password().unwrap().expose(), b"old");
        let changed = shown(known.with_password(Some("app_next"), &"ne\"w".to_owned().into()).unwrap());
        let expected = [("password", "\"ne\\\"w\""), ("port", "5432"), ("user", "\"app_next\"")];
        assert_eq!(changed, expected.map(|(name, json)| (name.to_owned(), json.to_owned())));
    }

    #[test]
    fn a_text_is_replaced_whole_and_has_no_place_for_a_user() {
        let known = Credential::read("old".to_owned().into(), false).unwrap();
        let (bytes, structured) = known.with_password(None, &"new".to_owned().into()).unwrap();
        assert_eq!((&bytes[..], structured, known.user()), (&b"new"[..], false, None));
        assert!(known.with_password(Some("app"), &"new".to_owned().into()).is_err());
        assert!(known.with_fields(&[("private_key", "x")]).unwrap_err().ends_with("private_key"));
    }
}

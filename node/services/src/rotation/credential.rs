//! A decrypted secret value, with access to its user, password and other fields. Zeroized on drop.

use super::layout::{Change, Layout, Text, extract_part, rewrite_text};
use node_core::connection_string::CredentialPart;
use prost::Message;
use proto::v1;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::{Zeroize, Zeroizing};

/// The plaintext of the next version, and whether it is structured.
pub(super) type NewValue = (Zeroizing<Vec<u8>>, bool);

/// Returns the part of a value that a password or token rotation replaces. `None` if it has a private key, which is replaced
/// instead.
pub fn password_in(plaintext: &SecretBytes, structured: bool) -> Option<SecretBytes> {
    let credential = Credential::parse(plaintext.expose().to_vec().into(), structured).ok()?;
    credential.password().filter(|_| credential.field("private_key").is_none())
}

/// The decrypted value of a version.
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
    /// Parses a decrypted value.
    ///
    /// # Errors
    /// If a structured value cannot be decoded.
    pub(super) fn parse(plaintext: SecretBytes, structured: bool) -> Result<Credential, String> {
        if !structured {
            return Ok(Credential::Text(plaintext));
        }
        let fields =
            v1::Fields::decode(plaintext.expose()).map_err(|error| format!("the secret's fields cannot be parsed: {error}"))?;
        Ok(Credential::Fields(Fields(fields)))
    }

    /// Returns the user name in the value, if any.
    pub(super) fn user(&self) -> Option<String> {
        match self {
            Credential::Text(text) => {
                extract_part(std::str::from_utf8(text.expose()).ok()?, CredentialPart::User).map(|user| user.to_string())
            }
            Credential::Fields(fields) => fields.layout().user(),
        }
    }

    /// Returns the password in the value, if any.
    pub(super) fn password(&self) -> Option<SecretBytes> {
        let bytes = |text: Text| text.as_bytes().to_vec().into();
        match self {
            Credential::Text(text) => {
                let embedded =
                    std::str::from_utf8(text.expose()).ok().and_then(|text| extract_part(text, CredentialPart::Password));
                Some(embedded.map_or_else(|| text.expose().to_vec().into(), bytes))
            }
            Credential::Fields(fields) => fields.layout().password().map(bytes),
        }
    }

    /// Rejects a value with several different credentials, because a rotation replaces only one.
    pub(super) fn check_single(&self) -> Result<(), String> {
        if let Credential::Fields(fields) = self { fields.layout().only_credential().map(drop) } else { Ok(()) }
    }

    /// A field as it was given, such as a key or a certificate.
    pub(super) fn field(&self, name: &str) -> Option<Zeroizing<String>> {
        if let Credential::Fields(fields) = self { fields.layout().text(name) } else { None }
    }

    /// Returns the value with a new password, and a new user if one is given.
    ///
    /// # Errors
    /// If the value has no unambiguous location for them.
    pub(super) fn with_password(&self, user: Option<&str>, password: &SecretBytes) -> Result<NewValue, String> {
        let password = std::str::from_utf8(password.expose()).map_err(|_| "a new password must be text".to_owned())?;
        let old_user = self.user();
        if user.is_some() && old_user.is_none() {
            return Err("the two-user strategy needs a value with the fields username and password".to_owned());
        }
        let change = Change { password, user: old_user.as_deref().zip(user) };
        match self {
            Credential::Text(text) => {
                let changed = rewrite_text(std::str::from_utf8(text.expose()).unwrap_or_default(), change)?;
                Ok((Zeroizing::new(changed.as_bytes().to_vec()), false))
            }
            Credential::Fields(fields) => {
                fields.encode_with(fields.layout().changes(change)?.iter().map(|(name, text)| (*name, text.as_str())))
            }
        }
    }

    /// Returns a copy with the JSON of each field rewritten.
    ///
    /// # Errors
    /// When it has no fields, or a result is not JSON.
    pub(super) fn map_json(&self, rewrite: impl Fn(&str) -> Zeroizing<String>) -> Result<Credential, String> {
        let Credential::Fields(fields) = self else { return Err("the secret's value has no fields".to_owned()) };
        let mut changed = Fields(v1::Fields::default());
        for (name, json) in &fields.0.json {
            let json = rewrite(json);
            serde_json::from_str::<serde::de::IgnoredAny>(&json).map_err(|_| format!("the field {name} cannot be rewritten"))?;
            changed.0.json.insert(name.clone(), json.to_string());
        }
        Ok(Credential::Fields(changed))
    }

    /// Returns the value with these fields set.
    ///
    /// # Errors
    /// If it has no fields, or another field would keep the old private key.
    pub(super) fn with_fields(&self, changes: &[(&str, &str)]) -> Result<NewValue, String> {
        match self {
            Credential::Fields(fields) => {
                let is_changed = |name: &str| changes.iter().any(|(changed, _)| *changed == name);
                let is_stale = |(name, json): &(&String, &String)| !is_changed(name) && json.contains("PRIVATE KEY-----");
                match fields.0.json.iter().find(is_stale).filter(|_| !fields.0.json.contains_key("private_key")) {
                    Some((name, _)) => Err(format!("the field {name} would keep the old key: rename it to private_key")),
                    None => fields.encode_with(changes.iter().copied()),
                }
            }
            Credential::Text(_) => {
                let names: Vec<_> = changes.iter().map(|(name, _)| *name).collect();
                Err(format!("the secret's value has no fields: write one with the fields {}", names.join(", ")))
            }
        }
    }
}

impl Fields {
    fn layout(&self) -> Layout<'_> {
        Layout(&self.0.json)
    }

    fn encode_with<'a>(&self, changes: impl Iterator<Item = (&'a str, &'a str)>) -> Result<NewValue, String> {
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
        Credential::parse(v1::Fields { json }.encode_to_vec().into(), true).unwrap()
    }

    fn shown(bytes: Zeroizing<Vec<u8>>, structured: bool) -> Vec<(String, String)> {
        assert!(structured);
        v1::Fields::decode(&bytes[..]).unwrap().json.into_iter().collect()
    }

    #[test]
    fn a_new_password_leaves_the_other_fields_as_they_are() {
        let known = fields(&[("user", "\"app\""), ("password", "\"old\""), ("port", "5432")]);
        assert_eq!(known.user().as_deref(), Some("app"));
        assert_eq!(known.password().unwrap().expose(), b"old");
        let (bytes, structured) = known.with_password(Some("app_next"), &"ne\"w".to_owned().into()).unwrap();
        let changed = shown(bytes, structured);
        let expected = [("password", "\"ne\\\"w\""), ("port", "5432"), ("user", "\"app_next\"")];
        assert_eq!(changed, expected.map(|(name, json)| (name.to_owned(), json.to_owned())));
    }

    #[test]
    fn a_text_is_replaced_whole_and_has_no_place_for_a_user() {
        let known = Credential::parse("old".to_owned().into(), false).unwrap();
        let (bytes, structured) = known.with_password(None, &"new".to_owned().into()).unwrap();
        assert_eq!((&bytes[..], structured, known.user()), (&b"new"[..], false, None));
        assert!(known.with_password(Some("app"), &"new".to_owned().into()).is_err());
        assert!(known.with_fields(&[("private_key", "x")]).unwrap_err().ends_with("private_key"));
    }
}

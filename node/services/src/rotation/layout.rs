//! Locates and replaces the password and user in a value. The location must be named or unambiguous, or the rotation fails: a
//! wrong guess would leave clients with an invalid password, or a leaked one in use.

use node_core::connection_string::{ConnectionString, CredentialPart};
use node_core::engine::rules::TEXT_FIELDS;
use node_domain::secret::field_names::{is_secret, is_user, is_user_or_address};
use std::collections::BTreeMap;
use zeroize::Zeroizing;

/// The field that takes precedence as the password.
const PASSWORD: &str = TEXT_FIELDS[0];
/// The fields that take precedence as the user name.
const USER_FIELDS: [&str; 2] = ["username", "user"];
/// A shorter password is not searched for inside other fields: it would be found by chance.
const SEARCH_LEN_MIN: usize = 6;
/// Maximum number of field names in an error message.
const LISTED_MAX: usize = 8;

pub(super) type Text = Zeroizing<String>;

/// The fields of a value by name, each as JSON.
pub(super) struct Layout<'a>(pub(super) &'a BTreeMap<String, String>);

/// A new password, and the old and the new name of the user if that changes too.
#[derive(Clone, Copy)]
pub(super) struct Change<'a> {
    pub(super) password: &'a str,
    pub(super) user: Option<(&'a str, &'a str)>,
}

impl<'a> Layout<'a> {
    /// The text of a field; none if it is a number, a list or an object.
    pub(super) fn text(&self, name: &str) -> Option<Text> {
        self.0.get(name).and_then(|json| serde_json::from_str::<String>(json).ok()).map(Zeroizing::new)
    }

    pub(super) fn user(&self) -> Option<String> {
        if let Some(user) = USER_FIELDS.into_iter().find_map(|name| self.text(name)) {
            return Some(user.to_string());
        }
        let named: Vec<Text> = self.texts().filter(|(name, _)| is_user(name)).map(|(_, text)| text).collect();
        let users = if named.is_empty() {
            self.texts().filter_map(|(_, text)| extract_part(&text, CredentialPart::User)).collect()
        } else {
            named
        };
        users.first().filter(|first| users.iter().all(|user| user == *first)).map(|user| user.to_string())
    }

    /// Returns the password for a test login. A test changes nothing, so a conventionally named field is used even if the value
    /// has other credentials.
    pub(super) fn password(&self) -> Option<Text> {
        self.default_password().or_else(|| self.only_credential().ok().flatten()).map(|(_, password)| password)
    }

    /// The one credential in the value, and a field that holds it.
    ///
    /// # Errors
    /// When there are several that differ.
    pub(super) fn only_credential(&self) -> Result<Option<(&'a str, Text)>, String> {
        let credential_in = |(name, text): (&'a str, Text)| {
            Some((name, embedded_password(name, &text).or_else(|| is_secret(name).then_some(text))?))
        };
        let found: Vec<_> = self.default_password().into_iter().chain(self.texts().filter_map(credential_in)).collect();
        if found.iter().all(|(_, password)| *password == found[0].1) {
            return Ok(found.into_iter().next());
        }
        let mut names: Vec<&str> = found.iter().map(|(name, _)| *name).collect();
        names.sort_unstable();
        names.dedup();
        Err(format!(
            "the fields {} hold different credentials, and a rotation changes only one. Keep each in a secret of its own",
            join_names(names)
        ))
    }

    /// The fields that change, with their new texts.
    ///
    /// # Errors
    /// When it is not clear where the password is, or a copy of it would stay behind.
    pub(super) fn changes(&self, change: Change<'_>) -> Result<Vec<(&'a str, Text)>, String> {
        let named = self.text(PASSWORD).map(|password| (PASSWORD, password));
        let (field, old) = match named.map_or_else(|| self.only_credential(), |named| Ok(Some(named)))? {
            Some(found) => found,
            None => (self.default_field()?, Text::default()),
        };
        let new = |text: &str| Zeroizing::new(text.to_owned());
        let mut changes = Vec::new();
        if self.text(field).is_none() {
            changes.push((field, new(change.password)));
        }
        for (name, json) in self.0 {
            let text = self.text(name);
            let equals = |wanted: &str| text.as_ref().is_some_and(|text| text.as_str() == wanted);
            let parsed = text.as_ref().filter(|_| name != PASSWORD).and_then(|text| ConnectionString::parse(text));
            if equals(&old) && (name == field || (is_secret(name) && !old.is_empty())) {
                changes.push((name.as_str(), new(change.password)));
            } else if let Some(parsed) = parsed.filter(|parsed| is_same_login(parsed, &old)) {
                changes.push((name.as_str(), replace_login(&parsed, &old, change)?));
            } else if let Some((_, user)) = change.user.filter(|(old_user, _)| is_user(name) && equals(old_user)) {
                changes.push((name.as_str(), new(user)));
            } else if !is_user_or_address(name) && !old.is_empty() && (equals(&old) || holds_copy(json, &old)) {
                return Err(format!(
                    "the field {name} contains the password in a form that Holdfast cannot rewrite. Remove it from there, or write it as a URL"
                ));
            }
        }
        Ok(changes)
    }

    /// Where the first password goes in a value that has none yet.
    fn default_field(&self) -> Result<&'static str, String> {
        let present = TEXT_FIELDS.into_iter().find(|name| self.0.contains_key(*name));
        let is_login_only = self.0.iter().all(|(name, json)| is_user_or_address(name) && !json.starts_with(['{', '[']));
        present.or(is_login_only.then_some(PASSWORD)).ok_or_else(|| {
            let names = join_names(self.0.keys().map(String::as_str));
            format!(
                "none of the fields {names} is recognizable as the password. Name its field `password`, or like `DB_PASSWORD`"
            )
        })
    }

    fn default_password(&self) -> Option<(&'a str, Text)> {
        let (name, text) = TEXT_FIELDS.into_iter().find_map(|name| Some((name, self.text(name)?)))?;
        Some((name, embedded_password(name, &text).unwrap_or(text)))
    }

    fn texts(&self) -> impl Iterator<Item = (&'a str, Text)> {
        self.0.keys().filter_map(|name| Some((name.as_str(), self.text(name)?)))
    }
}

/// The first user or password of a connection string.
pub(super) fn extract_part(text: &str, part: CredentialPart) -> Option<Text> {
    ConnectionString::parse(text)?.values(part).next()
}

/// Rewrites an unstructured value: a bare password, or a connection string that contains one.
///
/// # Errors
/// If it is a URL or document without a recognizable password.
pub(super) fn rewrite_text(text: &str, change: Change<'_>) -> Result<Text, String> {
    let parsed = ConnectionString::parse(text);
    if let (Some(parsed), Some(old)) = (&parsed, extract_part(text, CredentialPart::Password)) {
        return replace_login(parsed, &old, change);
    }
    let line = text.trim();
    if parsed.is_some() || line.contains("://") || line.contains('\n') || (line.starts_with("{\"") && line.ends_with('}')) {
        return Err("the value is a URL or a document in which Holdfast finds no password, and replacing it would lose the rest. Store it with \
                    a field `password` (`holdfast put --json`)"
            .to_owned());
    }
    Ok(Zeroizing::new(change.password.to_owned()))
}

/// The password inside a field that holds a connection string.
fn embedded_password(name: &str, text: &str) -> Option<Text> {
    extract_part(text, CredentialPart::Password).filter(|_| name != PASSWORD)
}

/// Whether a connection string has the old password or none. One with another password belongs to another login.
fn is_same_login(parsed: &ConnectionString<'_>, old: &str) -> bool {
    parsed.values(CredentialPart::Password).next().is_none()
        || parsed.values(CredentialPart::Password).any(|password| *password == old)
}

fn replace_login(parsed: &ConnectionString<'_>, old: &str, change: Change<'_>) -> Result<Text, String> {
    let user = change.user.map(|(old, new)| (CredentialPart::User, old, new));
    parsed.replace(&Vec::from_iter(user.into_iter().chain([(CredentialPart::Password, old, change.password)])))
}

fn holds_copy(json: &str, password: &str) -> bool {
    let is_bare_url = json.contains("://") && !json.contains(['@', '=', '{']);
    password.len() >= SEARCH_LEN_MIN && !is_bare_url && json.contains(password)
}

fn join_names<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    names.into_iter().take(LISTED_MAX).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    const CHANGE: Change<'static> = Change { password: "new/one", user: Some(("app", "app_next")) };

    fn rotated(mut value: Value) -> Result<Value, String> {
        let fields = value.as_object().unwrap().iter().map(|(name, value)| (name.clone(), value.to_string())).collect();
        for (name, text) in Layout(&fields).changes(CHANGE)? {
            value[name] = json!(*text);
        }
        Ok(value)
    }

    #[test]
    fn the_password_changes_wherever_the_value_holds_it() {
        for (before, after) in [
            (json!({"DB_USER": "app", "DB_PASSWORD": "old-one"}), json!({"DB_USER": "app_next", "DB_PASSWORD": "new/one"})),
            (json!({"client_id": "shop", "clientSecret": "old"}), json!({"client_id": "shop", "clientSecret": "new/one"})),
            (json!({"key": "id", "secret": "old"}), json!({"key": "id", "secret": "new/one"})),
            (json!({"DATABASE_URL": "mysql://app:o%40ld@db"}), json!({"DATABASE_URL": "mysql://app_next:new%2Fone@db"})),
            (
                json!({"user": "app", "password": "app", "db": "app", "url": "pg://app:app@db/app", "cache": "redis://app:x@c"}),
                json!({"user": "app_next", "password": "new/one", "db": "app", "url": "pg://app_next:new%2Fone@db/app", "cache": "redis://app:x@c"}),
            ),
            (json!({"password": "old", "token": "other"}), json!({"password": "new/one", "token": "other"})),
            (json!({"username": "app", "port": 5432}), json!({"username": "app_next", "port": 5432, "password": "new/one"})),
        ] {
            assert_eq!(rotated(before), Ok(after));
        }
    }

    #[test]
    fn a_value_with_an_ambiguous_password_field_is_refused_by_field_name() {
        for (value, field) in [
            (json!({"DB_PASSWORD": "old-one", "SMTP_PASSWORD": "old-two"}), "DB_PASSWORD, SMTP_PASSWORD"),
            (json!({"key": "old-one", "webhook_secret": "old-two"}), "key, webhook_secret"),
            (json!({"client_id": "shop", "credential": "old-one"}), "credential"),
            (json!({"database": {"password": "old-one"}, "name": "shop"}), "database"),
            (json!({"password": "old-one", "pool": {"auth": "old-one"}}), "pool"),
            (json!({"password": "old-one", "oracle": "app/old-one@db"}), "oracle"),
        ] {
            let why = rotated(value).unwrap_err();
            assert!(why.contains(field) && !why.contains("old-"), "{why}");
        }
    }

    #[test]
    fn a_text_that_is_more_than_a_password_is_never_replaced_by_one() {
        assert_eq!(*rewrite_text("postgres://app:old@db/orders", CHANGE).unwrap(), "postgres://app_next:new%2Fone@db/orders");
        for text in ["postgres://db/orders", "USER=app\nPASSWORD=old", "{\"password\": \"old\"}", "host=db user=app"] {
            assert!(rewrite_text(text, CHANGE).is_err(), "{text}");
        }
    }
}

//! Converts the path of an attribute and its value into changes.

use super::json::Object;
use super::query::equality;
use super::{ScimError, USER_SCHEMA};
use node_domain::areas::scim::{AttributeChange, Email, TextField};
use node_domain::limits;
use node_domain::redaction::mask_tokens;
use serde_json::Value;

pub(super) type Changes = Result<Vec<AttributeChange>, ScimError>;

pub(super) const TEXT_FIELDS: [(&str, TextField); 6] = [
    ("username", TextField::UserName),
    ("externalid", TextField::ExternalId),
    ("displayname", TextField::DisplayName),
    ("name.givenname", TextField::GivenName),
    ("name.familyname", TextField::FamilyName),
    ("name.formatted", TextField::FormattedName),
];

/// The other attributes of RFC 7643. Providers send them by default, also together with a deactivation, so they are accepted.
/// They are not stored, and `/Schemas` does not list them. Entra ID omits the schema of those of the enterprise extension.
const NOT_STORED: &str = "schemas id meta nickname profileurl title usertype preferredlanguage locale timezone password phonenumbers \
                          ims photos addresses groups entitlements roles x509certificates \
                          employeenumber costcenter organization division department manager";
const NAMES_NOT_STORED: [&str; 3] = ["name.middlename", "name.honorificprefix", "name.honorificsuffix"];
/// Longest part of an unknown path that an error quotes.
const QUOTED_BYTES_MAX: usize = 64;

/// How a value is combined with the stored one. It matters only for lists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Add,
    Replace,
}

/// The changes for each member of an object. Entra ID uses paths as their names.
pub(super) fn from_members(members: &Object, mode: Mode) -> Changes {
    let mut changes = Vec::new();
    for (path, value) in members {
        changes.extend(from_path(path, value, mode)?);
    }
    if changes.iter().filter(|change| matches!(change, AttributeChange::Active(_))).count() > 1 {
        return Err(ScimError::syntax("active is given twice"));
    }
    Ok(changes)
}

/// The changes that set the attribute at `path`, which is in lower case. `null` removes it.
pub(super) fn from_path(path: &str, value: &Value, mode: Mode) -> Changes {
    let path = without_schema(path);
    if let Some((_, field)) = TEXT_FIELDS.iter().find(|(name, _)| *name == path) {
        return Ok(vec![AttributeChange::Text(*field, text(path, value)?)]);
    }
    if let Some((filter, part)) = path.strip_prefix("emails[").and_then(|rest| rest.split_once(']')) {
        return email_of_kind(filter, part, value);
    }
    let attribute = path.split(['.', '[']).next().unwrap_or_default();
    let is_extension = path.starts_with("urn:") && !path.starts_with("urn:ietf:params:scim:schemas:core:");
    match (path, value) {
        ("", Value::Object(members)) => from_members(members, mode),
        ("active", _) => Ok(vec![AttributeChange::Active(boolean(path, value)?)]),
        ("name", Value::Null) => {
            let parts = TEXT_FIELDS.iter().filter(|(name, _)| name.starts_with("name."));
            Ok(parts.map(|(_, field)| AttributeChange::Text(*field, String::new())).collect())
        }
        ("name", Value::Object(parts)) => {
            from_members(&parts.iter().map(|(part, value)| (format!("name.{part}"), value.clone())).collect(), mode)
        }
        ("name", _) => Err(ScimError::value("name must be an object")),
        ("emails", _) if mode == Mode::Add => Ok(vec![AttributeChange::AddEmails(emails(value)?)]),
        ("emails", _) => Ok(vec![AttributeChange::ReplaceEmails(emails(value)?)]),
        _ if is_extension || NAMES_NOT_STORED.contains(&path) || NOT_STORED.split(' ').any(|name| name == attribute) => {
            Ok(Vec::new())
        }
        _ => {
            let quoted = limits::truncate(mask_tokens(path.to_owned()), QUOTED_BYTES_MAX);
            Err(ScimError::bad_request("invalidPath", format!("a user has no attribute {quoted:?}: /Schemas lists them")))
        }
    }
}

/// Removes the URN of the user schema, which may precede any path.
pub(super) fn without_schema(path: &str) -> &str {
    match path.split_at_checked(USER_SCHEMA.len()) {
        Some((schema, "")) if schema.eq_ignore_ascii_case(USER_SCHEMA) => "",
        Some((schema, rest)) if schema.eq_ignore_ascii_case(USER_SCHEMA) => rest.strip_prefix(':').unwrap_or(path),
        _ => path,
    }
}

/// A path such as `emails[type eq "work"].value`.
fn email_of_kind(filter: &str, part: &str, value: &Value) -> Changes {
    let kind = equality(filter).filter(|(attribute, _)| attribute == "type").map(|(_, kind)| kind);
    let kind =
        kind.ok_or_else(|| ScimError::bad_request("invalidFilter", "emails can be selected only by `type eq \"TYPE\"`"))?;
    Ok(vec![match (part, value) {
        (".value", _) | ("", Value::Null) => AttributeChange::EmailOfKind { kind, value: text("emails.value", value)? },
        ("", _) => AttributeChange::EmailOfKind { kind, value: email(value)?.value },
        (".primary", _) => AttributeChange::PrimaryOfKind { kind, primary: boolean("emails.primary", value)? },
        _ => return Err(ScimError::bad_request("invalidPath", "only the value and primary of an email address can be changed")),
    }])
}

fn emails(value: &Value) -> Result<Vec<Email>, ScimError> {
    match value {
        Value::Null => Ok(Vec::new()),
        Value::Array(items) if items.len() > limits::SCIM_EMAILS_MAX => {
            Err(ScimError::value(format!("a user can have at most {} email addresses", limits::SCIM_EMAILS_MAX)))
        }
        Value::Array(items) => items.iter().map(email).collect(),
        one => Ok(vec![email(one)?]),
    }
}

fn email(item: &Value) -> Result<Email, ScimError> {
    if item.get("value").is_none() {
        return Err(ScimError::value("each of emails must be an object with a value"));
    }
    Ok(Email {
        value: text("emails.value", &item["value"])?,
        kind: text("emails.type", &item["type"])?,
        primary: boolean("emails.primary", &item["primary"])?,
    })
}

/// Surrounding spaces are removed, as they are from the claims of a login, or the two would never match.
fn text(path: &str, value: &Value) -> Result<String, ScimError> {
    match value {
        Value::Null => Ok(String::new()),
        Value::String(text) => Ok(text.trim().to_owned()),
        _ => Err(ScimError::value(format!("{path} must be a string"))),
    }
}

/// Entra ID sends `"True"` and `"False"`.
fn boolean(path: &str, value: &Value) -> Result<Option<bool>, ScimError> {
    match value {
        Value::Null => Ok(None),
        Value::Bool(flag) => Ok(Some(*flag)),
        Value::String(word) if word.eq_ignore_ascii_case("true") => Ok(Some(true)),
        Value::String(word) if word.eq_ignore_ascii_case("false") => Ok(Some(false)),
        _ => Err(ScimError::value(format!("{path} must be true or false"))),
    }
}

//! Looks for a deactivation in a request that is invalid. Nothing else in a request may keep a leaver's access alive.

use super::attributes::{Mode, from_path, without_schema};
use super::json;
use node_domain::areas::scim::{AttributeChange, TextField};
use node_domain::limits;
use serde_json::Value;

/// What an invalid request says about the user's access.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// It deactivates the user. These changes do that, and set the valid names and addresses that it contains.
    Deactivation(Vec<AttributeChange>),
    /// It may be meant to deactivate the user.
    Unclear,
    /// It is about something else.
    Absent,
}

/// Reads the body of a `POST`, `PUT` or `PATCH`, and skips whatever is invalid.
pub fn find_notice(body: &[u8]) -> Notice {
    let Some(message @ Value::Object(_)) = json::parse_leniently(body) else { return Notice::Unclear };
    let mut found = Findings::default();
    found.add("", &message, Mode::Replace);
    let operations = &message["operations"];
    for operation in operations.as_array().map_or(std::slice::from_ref(operations), Vec::as_slice) {
        let path = operation["path"].as_str().unwrap_or_default().trim().to_ascii_lowercase();
        let is = |word: &str| operation["op"].as_str().is_some_and(|op| op.eq_ignore_ascii_case(word));
        match operation.get("value") {
            _ if is("remove") => {}
            Some(value) => found.add(&path, value, if is("add") { Mode::Add } else { Mode::Replace }),
            None => found.is_unclear |= path.contains("activ"),
        }
    }
    match AttributeChange::last_active(&found.changes) {
        Some(false) => {
            let names = found.changes.into_iter().filter(is_name).take(limits::SCIM_CHANGES_MAX - 1);
            Notice::Deactivation(names.chain([AttributeChange::Active(Some(false))]).collect())
        }
        None if found.is_unclear => Notice::Unclear,
        _ => Notice::Absent,
    }
}

#[derive(Default)]
struct Findings {
    changes: Vec<AttributeChange>,
    is_unclear: bool,
}

impl Findings {
    fn add(&mut self, path: &str, value: &Value, mode: Mode) {
        if let Some(members) = value.as_object().filter(|_| without_schema(path).is_empty()) {
            let start = self.changes.len();
            members.iter().for_each(|(path, value)| self.add(path.trim(), value, mode));
            // Members have no order, so a deactivation wins over a member that contradicts it.
            let deactivation = AttributeChange::Active(Some(false));
            if self.changes[start..].contains(&deactivation) {
                self.changes.push(deactivation);
            }
            return;
        }
        match from_path(path, value, mode) {
            Ok(changes) => self.changes.extend(changes),
            Err(_) => self.is_unclear |= path.contains("activ") || json::is_false(value),
        }
    }
}

/// Whether the change sets an attribute by which logins are matched.
fn is_name(change: &AttributeChange) -> bool {
    match change {
        AttributeChange::Text(field, text) => matches!(field, TextField::UserName | TextField::ExternalId) && !text.is_empty(),
        AttributeChange::ReplaceEmails(_) | AttributeChange::AddEmails(_) | AttributeChange::EmailOfKind { .. } => true,
        AttributeChange::Active(_) | AttributeChange::PrimaryOfKind { .. } => false,
    }
}

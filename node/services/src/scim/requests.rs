//! Parses the bodies of `POST`, `PUT` and `PATCH`.

use super::attributes::{Changes, Mode, TEXT_FIELDS, from_members, from_path, without_schema};
use super::{ScimError, USER_SCHEMA, json};
use node_domain::areas::scim::AttributeChange;
use serde_json::Value;

const PATCH_SCHEMA: &str = "urn:ietf:params:scim:api:messages:2.0:PatchOp";

/// The changes that replace all attributes with those of a user resource. `active` is kept unless the resource has it.
///
/// # Errors
/// If the body is too large, or is not a user.
pub fn parse_user(body: &[u8]) -> Result<Vec<AttributeChange>, ScimError> {
    let given = from_members(&json::parse(body, USER_SCHEMA)?, Mode::Replace)?;
    let cleared = TEXT_FIELDS.iter().map(|(_, field)| AttributeChange::Text(*field, String::new()));
    Ok(cleared.chain([AttributeChange::ReplaceEmails(Vec::new())]).chain(given).collect())
}

/// The changes of a `PatchOp` message, in order.
///
/// # Errors
/// If the body is too large, or any of its operations is invalid.
pub fn parse_patch(body: &[u8]) -> Result<Vec<AttributeChange>, ScimError> {
    let message = json::parse(body, PATCH_SCHEMA)?;
    let operations = message.get("operations").and_then(Value::as_array).filter(|operations| !operations.is_empty());
    let mut changes = Vec::new();
    for operation in operations.ok_or_else(|| ScimError::syntax("Operations must be a list of at least one operation"))? {
        changes.extend(parse_operation(operation)?);
    }
    Ok(changes)
}

fn parse_operation(operation: &Value) -> Changes {
    let path = match &operation["path"] {
        Value::Null => String::new(),
        Value::String(path) => path.trim().to_ascii_lowercase(),
        _ => return Err(ScimError::bad_request("invalidPath", "path must be a string")),
    };
    let mode = match operation["op"].as_str().unwrap_or_default().to_ascii_lowercase().as_str() {
        "add" => Mode::Add,
        "replace" => Mode::Replace,
        "remove" => return removal(&path),
        _ => return Err(ScimError::syntax("op must be add, replace or remove")),
    };
    match operation.get("value") {
        Some(value) if !path.is_empty() || value.is_object() => from_path(&path, value, mode),
        _ => Err(ScimError::value("add and replace need a value, which must be an object if there is no path")),
    }
}

fn removal(path: &str) -> Changes {
    match without_schema(path) {
        "" => Err(ScimError::bad_request("noTarget", "remove needs a path")),
        "username" => Err(ScimError::bad_request("mutability", "userName is required, and cannot be removed")),
        _ => from_path(path, &Value::Null, Mode::Replace),
    }
}

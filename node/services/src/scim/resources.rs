//! Writes users and lists of resources. `base` is the URL of a mount's endpoints, without a final slash.

use super::{Filter, Projection, Query, USER_SCHEMA};
use node_domain::areas::scim::{Email, Scim, ScimId, ScimUser};
use node_domain::ids::Stamp;
use serde_json::{Value, json};

/// The attributes that no projection removes.
const ALWAYS_RETURNED: [&str; 2] = ["id", "schemas"];

/// The URL of a user.
pub fn location(base: &str, id: ScimId) -> String {
    format!("{base}/Users/{}", uuid::Uuid::from_bytes(id.0))
}

/// A user resource.
pub fn user(base: &str, user: &ScimUser, projection: &Projection) -> Value {
    let attributes = &user.attributes;
    let email = |email: &Email| json!({ "value": email.value, "type": email.kind, "primary": email.primary });
    let mut resource = json!({
        "schemas": [USER_SCHEMA],
        "id": uuid::Uuid::from_bytes(user.id.0).to_string(),
        "externalId": attributes.external_id,
        "userName": attributes.user_name,
        "displayName": attributes.display_name,
        "name": { "givenName": attributes.given_name, "familyName": attributes.family_name, "formatted": attributes.formatted_name },
        "emails": attributes.emails.iter().map(email).collect::<Vec<_>>(),
        "active": attributes.active,
        "meta": {
            "resourceType": "User",
            "created": date_time(user.created),
            "lastModified": date_time(user.modified),
            "location": location(base, user.id),
        },
    });
    prune(&mut resource, "", projection);
    resource
}

/// One page of a mount's users. Its cost depends on the size of the page, not on the number of users.
pub fn search(base: &str, scim: &Scim, mount: &str, query: &Query) -> Value {
    let Query { filter, start, count, projection } = query;
    let to_json = |found: &ScimUser| user(base, found, projection);
    let Some(filter) = filter else {
        return list(scim.count(mount), *start, scim.listed_from(mount, *start).take(*count).map(to_json).collect());
    };
    let is_same = |one: &str, other: &str| one.to_lowercase() == other.to_lowercase();
    let named = |name: &str| scim.named(mount, name).filter(|found| !found.is_deleted);
    let found: Vec<&ScimUser> = match filter {
        Filter::UserName(name) => named(name).filter(|found| is_same(&found.attributes.user_name, name)).collect(),
        Filter::ExternalId(id) => named(id).filter(|found| found.attributes.external_id == *id).collect(),
        Filter::Id(id) => {
            uuid::Uuid::try_parse(id).ok().and_then(|id| scim.user(mount, ScimId(id.into_bytes()))).into_iter().collect()
        }
        Filter::Email(address, kind) => {
            let is_match =
                |email: &Email| is_same(&email.value, address) && kind.as_deref().is_none_or(|kind| is_same(&email.kind, kind));
            named(address).filter(|found| found.attributes.emails.iter().any(is_match)).collect()
        }
        Filter::Manager => Vec::new(),
    };
    list(found.len(), *start, found.into_iter().skip(*start).take(*count).map(to_json).collect())
}

/// A `ListResponse`. `start` is counted from 0.
pub fn list(total: usize, start: usize, resources: Vec<Value>) -> Value {
    let mut list = json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total,
        "startIndex": start + 1,
        "itemsPerPage": resources.len(),
    });
    list["Resources"] = resources.into();
    list
}

/// Removes what is unassigned or not selected. Returns whether anything remains.
fn prune(value: &mut Value, path: &str, projection: &Projection) -> bool {
    match value {
        Value::Object(members) => {
            members.retain(|name, member| {
                let name = name.to_ascii_lowercase();
                prune(member, &if path.is_empty() { name } else { format!("{path}.{name}") }, projection)
            });
            !members.is_empty()
        }
        Value::Array(items) => {
            items.retain_mut(|item| prune(item, path, projection));
            !items.is_empty()
        }
        Value::Null => false,
        Value::String(text) if text.is_empty() => false,
        _ => {
            let parent = path.split('.').next().unwrap_or(path);
            let is_in = |paths: &[String]| paths.iter().any(|named| named == path || named == parent);
            ALWAYS_RETURNED.contains(&path)
                || ((projection.included.is_empty() || is_in(&projection.included)) && !is_in(&projection.excluded))
        }
    }
}

fn date_time(stamp: Stamp) -> String {
    let time = i64::try_from(stamp.as_ms()).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.unwrap_or(jiff::Timestamp::MAX).to_string()
}

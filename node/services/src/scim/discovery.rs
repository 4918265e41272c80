//! The documents by which a client learns what is supported (RFC 7644, section 4).

use super::USER_SCHEMA;
use node_domain::limits;
use serde_json::{Value, json};

/// `/ServiceProviderConfig`.
pub fn configuration(base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "patch": { "supported": true },
        "bulk": { "supported": false, "maxOperations": 0, "maxPayloadSize": 0 },
        "filter": { "supported": true, "maxResults": limits::SCIM_PAGE_MAX },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [{
            "type": "oauthbearertoken",
            "name": "Bearer token",
            "description": "The token that `holdfast scim enable` prints.",
        }],
        "meta": { "resourceType": "ServiceProviderConfig", "location": format!("{base}/ServiceProviderConfig") },
    })
}

/// The only entry of `/ResourceTypes`.
pub fn user_type(base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
        "id": "User",
        "name": "User",
        "endpoint": "/Users",
        "schema": USER_SCHEMA,
        "meta": { "resourceType": "ResourceType", "location": format!("{base}/ResourceTypes/User") },
    })
}

/// The only entry of `/Schemas`. It lists the attributes that are stored.
pub fn user_schema(base: &str) -> Value {
    let text = |name| attribute(name, "string");
    let mut user_name = text("userName");
    user_name["required"] = true.into();
    user_name["uniqueness"] = "server".into();
    let mut name = attribute("name", "complex");
    name["subAttributes"] = json!([text("formatted"), text("familyName"), text("givenName")]);
    let mut emails = attribute("emails", "complex");
    emails["multiValued"] = true.into();
    emails["subAttributes"] = json!([text("value"), text("type"), attribute("primary", "boolean")]);
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"],
        "id": USER_SCHEMA,
        "name": "User",
        "description": "A person at the identity provider. Creating one grants no access, and deactivating one ends it.",
        "attributes": [user_name, name, text("displayName"), emails, attribute("active", "boolean")],
        "meta": { "resourceType": "Schema", "location": format!("{base}/Schemas/{USER_SCHEMA}") },
    })
}

fn attribute(name: &str, kind: &str) -> Value {
    json!({
        "name": name,
        "type": kind,
        "multiValued": false,
        "required": false,
        "caseExact": false,
        "mutability": "readWrite",
        "returned": "default",
        "uniqueness": "none",
    })
}

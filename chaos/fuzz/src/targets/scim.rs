//! The bodies and query strings that an identity provider sends to the SCIM endpoints.

use crate::input::text;
use node_domain::areas::scim::UserAttributes;
use node_domain::limits;
use node_services::scim::{Notice, Query, find_notice, parse_patch, parse_user};

/// Whatever parses can be applied, and no page exceeds the limit.
pub(super) fn run(bytes: &[u8]) {
    let mut attributes = UserAttributes::default();
    for change in parse_user(bytes).into_iter().chain(parse_patch(bytes)).flatten() {
        attributes.apply(&change);
    }
    if let Notice::Deactivation(changes) = find_notice(bytes) {
        assert!(changes.len() <= limits::SCIM_CHANGES_MAX, "a deactivation has no bound");
    }
    for query in Query::from_body(bytes).into_iter().chain(Query::from_url(text(bytes))) {
        assert!(query.count <= limits::SCIM_PAGE_MAX, "a page has no bound");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        r#"{"schemas":["urn:ietf:params:scim:schemas:core:2.0:User"],"userName":"a","name":{"givenName":"b"},"emails":[{"value":"c"}]}"#,
        r#"{"schemas":["urn:ietf:params:scim:api:messages:2.0:PatchOp"],"Operations":[{"op":"Replace","value":{"active":"False"}},
            {"op":"remove","path":"emails[type eq \"work\"].value"}]}"#,
        r#"{"schemas":["urn:ietf:params:scim:api:messages:2.0:SearchRequest"],"count":2,"attributes":["name.givenName"]}"#,
        "filter=userName+eq+%22a%22&startIndex=1&count=100&excludedAttributes=emails",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

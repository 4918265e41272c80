//! The dialects of providers, and input that must be refused.

use super::*;
use node_domain::areas::scim::{AttributeChange, ScimId, ScimUser, TextField, UserAttributes};
use node_domain::ids::Stamp;
use proptest::prelude::*;
use serde_json::json;

fn patch(operations: &str) -> Result<Vec<AttributeChange>, ScimError> {
    let body = format!(r#"{{"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [{operations}]}}"#);
    parse_patch(body.as_bytes())
}

fn applied(changes: &[AttributeChange]) -> UserAttributes {
    let mut attributes = UserAttributes::default();
    changes.iter().for_each(|change| attributes.apply(change));
    attributes
}

#[test]
fn every_dialect_of_a_deactivation_is_one() {
    for operation in [
        r#"{"op": "replace", "value": {"active": false}}"#,
        r#"{"op": "Replace", "path": "active", "value": "False"}"#,
        r#"{"op": "Add", "path": "Active", "value": false}"#,
        r#"{"op": "Replace", "path": "active", "value": "False"}, {"op": "Remove", "path": "manager"}"#,
        r#"{"op": "replace", "value": {"id": "7", "name.middleName": "M", "urn:example:User:team": 7, "active": "false"}}"#,
        r#"{"op": "replace", "path": "urn:ietf:params:scim:schemas:core:2.0:User:active", "value": false}"#,
        r#"{"op": "replace", "value": {"urn:ietf:params:scim:schemas:core:2.0:User": {"active": false}}}"#,
        r#"{"op": "Add", "path": "addresses[type eq \"work\"].region", "value": "X"}, {"op": "add", "value": {"active": false}}"#,
    ] {
        assert_eq!(patch(operation), Ok(vec![AttributeChange::Active(Some(false))]), "{operation}");
    }
}

#[test]
fn a_deactivation_that_is_misspelled_or_contradictory_is_refused() {
    for (operation, kind) in [
        (r#"{"op": "replace", "value": {"active": false, "Active": true}}"#, "invalidSyntax"),
        (
            r#"{"op": "add", "value": {"active": false, "urn:ietf:params:scim:schemas:core:2.0:User:active": true}}"#,
            "invalidSyntax",
        ),
        (r#"{"op": "replace", "path": "activ", "value": false}"#, "invalidPath"),
        (r#"{"op": "replace", "path": "urn:ietf:params:scim:schemas:core:2.0:Users:active", "value": false}"#, "invalidPath"),
        (r#"{"op": "replace", "path": "active", "value": 0}"#, "invalidValue"),
        (r#"{"op": "replace", "path": "active", "value": "no"}"#, "invalidValue"),
        (r#"{"op": "replace", "path": "active"}"#, "invalidValue"),
        (r#"{"op": "replace", "value": false}"#, "invalidValue"),
        (r#"{"op": "disable", "path": "active", "value": false}"#, "invalidSyntax"),
        (r#"{"op": "remove"}"#, "noTarget"),
        ("7", "invalidSyntax"),
        ("", "invalidSyntax"),
    ] {
        assert_eq!(patch(operation).map_err(|error| error.kind), Err(Some(kind)), "{operation}");
    }
}

#[test]
fn a_deactivation_is_found_whatever_else_the_request_contains() {
    let inactive = AttributeChange::Active(Some(false));
    for body in [
        &br#"{"Operations": [{"op": "replace", "path": "active", "value": false}, {"op": "add", "path": "shoe", "value": 1}, 7]}"#[..],
        br#"{"Operations": {"op": "disable", "value": {"active": "False", "name": 7}}}"#,
        br#"{"active": false, "ACTIVE": true, "title": 1, "title": 2}"#,
        br#"{"active": false, "urn:ietf:params:scim:schemas:core:2.0:User:active": true}"#,
        b"{\"displayName\": \"Ren\xe9\", \"active\": false}",
    ] {
        assert_eq!(find_notice(body), Notice::Deactivation(vec![inactive.clone()]), "{}", String::from_utf8_lossy(body));
    }
    let new_id = AttributeChange::Text(TextField::ExternalId, "B".into());
    assert_eq!(
        find_notice(br#"{"externalId": "B", "emails": 7, "active": false}"#),
        Notice::Deactivation(vec![new_id, inactive])
    );
}

#[test]
fn an_invalid_request_is_unclear_only_if_it_may_be_a_deactivation() {
    for (body, notice) in [
        (r#"{"active": fal"#, Notice::Unclear),
        (r#"{"active": "no"}"#, Notice::Unclear),
        (r#"{"Operations": [{"op": "replace", "path": "enabled", "value": false}]}"#, Notice::Unclear),
        (r#"{"Operations": [{"op": "replace", "path": "active"}]}"#, Notice::Unclear),
        (r#"{"Operations": [{"op": "replace", "path": "shoe", "value": 1}]}"#, Notice::Absent),
        (r#"{"active": true, "shoe": 1}"#, Notice::Absent),
    ] {
        assert_eq!(find_notice(body.as_bytes()), notice, "{body}");
    }
}

#[test]
fn an_outage_gets_the_status_that_providers_repeat() {
    use axum::response::IntoResponse;
    let response = ScimError::from(node_core::status::Refused::unavailable("no quorum")).into_response();
    assert!(response.status().as_u16() == 429 && response.headers().contains_key("retry-after"));
}

#[test]
fn entra_changes_an_address_by_its_type() {
    let set = |value: &str| format!(r#"{{"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "{value}"}}"#);
    let emails = applied(&patch(&[set("old@example.org"), set("New@example.org")].join(",")).unwrap()).emails;
    assert_eq!(Vec::from_iter(emails.iter().map(|email| (&*email.kind, &*email.value))), [("work", "New@example.org")]);
}

#[test]
fn a_filter_is_one_comparison_and_never_ignored() {
    let filter = |text: &str| Query::from_url(&format!("aadOptscim062020&filter={text}")).map(|query| query.filter);
    assert_eq!(filter("USERNAME+Eq+%22a%5C%22+b%22"), Ok(Some(Filter::UserName("a\" b".into()))));
    for (text, parsed) in [
        ("externalId+eq+jyoung", Filter::ExternalId("jyoung".into())),
        (r#"emails[type+eq+"work"].value+eq+"A@example.org""#, Filter::Email("A@example.org".into(), Some("work".into()))),
        (r#"id+eq+"7"+and+manager+eq+"8""#, Filter::Manager),
    ] {
        assert_eq!(filter(text), Ok(Some(parsed)), "{text}");
    }
    for text in ["", "userName+co+\"a\"", "userName+eq+a+b", "userName+eq+\"a\"+or+userName+eq+\"b\"", "title+eq+\"a\""] {
        assert_eq!(filter(text).map_err(|error| error.kind), Err(Some("invalidFilter")), "{text}");
    }
}

proptest! {
    #[test]
    fn a_user_that_is_written_is_read_back(name in "[!-~é\"]{1,20}", id in "[!-~]{0,9}", address in "[a-z@.]{1,9}", active: Option<bool>) {
        let body = json!({ "schemas": [USER_SCHEMA], "userName": name, "externalId": id, "emails": [{ "value": address }], "active": active });
        let attributes = applied(&parse_user(body.to_string().as_bytes()).unwrap());
        prop_assert_eq!((&attributes.user_name, &attributes.external_id, attributes.active), (&name, &id, active));
        let user = ScimUser {
            mount: "oidc".into(),
            id: ScimId([1; 16]),
            attributes,
            former_names: Vec::new(),
            created: Stamp(1),
            modified: Stamp(1),
            is_deleted: false,
            deactivation: None,
        };
        let written = resources::user("https://example.org", &user, &Projection::default());
        prop_assert_eq!(applied(&parse_user(written.to_string().as_bytes()).unwrap()), user.attributes);
    }

    #[test]
    fn no_error_quotes_a_value(path in r#"(emails|name|active|password|userName|type eq |[\[\]."é:]){0,5}"#, depth in 0..3_usize) {
        let value = (0..depth).fold(json!("hunter2"), |inner, _| json!([{ "value": inner }]));
        if let Err(error) = patch(&json!({ "op": "add", "path": path, "value": value }).to_string()) {
            prop_assert!(error.status.is_client_error() && !error.detail.contains("hunter2"));
        }
    }
}

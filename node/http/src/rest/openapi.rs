//! Generates the OpenAPI 3.1 document from the route table and the protobuf descriptors with their comments.

use super::endpoints::{Body, OWN_TOKEN, Operation};
use super::json_mapping::{self, BASE64_KEY, FIELDS, Format, REFUSAL, VALUE, WRAPPERS};
use super::{BASE, CALLS, descriptors, stream, warnings};
use axum::body::Bytes;
use axum::http::Method;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::{Map, Value, json};
use std::sync::LazyLock;

static TEXT: LazyLock<Bytes> = LazyLock::new(|| build_document().to_string().into());

/// Returns the document as JSON.
pub(super) fn text() -> Bytes {
    TEXT.clone()
}

fn build_document() -> Value {
    let mut paths = Map::new();
    for (operation, call) in CALLS.iter() {
        let path = format!("{BASE}{}", operation.path.replace("{*", "{"));
        let entry = paths.entry(path).or_insert_with(|| json!({}));
        entry[operation.method.as_str().to_lowercase()] = describe_operation(operation, &call.method);
    }
    let messages = descriptors::messages().map(|message| (message.name().to_owned(), message_schema(&message)));
    let schemas = messages.chain(CALLS.iter().filter_map(|(operation, call)| body_schema(operation, &call.method)));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Holdfast",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "The Holdfast REST API for secrets and access control. Released names, paths and fields stay compatible.",
        },
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
            "schemas": schemas.chain([("Problem".to_owned(), problem_schema())]).collect::<Map<_, _>>(),
        },
    })
}

/// Services and calls that need no token.
const UNAUTHENTICATED: [&str; 9] = [
    "Login",
    "Seal",
    "Failover",
    "Cluster.Health",
    "Wrapping.Lookup",
    "Wrapping.Unwrap",
    "Invitations.Lookup",
    "Invitations.Accept",
    "Pipelines.Begin",
];

/// Returns the `operationId`. It ends in `Self` for operations on the caller's own token.
fn operation_id(operation: &Operation, method: &MethodDescriptor) -> String {
    let id = format!("{}{}", method.parent_service().name(), method.name());
    let is_own = operation.path.starts_with(OWN_TOKEN) && !id.ends_with("Self");
    if is_own { id + "Self" } else { id }
}

fn describe_operation(operation: &Operation, method: &MethodDescriptor) -> Value {
    let service = method.parent_service().name().to_owned();
    let file = method.parent_file();
    let comment = descriptors::comment(file.name(), method.path()).unwrap_or_default();
    let mut object = json!({
        "operationId": operation_id(operation, method),
        "tags": [service],
        "description": comment,
        "parameters": parameters(operation, &method.input()),
        "responses": {
            "200": { "description": "The request succeeded.", "content": response_content(method) },
            "default": {
                "description": "The request failed, or its outcome is unknown.",
                "content": { "application/problem+json": { "schema": reference("Problem") } },
            },
        },
    });
    if UNAUTHENTICATED.contains(&operation.rpc) || UNAUTHENTICATED.contains(&method.parent_service().name()) {
        object["security"] = json!([]);
    }
    if let Some((name, _)) = body_schema(operation, method) {
        object["requestBody"] = json!({ "content": { "application/json": { "schema": reference(&name) } } });
    }
    object
}

/// Returns the name and schema of the request body: its message, without the fields that the URL path sets.
fn body_schema(operation: &Operation, method: &MethodDescriptor) -> Option<(String, Value)> {
    let message = match operation.body {
        Body::None => return None,
        Body::Message => method.input(),
        Body::Field(name) => method.input().get_field_by_name(name)?.kind().as_message()?.clone(),
    };
    let mut schema = message_schema(&message);
    let members = schema.get_mut("properties")?.as_object_mut()?;
    let field_count = members.len();
    members.retain(|name, _| !operation.is_set_by_path(name));
    let name = match members.len() == field_count {
        true => message.name().to_owned(),
        false => format!("{}Body", operation_id(operation, method)),
    };
    Some((name, schema))
}

fn response_content(method: &MethodDescriptor) -> Value {
    let output = method.output();
    if !method.is_server_streaming() {
        return json!({ "application/json": { "schema": reference(output.name()) } });
    }
    let stream_of = |item: &str| json!({ "schema": { "type": "string", "description": format!("Each {item} is one {}, as JSON.", output.name()) } });
    json!({ "application/x-ndjson": stream_of("line"), "text/event-stream": stream_of("event") })
}

fn parameters(operation: &Operation, input: &MessageDescriptor) -> Vec<Value> {
    let in_path = operation.path_parameters().map(|name| {
        let field = input.get_field_by_name(name);
        let schema =
            field.map_or_else(|| json!({ "type": "string" }), |field| value_schema(&field.kind(), json_mapping::format(&field)));
        json!({ "name": name, "in": "path", "required": true, "schema": schema })
    });
    let in_query = input.fields().filter(|field| operation.body == Body::None && !operation.is_set_by_path(field.name()));
    let in_query = in_query.map(|field| {
        let style = if field.is_map() { "deepObject" } else { "form" };
        json!({ "name": json_mapping::name(&field), "in": "query", "style": style, "explode": true, "schema": field_schema(&field) })
    });
    in_path.chain(in_query).chain(super::edit::openapi_parameters(operation.rpc)).chain(headers(operation, input)).collect()
}

/// The pattern of `If-Match`: `*`, or a list of versions and entity tags.
const IF_MATCH: &str = r#"^(\*|("*\+?[0-9]+"*|(W/)?"[^",]*")( *, *("*\+?[0-9]+"*|(W/)?"[^",]*"))*)$"#;

/// The headers that an operation takes. A generated client has no other way to send them.
fn headers(operation: &Operation, input: &MessageDescriptor) -> Vec<Value> {
    let has = |field| input.get_field_by_name(field).is_some();
    let is_change = operation.method != Method::GET;
    let has_condition = has("expect");
    let all = [
        (
            is_change,
            "Idempotency-Key",
            "^.*$",
            "Idempotency key: a request that is retried with the same key is applied once and gets the same response.",
        ),
        (has_condition, "If-Match", IF_MATCH, "Apply the change only if the current version is listed; `*` matches any."),
        (has_condition, "If-None-Match", r"^\*$", "With `*`, apply the change only if the resource does not exist yet."),
        (has(stream::RESUME_FIELD), "Last-Event-ID", "^[0-9]*$", "Resume the stream after the event with this id."),
    ];
    let describe = |(_, name, pattern, description)| json!({ "name": name, "in": "header", "description": description, "schema": { "type": "string", "pattern": pattern } });
    all.into_iter().filter(|(is_accepted, ..)| *is_accepted).map(describe).collect()
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// Returns the alternatives for a `oneOf`, because OpenAPI Generator does not support a list of types.
fn string_or_object() -> Value {
    json!([{ "type": "string" }, { "type": "object", "additionalProperties": true }])
}

fn message_schema(message: &MessageDescriptor) -> Value {
    match message.full_name() {
        VALUE => json!({
            "description": format!("A string, an object of fields, or {{\"{BASE64_KEY}\": …}} for binary data."),
            "oneOf": string_or_object(),
        }),
        FIELDS => json!({ "type": "object", "additionalProperties": true }),
        REFUSAL => json!({
            "type": "object",
            "properties": {
                "status": { "type": "integer" },
                "detail": { "type": "string" },
                "code": { "type": "string" },
                "fields": { "type": "object", "additionalProperties": true },
            },
        }),
        name if WRAPPERS.contains(&name) => message.fields().next().map_or_else(|| json!({}), |only| field_schema(&only)),
        _ => {
            let mut properties: Map<String, Value> =
                message.fields().map(|field| (json_mapping::name(&field).to_owned(), field_schema(&field))).collect();
            if warnings::is_added_to(message) {
                let comment = "In the response to a write: what it may not do as intended. Absent if there are no warnings.";
                properties.insert(
                    warnings::MEMBER.to_owned(),
                    json!({ "type": "array", "items": { "type": "string" }, "description": comment }),
                );
            }
            let file = message.parent_file();
            let comment = descriptors::comment(file.name(), message.path()).unwrap_or_default();
            let mut schema =
                json!({ "type": "object", "description": comment, "properties": properties, "additionalProperties": false });
            let excluded = exclusions(message);
            if !excluded.is_empty() {
                schema["not"] = json!({ "anyOf": excluded });
            }
            schema
        }
    }
}

/// Returns each pair of mutually exclusive (`oneof`) fields.
fn exclusions(message: &MessageDescriptor) -> Vec<Value> {
    let mut pairs = Vec::new();
    for oneof in message.oneofs() {
        let names: Vec<String> = oneof.fields().map(|field| json_mapping::name(&field).to_owned()).collect();
        for (at, first) in names.iter().enumerate() {
            pairs.extend(names[at + 1..].iter().map(|other| json!({ "required": [first, other] })));
        }
    }
    pairs
}

/// Returns a field's schema, with its doc comment as the description.
fn field_schema(field: &FieldDescriptor) -> Value {
    let single = value_schema(&field.kind(), json_mapping::format(field));
    let mut schema = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            json!({ "type": "object", "additionalProperties": value_schema(&entry.map_entry_value_field().kind(), json_mapping::format(field)) })
        }
        _ if field.is_list() => json!({ "type": "array", "items": single }),
        _ => single,
    };
    let file = field.parent_file();
    if let Some(comment) = descriptors::comment(file.name(), field.path()) {
        schema["description"] = comment.into();
    }
    schema
}

fn value_schema(kind: &Kind, format: Format) -> Value {
    match (kind, format) {
        (_, Format::Time { .. }) => json!({ "type": "string", "format": "date-time" }),
        (_, Format::Uuid) => json!({ "type": "string", "format": "uuid" }),
        (_, Format::Hex) => json!({ "type": "string", "pattern": "^([0-9a-f]{2})*$" }),
        (_, Format::Document) => json!({}),
        (_, Format::Text) => json!({ "oneOf": string_or_object() }),
        (_, Format::Base64) => json!({ "type": "string", "contentEncoding": "base64" }),
        (Kind::Message(message), _) => reference(message.name()),
        (Kind::Bool, _) => json!({ "type": "boolean" }),
        (Kind::Uint32, _) => json!({ "type": "integer", "minimum": 0, "maximum": u32::MAX }),
        (Kind::Uint64, _) => json!({ "type": "integer", "minimum": 0, "maximum": u64::MAX }),
        (Kind::Int32, _) => json!({ "type": "integer", "format": "int32" }),
        (Kind::Double, _) => json!({ "type": "number" }),
        (Kind::Enum(descriptor), _) => {
            let prefix = json_mapping::enum_prefix(descriptor);
            let names: Vec<String> = descriptor.values().map(|value| json_mapping::enum_name(&prefix, value.name())).collect();
            json!({ "type": "string", "enum": names })
        }
        _ => json!({ "type": "string" }),
    }
}

fn problem_schema() -> Value {
    json!({
        "type": "object",
        "description": "An error response, as defined by RFC 9457.",
        "required": ["title", "status", "detail", "reason"],
        "properties": {
            "title": { "type": "string" },
            "status": { "type": "integer" },
            "detail": { "type": "string", "description": "A human-readable explanation; its wording may change." },
            "reason": { "type": "string", "description": "A stable, machine-readable error code." },
            "hint": { "type": "string", "description": "What to do about it." },
            "outcome": { "type": "string", "description": "`unknown` if the change may have been applied, or may still be." },
            "final_for": { "type": "string", "description": "The request id, if no attempt of the request was or will be applied." },
            "retry_after_ms": { "type": "integer" },
            "code": { "type": "string", "description": "The exact cause, or else the same as `reason`." },
            "fields": { "type": "object", "additionalProperties": true, "description": "The fields that belong to `code`." },
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_schema_has_a_list_of_types() {
        assert!(!build_document().to_string().contains(r#""type":["#));
    }

    #[test]
    fn a_body_says_nothing_that_the_address_says_and_no_two_things_that_exclude_each_other() {
        let described = build_document();
        let schemas = &described["components"]["schemas"];
        let put = &described["paths"]["/api/v1/environments/{environment}/secrets/{path}"]["put"];
        let body = &put["requestBody"]["content"]["application/json"]["schema"]["$ref"];
        assert_eq!(body, "#/components/schemas/SecretsPutBody");
        let members: Vec<&String> = schemas["SecretsPutBody"]["properties"].as_object().unwrap().keys().collect();
        assert_eq!(members, ["allow_empty", "distinct_variable", "expect", "keep_fields", "metadata", "value"]);
        let headers = put["parameters"].as_array().unwrap().iter().filter(|parameter| parameter["in"] == "header");
        assert_eq!(headers.map(|header| &header["name"]).collect::<Vec<_>>(), ["Idempotency-Key", "If-Match", "If-None-Match"]);
        assert_eq!(schemas["Expectation"]["not"], json!({ "anyOf": [{ "required": ["absent", "version"] }] }));
        let operations = CALLS.iter().map(|(operation, call)| operation_id(operation, &call.method));
        let ids: std::collections::BTreeSet<String> = operations.collect();
        assert_eq!(ids.len(), CALLS.len(), "each operation has an id of its own");
        assert!(schemas["Policy"].get("not").is_none(), "what may be absent is no choice");
    }
}

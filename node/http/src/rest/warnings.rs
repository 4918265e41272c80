//! The `warnings` member of a write's response. It collects every warning as a sentence, from gRPC metadata and response fields.

use super::{CALLS, to_json};
use axum::http::Method;
use prost_reflect::{DynamicMessage, MessageDescriptor, ReflectMessage, Value};
use proto::v1;

pub(super) const MEMBER: &str = "warnings";

/// Whether this message is the response to a write and has no `warnings` field of its own.
pub(super) fn is_added_to(message: &MessageDescriptor) -> bool {
    message.get_field_by_name(MEMBER).is_none()
        && CALLS.iter().any(|(operation, call)| operation.method != Method::GET && call.method.output() == *message)
}

/// The path or name that a request writes to.
pub(super) fn subject(request: &DynamicMessage) -> String {
    ["path", "to", "name"]
        .into_iter()
        .find_map(|name| Some(request.get_field_by_name(name)?.as_str()?.to_owned()))
        .unwrap_or_default()
}

/// The warnings that a response has in other fields than `warnings`.
pub(crate) fn in_fields(response: &DynamicMessage, subject: &str) -> Vec<String> {
    fn typed<T: prost::Message + Default>(response: &DynamicMessage) -> T {
        response.transcode_to().unwrap_or_default()
    }
    match response.descriptor().name() {
        "PutResponse" if response.has_field_by_name("warning") => {
            Vec::from_iter(typed::<v1::PutResponse>(response).warning_text(subject))
        }
        "RevokeTokenResponse" => Vec::from_iter(typed::<v1::RevokeTokenResponse>(response).warning_text()),
        "DeleteCredentialRoleResponse" => {
            Vec::from_iter(typed::<v1::DeleteCredentialRoleResponse>(response).warning_text(subject))
        }
        "Schedule" => Vec::from_iter(typed::<v1::Schedule>(response).warning),
        "VersionsResponse" => {
            let v1::VersionsResponse { warning, copies, .. } = typed(response);
            warning.into_iter().chain(copies).collect()
        }
        "ChangeRequest" => typed::<v1::ChangeRequest>(response).items.into_iter().filter_map(|item| item.warning).collect(),
        "Promotion" => typed::<v1::Promotion>(response).items.into_iter().filter_map(|item| item.warning).collect(),
        "UserResponse" if typed::<v1::UserResponse>(response).has_remaining => {
            vec![format!("{subject} leaves active credentials or settings behind: offboard {subject} to see and revoke them")]
        }
        _ => Vec::new(),
    }
}

/// Writes a response as JSON, with `warnings` appended to any that it already contains.
pub(super) fn write(response: &mut DynamicMessage, mut warnings: Vec<String>, out: &mut Vec<u8>) {
    if !warnings.is_empty()
        && let Some(Value::List(own)) = response.get_field_by_name_mut(MEMBER)
    {
        own.extend(warnings.drain(..).map(Value::String));
    }
    to_json::write_message(response, out);
    if !warnings.is_empty() {
        to_json::add_member(MEMBER, serde_json::Value::from(warnings).to_string().as_bytes(), out);
    }
}

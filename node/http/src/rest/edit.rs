//! The query parameters that send a write through `Edits.Apply`, and the member `edit` of its response.
//!
//! They are not headers, because a node of an older release would ignore those and apply a dry run.

use super::call::{Rpc, RpcResponse};
use super::{HttpError, descriptors, to_json};
use crate::in_process::Requester;
use prost::Message;
use prost_reflect::{DynamicMessage, Value};
use proto::edits::ObjectMethods;
use proto::v1;
use serde_json::json;
use tonic::Status;

/// Name, type and description.
const PARAMETERS: [(&str, &str, &str); 4] = [
    ("report", "boolean", "Add the member `edit`, an EditReport, to the response. The next three parameters imply it."),
    ("dry_run", "boolean", "Only report what would change."),
    ("require_confirmation", "boolean", "If the edit has risks that are not accepted, return its report instead of an error."),
    ("confirmation", "string", "Confirms the risks of an earlier report."),
];

pub(super) fn is_parameter(method: &str, name: &str) -> bool {
    PARAMETERS.iter().any(|(known, ..)| *known == name) && ObjectMethods::edited_by(method).is_some()
}

/// Returns the OpenAPI descriptions of the parameters that the method accepts.
pub(super) fn openapi_parameters(method: &str) -> impl Iterator<Item = serde_json::Value> {
    let accepted = PARAMETERS.into_iter().filter(|(name, ..)| is_parameter(method, name));
    accepted.map(|(name, kind, description)| json!({ "name": name, "in": "query", "description": description, "schema": { "type": kind } }))
}

/// Parses the edit options from the query string. Returns `None` if no report is requested.
pub(super) fn parse_options(method: &str, query: &str) -> Result<Option<v1::EditOptions>, HttpError> {
    let mut options = None::<v1::EditOptions>;
    for (name, text) in url::form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| is_parameter(method, name)) {
        if name != "confirmation"
            && !text.parse::<bool>().map_err(|_| HttpError::invalid(format!("{name}: expected true or false")))?
        {
            continue;
        }
        let options = options.get_or_insert_default();
        options.dry_run |= name == "dry_run";
        options.require_confirmation |= name.ends_with("confirmation");
        if name == "confirmation" {
            options.confirmation = text.into_owned();
        }
    }
    Ok(options)
}

/// A method's response, and the report as JSON.
pub(super) type EditResponse = (RpcResponse, Option<Vec<u8>>);

/// Calls a method: directly, or with these options through `Edits.Apply`.
pub(super) async fn send(
    call: &Rpc,
    requester: Requester,
    message: DynamicMessage,
    options: Option<v1::EditOptions>,
) -> Result<EditResponse, Status> {
    if options.is_none() {
        let requester = requester.with_risk_check(call.path(), &message);
        return Ok((call.unary(requester, message).await?, None));
    }
    let internal = |error: prost::DecodeError| Status::internal(error.to_string());
    let apply = Rpc::new(descriptors::method("Edits.Apply").expect("the contract has this method"));
    let method = format!("{}.{}", call.method.parent_service().name(), call.method.name());
    let mut request = DynamicMessage::new(apply.method.input());
    request
        .transcode_from(&v1::ApplyEditRequest { method, payload: message.encode_to_vec().into(), options })
        .map_err(internal)?;
    let (response, warnings) = apply.unary(requester, request).await?;
    let payload = response.get_field_by_name("payload").as_deref().and_then(Value::as_bytes).cloned().unwrap_or_default();
    let report = response.get_field_by_name("report").as_deref().and_then(Value::as_message).map(|report| {
        let mut json = Vec::new();
        to_json::write_message(report, &mut json);
        json
    });
    Ok(((DynamicMessage::decode(call.method.output(), payload).map_err(internal)?, warnings), report))
}

//! `If-Match` with `*`, a list of entity tags, or weak tags (RFC 9110, 13.1.1).
//!
//! A check-and-set write can expect only one version. This node therefore looks up the current version in its local state and, if
//! the header matches it, sends it as the expected version for the leader to check.

use super::call::Rpc;
use super::edit::{self, EditResponse};
use super::warnings::subject;
use crate::body::HttpError;
use crate::in_process::Requester;
use node_core::status::REASON;
use node_domain::RejectionKind;
use node_services::request::ATTEMPTS_MAX;
use prost_reflect::{DynamicMessage, Value};
use tonic::Status;

/// A version that no secret has. A write that expects it passes through the permission check, and is then refused and recorded.
const NO_VERSION: u64 = u64::MAX;

/// The versions that a change may replace.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum IfMatch {
    /// Any, if the secret exists.
    Any,
    /// One of these. Weak tags and tags that are not versions match nothing, and are left out.
    OneOf(Vec<u64>),
}

impl IfMatch {
    /// # Errors
    /// When an item is neither an entity tag nor a number.
    pub(super) fn parse(header: &str) -> Result<IfMatch, HttpError> {
        if header == "*" {
            return Ok(IfMatch::Any);
        }
        let tags: Vec<&str> = header.split(',').map(str::trim).filter(|tag| !tag.is_empty()).collect();
        let version = |tag: &&str| tag.trim_matches('"').parse::<u64>().ok();
        let is_quoted = |tag: &str| tag.len() >= 2 && tag.starts_with('"') && tag.ends_with('"');
        if tags.is_empty() || !tags.iter().all(|tag| version(tag).is_some() || is_quoted(tag.trim_start_matches("W/"))) {
            return Err(HttpError::invalid(r#"If-Match must be * or a list of versions in quotes, such as "3""#));
        }
        Ok(IfMatch::OneOf(tags.iter().filter_map(version).collect()))
    }

    /// The version, if exactly one matches.
    pub(super) fn only_version(&self) -> Option<u64> {
        match self {
            IfMatch::OneOf(versions) if versions.len() == 1 => versions.first().copied(),
            _ => None,
        }
    }

    /// Sends the write, and retries after a conflict if the new current version also matches the header. If the request has an
    /// idempotency key (`has_key`) and the version does not match, it is sent once more so that the refusal becomes the final
    /// outcome for that key.
    ///
    /// # Errors
    /// If the write is refused.
    pub(super) async fn send(
        &self,
        call: &'static Rpc,
        requester: Requester,
        mut message: DynamicMessage,
        options: Option<proto::v1::EditOptions>,
        has_key: bool,
    ) -> Result<EditResponse, Status> {
        let environment =
            message.get_field_by_name("environment").and_then(|name| name.as_str().map(str::to_owned)).unwrap_or_default();
        let path = subject(message.get_field_by_name("policy").as_deref().and_then(Value::as_message).unwrap_or(&message));
        // Hash the request without its expected version, so that attempts with different versions are recognized as the same
        // request.
        let condition = format!("{} {self:?} {options:?}", call.method.full_name());
        let requester = requester.with_request_hash(&[condition.as_bytes(), &canonical(&message)]);
        let current = || match call.method.parent_service().name() {
            "Policies" => requester.policy_version(&path),
            "Roles" => requester.role_version(&path),
            _ => requester.live_version(&environment, &path),
        };
        let matching = || current().filter(|version| self.allows(*version));
        for attempt in 0..ATTEMPTS_MAX {
            let version = matching();
            let is_mismatch = version.is_none() && attempt > 0;
            if let Some(expectation) = message.get_field_by_name_mut("expect").and_then(Value::as_message_mut) {
                expectation.set_field_by_name("version", Value::U64(version.unwrap_or(NO_VERSION)));
            }
            match edit::send(call, requester.clone().with_conflict_retry(!is_mismatch), message.clone(), options.clone()).await {
                Err(status) if status.metadata().get(REASON).is_some_and(|reason| reason == RejectionKind::Conflict.word()) => {
                    // This node has applied the record of the refusal, so it is up to date now.
                    let is_final = status.metadata().contains_key(proto::FINAL_METADATA);
                    if is_mismatch || is_final || (!has_key && matching().is_none()) {
                        let why = format!("{path} does not exist, or its version does not match If-Match");
                        return Err(Status::with_metadata(status.code(), why, status.metadata().clone()));
                    }
                }
                outcome => return outcome,
            }
        }
        Err(Status::aborted(format!("{path} is being changed by other requests; try again")))
    }

    fn allows(&self, version: u64) -> bool {
        match self {
            IfMatch::Any => true,
            IfMatch::OneOf(versions) => versions.contains(&version),
        }
    }
}

/// The same bytes for equal messages, whatever the order of their maps.
fn canonical(message: &DynamicMessage) -> Vec<u8> {
    let mut text = Vec::new();
    super::to_json::write_message(message, &mut text);
    let Ok(mut document) = serde_json::from_slice::<serde_json::Value>(&text) else { return text };
    document.sort_all_objects();
    document.to_string().into_bytes()
}

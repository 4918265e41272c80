//! Maps rejections and internal errors to gRPC statuses, and those to HTTP.

mod hint;
mod problem;
mod refused;

pub use hint::name_missing_environment;
pub use problem::{http_status, problem, problem_text, problem_with};
pub use proto_reason::CODE_METADATA;
pub use refused::{Code, Refused};

use crate::engine::SubmitError;
use node_domain::{Reason, Rejection};
use problem::default_reason;
use proto_reason::{FIELDS_METADATA, Fields, fields_from_header, fields_to_header};
use tonic::Status;
use tonic::metadata::{MetadataMap, MetadataValue};

/// The metadata key that is set to `unknown` if a failed call may still have taken effect.
pub const OUTCOME: &str = "holdfast-outcome";

/// The metadata key that is set to `later` if the client should not retry immediately.
const RETRY: &str = "holdfast-retry";

/// The metadata key for advice on fixing the error.
const HINT: &str = "holdfast-hint";

/// The metadata key for the delay before a retry, in milliseconds.
pub const RETRY_AFTER: &str = "retry-after-ms";

/// The metadata key for the machine-readable kind of a rejection.
pub const REASON: &str = "holdfast-reason";

/// The metadata key that makes clients behind a load balancer reconnect, to reach another node.
const TRY_OTHER_NODE: &str = "holdfast-elsewhere";
const REPLAY_HINT: &str = "an earlier attempt was refused, and that is final: use a new request id or Idempotency-Key";

impl From<Refused> for Status {
    fn from(refused: Refused) -> Status {
        let code = tonic::Code::from_i32(refused.code() as i32);
        let mut metadata = MetadataMap::new();
        let reason = refused.reason();
        let mut hint = reason.as_ref().and_then(hint::of);
        match &refused {
            Refused::NotSent(refused) => {
                let mut status = Status::from(Refused::clone(refused));
                insert_static(status.metadata_mut(), proto::NOT_SENT_METADATA, "true");
                return status;
            }
            Refused::Final { request, is_replay, .. } => {
                insert(&mut metadata, proto::FINAL_METADATA, Some(request.to_string()));
                if *is_replay {
                    hint = Some(hint.map_or(REPLAY_HINT.to_owned(), |hint| format!("{REPLAY_HINT}. If it fails again, {hint}")));
                }
            }
            Refused::Submit(SubmitError::Unknown(_)) => insert_static(&mut metadata, OUTCOME, "unknown"),
            Refused::TryOtherNode(_) => insert_static(&mut metadata, TRY_OTHER_NODE, "true"),
            Refused::RetryLater(_) => insert_static(&mut metadata, RETRY, "later"),
            Refused::Rejected(_) | Refused::Submit(SubmitError::Unavailable(_)) | Refused::Typed(..) | Refused::Plain(..) => {}
        }
        let kind = refused.rejection().map(|rejection| rejection.kind().word());
        if let Some(kind) = kind {
            insert_static(&mut metadata, REASON, kind);
        }
        insert_static(&mut metadata, CODE_METADATA, reason.as_ref().map(Reason::code).or(kind).unwrap_or(default_reason(code)));
        let fields = reason.as_ref().map(Reason::fields).filter(|fields| !fields.is_empty());
        insert(&mut metadata, FIELDS_METADATA, fields.map(fields_to_header));
        insert(&mut metadata, HINT, hint);
        insert(&mut metadata, RETRY_AFTER, refused.rejection().and_then(Rejection::retry_ms).map(|ms| ms.to_string()));
        Status::with_metadata(code, refused.to_string(), metadata)
    }
}

/// The error of one item of a batch.
impl From<Refused> for proto::v1::Refusal {
    fn from(refused: Refused) -> proto::v1::Refusal {
        let status = Status::from(refused);
        proto::v1::Refusal {
            code: status.code() as i32,
            message: status.message().to_owned(),
            reason_code: code_of(&status).to_owned(),
            fields: metadata_str(&status, FIELDS_METADATA).unwrap_or_default().to_owned(),
        }
    }
}

/// The stable code of a status: that of its reason, or else the word of its kind.
pub fn code_of(status: &Status) -> &str {
    metadata_str(status, CODE_METADATA).unwrap_or(default_reason(status.code()))
}

/// The typed reason of a status, for this node's other APIs, which call its gRPC services.
pub fn reason_of(status: &Status) -> Option<Reason> {
    Reason::from_fields(code_of(status), &fields_of(status))
}

fn fields_of(status: &Status) -> Fields {
    metadata_str(status, FIELDS_METADATA).map(fields_from_header).unwrap_or_default()
}

fn metadata_str<'a>(status: &'a Status, key: &str) -> Option<&'a str> {
    status.metadata().get(key).and_then(|value| value.to_str().ok())
}

fn insert_static(metadata: &mut MetadataMap, key: &'static str, value: &'static str) {
    metadata.insert(key, MetadataValue::from_static(value));
}

/// A text that cannot be sent as metadata is left out.
fn insert(metadata: &mut MetadataMap, key: &'static str, value: Option<String>) {
    if let Some(value) = value.and_then(|value| value.parse().ok()) {
        metadata.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ObjectKind;

    #[test]
    fn codes_have_the_numbers_that_clients_know() {
        for code in Code::ALL {
            assert_eq!(format!("{:?}", tonic::Code::from_i32(*code as i32)), format!("{code:?}"));
        }
    }

    #[test]
    fn a_status_carries_the_code_and_the_fields() {
        let conflict = Reason::SecretVersion { path: "db/a".into(), found: 2, expected: 1 };
        let status = Status::from(Refused::from(Rejection::from(conflict.clone())));
        assert_eq!(reason_of(&status), Some(conflict));
        let sent = [CODE_METADATA, REASON].map(|key| metadata_str(&status, key).unwrap());
        assert_eq!(sent, ["secret-version", "conflict"]);

        let missing = Status::from(Refused::from(Rejection::missing(ObjectKind::ChangeRequest, 7)));
        assert_eq!(reason_of(&missing), Some(Reason::Missing { kind: ObjectKind::ChangeRequest, name: "7".into() }));
    }

    #[test]
    fn a_failure_without_a_reason_has_the_code_of_its_kind() {
        let general = [Refused::from(Rejection::Limit("too many".into())), Refused::aborted("again"), Refused::internal("bug")];
        let statuses = general.map(Status::from);
        assert_eq!(statuses.each_ref().map(code_of), ["limit", "conflict", "fault"]);
        assert!(statuses.iter().all(|status| reason_of(status).is_none() && fields_of(status).is_empty()));
    }

    #[test]
    fn the_status_metadata_gives_clients_the_next_step() {
        let to_status = |refused: Refused| {
            let status = Status::from(refused);
            let keys = [REASON, OUTCOME, TRY_OTHER_NODE, RETRY].into_iter();
            let headers = keys.filter_map(|key| Some(format!("{key}: {}", status.metadata().get(key)?.to_str().ok()?)));
            (status.code(), status.message().to_owned(), headers.collect::<Vec<_>>().join(", "))
        };
        let unavailable = |message: &str, headers: &str| (tonic::Code::Unavailable, message.to_owned(), headers.to_owned());
        assert_eq!(to_status(Refused::TryOtherNode("drained".into())), unavailable("drained", "holdfast-elsewhere: true"));
        assert_eq!(to_status(Refused::RetryLater("no store".into())), unavailable("no store", "holdfast-retry: later"));
        assert_eq!(to_status(Refused::unavailable("starting")), unavailable("starting", ""));
        assert_eq!(to_status(SubmitError::Unknown("cut off".into()).into()).2, "holdfast-outcome: unknown");
        let not_sent = Status::from(Refused::NotSent(Box::new(Refused::TryOtherNode("drained".into()))));
        assert_eq!([proto::NOT_SENT_METADATA, TRY_OTHER_NODE].map(|key| metadata_str(&not_sent, key)), [Some("true"); 2]);
        assert_eq!(to_status(SubmitError::Unavailable("no leader".into()).into()).2, "");
        let (code, message, headers) = to_status(Rejection::not_found("secret", "db/a").into());
        assert_eq!((code, message.as_str()), (tonic::Code::NotFound, "secret db/a does not exist"));
        assert_eq!(headers, "holdfast-reason: not-found");
    }
}

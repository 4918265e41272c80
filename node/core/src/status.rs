//! Maps rejections and internal errors to gRPC statuses, and those to HTTP.

mod case;
mod message;
mod problem;
mod refused;

pub use case::name_missing_environment;
pub use problem::{http_status, problem, problem_text, problem_with};
pub use refused::{Code, Refused};

use crate::engine::SubmitError;
use node_domain::Rejection;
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

/// The metadata key for the exact cause, so that the CLI and this node's other APIs need not parse the message.
const CASE: &str = "holdfast-case";
/// A policy that the request names does not exist.
pub const MISSING_POLICY: &str = "missing-policy";
/// An unseal share was submitted before.
pub const REPEATED_SHARE: &str = "repeated-share";
/// The metadata key that makes clients behind a load balancer reconnect, to reach another node.
const TRY_OTHER_NODE: &str = "holdfast-elsewhere";
const REPLAY_HINT: &str = "an earlier attempt was refused, and that is final: use a new request id or Idempotency-Key";

impl From<Refused> for Status {
    fn from(refused: Refused) -> Status {
        let mut status = Status::new(tonic::Code::from_i32(refused.code() as i32), refused.to_string());
        let metadata = status.metadata_mut();
        match &refused {
            Refused::Rejected(rejection) => insert_rejection(metadata, rejection),
            Refused::Final { rejection, request, is_replay } => {
                insert_rejection(metadata, rejection);
                metadata.insert(proto::FINAL_METADATA, request.to_string().parse().expect("a UUID is ASCII"));
                let hint = message::hint(rejection)
                    .map_or(REPLAY_HINT.to_owned(), |hint| format!("{REPLAY_HINT}. If it fails again, {hint}"));
                if let Some(hint) = hint.parse().ok().filter(|_| *is_replay) {
                    metadata.insert(HINT, hint);
                }
            }
            Refused::Submit(SubmitError::Unknown(_)) => insert_static(metadata, OUTCOME, "unknown"),
            Refused::TryOtherNode(_) => insert_static(metadata, TRY_OTHER_NODE, "true"),
            Refused::RetryLater(_) => {
                insert_static(metadata, RETRY, "later");
                insert_static(metadata, CASE, "external-system");
            }
            Refused::RepeatedShare(_) => insert_static(metadata, CASE, REPEATED_SHARE),
            Refused::Submit(SubmitError::Unavailable(_)) | Refused::Plain(..) => {}
        }
        status
    }
}

/// Whether `status` is this case, such as [`MISSING_POLICY`].
pub fn is_case(status: &Status, case: &str) -> bool {
    status.metadata().get(CASE).is_some_and(|found| found.as_bytes() == case.as_bytes())
}

fn insert_static(metadata: &mut MetadataMap, key: &'static str, value: &'static str) {
    metadata.insert(key, MetadataValue::from_static(value));
}

fn insert_rejection(metadata: &mut MetadataMap, rejection: &Rejection) {
    insert_static(metadata, REASON, refused::kind(rejection).1);
    if let Some(hint) = message::hint(rejection).and_then(|hint| hint.parse().ok()) {
        metadata.insert(HINT, hint);
    }
    if let Some(case) = case::classify(rejection).and_then(|case| case.parse().ok()) {
        metadata.insert(CASE, case);
    }
    if let Rejection::Throttled { retry_ms, .. } = rejection {
        metadata.insert(RETRY_AFTER, (*retry_ms).into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_the_numbers_that_clients_know() {
        for code in Code::ALL {
            assert_eq!(format!("{:?}", tonic::Code::from_i32(*code as i32)), format!("{code:?}"));
        }
    }

    #[test]
    fn cases_are_recognized_without_reading_the_message() {
        let missing = |what| Status::from(Refused::from(Rejection::not_found(what, "a")));
        assert!(is_case(&missing("policy"), MISSING_POLICY) && !is_case(&missing("secret"), MISSING_POLICY));
        let repeated = Status::from(Refused::RepeatedShare("again".into()));
        assert!(is_case(&repeated, REPEATED_SHARE) && repeated.code() == tonic::Code::InvalidArgument);
        assert!(!is_case(&Refused::invalid_argument("again").into(), REPEATED_SHARE));
    }

    #[test]
    fn clients_are_told_what_to_do_next() {
        let said = |refused: Refused| {
            let status = Status::from(refused);
            let keys = [REASON, OUTCOME, TRY_OTHER_NODE, RETRY].into_iter();
            let told = keys.filter_map(|key| Some(format!("{key}: {}", status.metadata().get(key)?.to_str().ok()?)));
            (status.code(), status.message().to_owned(), told.collect::<Vec<_>>().join(", "))
        };
        let unavailable = |message: &str, told: &str| (tonic::Code::Unavailable, message.to_owned(), told.to_owned());
        assert_eq!(said(Refused::TryOtherNode("drained".into())), unavailable("drained", "holdfast-elsewhere: true"));
        assert_eq!(said(Refused::RetryLater("no store".into())), unavailable("no store", "holdfast-retry: later"));
        assert_eq!(said(Refused::unavailable("starting")), unavailable("starting", ""));
        assert_eq!(said(SubmitError::Unknown("cut off".into()).into()).2, "holdfast-outcome: unknown");
        assert_eq!(said(SubmitError::Unavailable("no leader".into()).into()).2, "");
        let (code, message, told) = said(Rejection::not_found("secret", "db/a").into());
        assert_eq!((code, message.as_str()), (tonic::Code::NotFound, "secret db/a does not exist"));
        assert_eq!(told, "holdfast-reason: not-found");
    }
}

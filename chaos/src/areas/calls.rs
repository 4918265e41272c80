//! Retries calls under one request id until their outcome is known.

use std::time::{Duration, Instant};

use proto_client::{Client, ClientError, Token, v1};
use tonic::Code;
use uuid::Uuid;

use super::Failure;
use crate::error::RunError;

pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// `call!(client, secrets.get, request)` awaits that method through [`until_known`].
macro_rules! call {
    ($client:expr, $service:ident . $method:ident, $request:expr) => {
        $crate::areas::calls::until_known(&$client, $request, |client, request| async move {
            client.$service().$method(request).await
        })
        .await
    };
}
pub(crate) use call;

pub(crate) async fn until_known<R: Clone, T, F: Future<Output = Result<T, ClientError>>>(
    client: &Client,
    request: R,
    send: impl Fn(Client, R) -> F,
) -> Result<T, ClientError> {
    let client = client.with_timeout(ATTEMPT_TIMEOUT).with_request_id(Uuid::new_v4());
    let deadline = Instant::now() + CALL_TIMEOUT;
    loop {
        match send(client.clone(), request.clone()).await {
            Err(error) if is_transient(&error) && Instant::now() < deadline => tokio::time::sleep(RETRY_PAUSE).await,
            outcome => return outcome,
        }
    }
}

fn is_transient(error: &ClientError) -> bool {
    error.outcome_unknown || matches!(error.code, Code::Unavailable | Code::ResourceExhausted)
}

/// Passes if the call was refused with `code`. Any other error is inconclusive, and success is the `violation`.
pub(super) fn require_refusal<T>(outcome: Result<T, ClientError>, code: Code, violation: String) -> Result<(), Failure> {
    match outcome {
        Ok(_) => Err(Failure::Violated(violation)),
        Err(error) if error.code == code => Ok(()),
        Err(error) => Err(RunError::call("send a call that must be refused")(error).into()),
    }
}

/// Returns the response to a call that depends on an acknowledged step. The error code `lost` means that the cluster has lost
/// that step, which is a violation.
pub(super) fn require_not_lost<T>(outcome: Result<T, ClientError>, lost: Code, action: &'static str) -> Result<T, Failure> {
    outcome.map_err(|error| {
        let is_lost = error.code == lost;
        let error = RunError::call(action)(error);
        if is_lost { Failure::Violated(format!("an acknowledged step was lost: {error}")) } else { error.into() }
    })
}

/// The cluster under test, as root.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) root: Client,
    pub(crate) environment: String,
}

impl Cluster {
    pub(super) fn with_token(&self, token: &str) -> Result<Client, RunError> {
        let token = Token::parse(token).map_err(RunError::cluster("read a token"))?;
        self.root.with_token(&token).map_err(RunError::cluster("use a token"))
    }

    /// Writes a secret with one field, and returns its version.
    pub(crate) async fn put(&self, path: &str, field: (&str, String), expect: Option<v1::Expectation>) -> Result<u64, RunError> {
        let fields = v1::Fields { json: [(field.0.to_owned(), serde_json::Value::from(field.1).to_string())].into() };
        let request = v1::PutRequest {
            environment: self.environment.clone(),
            path: path.to_owned(),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(fields)) }),
            expect,
            ..Default::default()
        };
        Ok(call!(self.root, secrets.put, request).map_err(RunError::call("write a secret"))?.version)
    }

    /// Reads a secret as `client`, and returns its newest version.
    pub(super) async fn read(&self, client: &Client, path: &str) -> Result<u64, ClientError> {
        let request = v1::GetRequest { environment: self.environment.clone(), path: path.to_owned(), version: 0 };
        Ok(call!(client, secrets.get, request)?.version.map_or(0, |version| version.version))
    }

    /// Checks that a revoked token can no longer read.
    pub(super) async fn require_revoked(&self, client: &Client, path: &str, owner: &str) -> Result<(), Failure> {
        require_refusal(
            self.read(client, path).await,
            Code::Unauthenticated,
            format!("the token of {owner} read a secret after it was revoked"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::areas::tests::violation;

    fn refusal(code: Code) -> Result<(), ClientError> {
        let message = String::new();
        let endpoint = String::new();
        Err(ClientError {
            code,
            message,
            hint: None,
            request_id: Uuid::nil(),
            endpoint,
            attempts: 1,
            outcome_unknown: false,
            details: Box::default(),
        })
    }

    #[test]
    fn only_the_expected_refusal_passes_and_success_is_a_violation() {
        let check = |outcome| require_refusal(outcome, Code::Unauthenticated, "it was read".to_owned());
        assert!(check(refusal(Code::Unauthenticated)).is_ok());
        assert!(matches!(check(refusal(Code::Unavailable)), Err(Failure::Incomplete(_))));
        assert_eq!(violation(check(Ok(()))), "it was read");
    }

    #[test]
    fn a_refusal_that_shows_a_lost_step_is_a_violation() {
        let check = |outcome| require_not_lost(outcome, Code::NotFound, "approve");
        assert!(check(Ok(())).is_ok());
        assert!(matches!(check(refusal(Code::Unavailable)), Err(Failure::Incomplete(_))));
        assert!(violation(check(refusal(Code::NotFound))).starts_with("an acknowledged step was lost: approve: NotFound"));
    }
}

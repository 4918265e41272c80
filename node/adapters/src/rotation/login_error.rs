//! Errors from logging in to a rotation target, and retries at its connection limits.

use std::fmt::Display;
use std::time::Duration;

use tokio::time::Instant;

use crate::TargetError;

/// How long a login waits for a free connection, and the pause between its attempts.
const BUSY_WAIT: Duration = Duration::from_secs(2);
const BUSY_PAUSE: Duration = Duration::from_millis(100);
const BUSY_ADVICE: &str = "close other sessions, or raise the limit (manual: reference/databases.md#connection-limits)";

/// A failed login.
#[derive(Debug)]
pub(crate) enum LoginError {
    /// The password is wrong, or the user is locked or does not exist. Contains the server's message.
    Denied(String),
    /// The server accepted the password, and then enforced a limit. Contains the server's message.
    Limited(String),
    /// The server had no free connection, and did not check the password. Contains the server's message.
    Full(String),
    Other(TargetError),
}

impl From<TargetError> for LoginError {
    fn from(error: TargetError) -> LoginError {
        LoginError::Other(error)
    }
}

impl LoginError {
    /// Converts a failed login of the administrator `user` into an error with advice.
    pub(crate) fn into_admin_error(self, user: &str, server: &impl Display) -> TargetError {
        match self {
            LoginError::Denied(message) => TargetError::Refused(format!(
                "{server} rejected the login of the admin user {user} ({message}): correct the admin secret of this connection"
            )),
            LoginError::Limited(message) | LoginError::Full(message) => TargetError::Unavailable(format!(
                "{server} has no free connection for the admin user {user} ({message}): {BUSY_ADVICE}"
            )),
            LoginError::Other(error) => error,
        }
    }
}

/// Whether a login proved its password. Fails if the server did not check it.
pub(crate) fn is_accepted<T>(result: Result<T, LoginError>) -> Result<bool, TargetError> {
    match result {
        Ok(_) | Err(LoginError::Limited(_)) => Ok(true),
        Err(LoginError::Denied(_)) => Ok(false),
        Err(LoginError::Full(message)) => Err(TargetError::Unavailable(format!(
            "the server has no free connection on which to test a password ({message}): {BUSY_ADVICE}"
        ))),
        Err(LoginError::Other(error)) => Err(error),
    }
}

/// Repeats `open` until it gets a session. A session that was just closed may still occupy its connection.
pub(crate) async fn wait_for_session<T, F>(open: impl Fn() -> F) -> Result<T, LoginError>
where
    F: Future<Output = Result<T, LoginError>>,
{
    retry(open, |error| matches!(error, LoginError::Limited(_) | LoginError::Full(_))).await
}

/// Repeats `open` until the server has checked the password.
pub(crate) async fn wait_for_authentication<T, F>(open: impl Fn() -> F) -> Result<T, LoginError>
where
    F: Future<Output = Result<T, LoginError>>,
{
    retry(open, |error| matches!(error, LoginError::Full(_))).await
}

async fn retry<T, F>(open: impl Fn() -> F, is_busy: fn(&LoginError) -> bool) -> Result<T, LoginError>
where
    F: Future<Output = Result<T, LoginError>>,
{
    let deadline = Instant::now() + BUSY_WAIT;
    loop {
        match open().await {
            Err(error) if is_busy(&error) && Instant::now() < deadline => {}
            result => return result,
        }
        tokio::time::sleep(BUSY_PAUSE).await;
    }
}

//! Errors from logging in to a rotation target.

use std::fmt::Display;

use crate::TargetError;

/// A failed login.
#[derive(Debug)]
pub(crate) enum LoginError {
    /// The password is wrong, or the user is locked or does not exist. Contains the server's message.
    Denied(String),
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
            LoginError::Other(error) => error,
        }
    }
}

/// Maps a successful login to `true` and a denied one to `false`, and propagates other errors.
pub(crate) fn is_accepted<T>(result: Result<T, LoginError>) -> Result<bool, TargetError> {
    match result {
        Ok(_) => Ok(true),
        Err(LoginError::Denied(_)) => Ok(false),
        Err(LoginError::Other(error)) => Err(error),
    }
}

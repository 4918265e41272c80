//! Why a login did not get in.

use std::fmt::Display;

use crate::TargetError;

/// A login that did not get in.
#[derive(Debug)]
pub(crate) enum LoginError {
    /// The password is wrong, or the user is shut out or does not exist. The text is the server's.
    Denied(String),
    /// Anything else.
    Other(TargetError),
}

impl From<TargetError> for LoginError {
    fn from(error: TargetError) -> LoginError {
        LoginError::Other(error)
    }
}

impl LoginError {
    /// What it means where `user` is the administrator.
    pub(crate) fn into_admin_error(self, user: &str, server: &impl Display) -> TargetError {
        match self {
            LoginError::Denied(message) => TargetError::Refused(format!(
                "{server} rejected the login of the admin user {user} ({message}): correct the admin secret of this connection"
            )),
            LoginError::Other(error) => error,
        }
    }
}

/// Whether a login works, by how it went.
pub(crate) fn is_accepted<T>(result: Result<T, LoginError>) -> Result<bool, TargetError> {
    match result {
        Ok(_) => Ok(true),
        Err(LoginError::Denied(_)) => Ok(false),
        Err(LoginError::Other(error)) => Err(error),
    }
}

//! Why a login did not get in.

use std::fmt::Display;

use crate::Fault;

/// A login that did not get in.
#[derive(Debug)]
pub(crate) enum NoEntry {
    /// The password is wrong, or the user is shut out or does not exist. The text is the server's.
    Denied(String),
    /// Anything else.
    Fault(Fault),
}

impl From<Fault> for NoEntry {
    fn from(fault: Fault) -> NoEntry {
        NoEntry::Fault(fault)
    }
}

impl NoEntry {
    /// What it means where `user` is the administrator.
    pub(crate) fn of_administrator(self, user: &str, server: &impl Display) -> Fault {
        match self {
            NoEntry::Denied(said) => Fault::Refused(format!(
                "{server} rejected the login of the admin user {user} ({said}): correct the admin secret of this connection"
            )),
            NoEntry::Fault(fault) => fault,
        }
    }
}

/// Whether a login works, by how it went.
pub(crate) fn works<T>(entry: Result<T, NoEntry>) -> Result<bool, Fault> {
    match entry {
        Ok(_) => Ok(true),
        Err(NoEntry::Denied(_)) => Ok(false),
        Err(NoEntry::Fault(fault)) => Err(fault),
    }
}

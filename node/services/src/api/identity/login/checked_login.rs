//! The result of checking a login with an identity provider, as a command that the cluster's feature level supports.

use node_core::status::{Code, Refused};
use node_domain::identity::{LoginCommand, ProviderAssertion, ProviderLogin, ProviderReport};
use node_domain::operation::PEOPLE_LEVEL;
use node_domain::{Rejection, RejectionKind, State};

/// A JWT, OIDC or LDAP login that this node has checked.
pub(super) struct CheckedLogin {
    pub(super) command: LoginCommand,
    /// The user's attributes and groups from the provider, if the feature level is too low for the command to carry them. The
    /// groups are then synced after the login.
    pub(super) pending: Option<ProviderAssertion>,
    /// The error that the client gets instead of the generic one.
    pub(super) client_error: Option<Refused>,
}

impl CheckedLogin {
    pub(super) fn accepted(state: &State, login: LoginCommand, statement: ProviderAssertion) -> CheckedLogin {
        if state.members().level() < PEOPLE_LEVEL {
            return CheckedLogin { command: login, pending: Some(statement), client_error: None };
        }
        CheckedLogin::plain(with_report(login, ProviderReport::Stated(Box::new(statement))))
    }

    /// A rejected login. `cause` is written to the audit log if the feature level allows it.
    pub(super) fn refused(state: &State, login: LoginCommand, cause: &str, client_error: Option<Refused>) -> CheckedLogin {
        let is_readable = state.members().level() >= PEOPLE_LEVEL;
        let command = if is_readable { with_report(login, ProviderReport::Refused(cause.to_owned())) } else { login };
        CheckedLogin { client_error, ..CheckedLogin::plain(command) }
    }

    pub(super) fn plain(command: LoginCommand) -> CheckedLogin {
        CheckedLogin { command, pending: None, client_error: None }
    }
}

/// Whether `client_error` replaces `rejection` in the response. A provider outage is still reported as retryable when failed
/// logins are being throttled.
pub(super) fn is_overridden(rejection: &Rejection, client_error: Option<&Refused>) -> bool {
    match rejection.kind() {
        RejectionKind::NotLoggedIn => true,
        RejectionKind::Throttled => client_error.is_some_and(|refused| refused.code() == Code::Unavailable),
        _ => false,
    }
}

fn with_report(login: LoginCommand, report: ProviderReport) -> LoginCommand {
    LoginCommand::Provider(Box::new(ProviderLogin { login, report }))
}

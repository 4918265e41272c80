//! The result of checking a login with an identity provider.

use node_core::status::{Code, Refused};
use node_domain::identity::{LoginCommand, ProviderAssertion, ProviderLogin, ProviderReport};
use node_domain::{Rejection, RejectionKind};

/// A JWT, OIDC or LDAP login that this node has checked.
pub(super) struct CheckedLogin {
    pub(super) command: LoginCommand,
    /// The error that the client gets instead of the generic one.
    pub(super) client_error: Option<Refused>,
}

impl CheckedLogin {
    pub(super) fn accepted(login: LoginCommand, statement: ProviderAssertion) -> CheckedLogin {
        CheckedLogin::plain(with_report(login, ProviderReport::Stated(Box::new(statement))))
    }

    /// A rejected login. `cause` is written to the audit log.
    pub(super) fn refused(login: LoginCommand, cause: &str, client_error: Option<Refused>) -> CheckedLogin {
        CheckedLogin { command: with_report(login, ProviderReport::Refused(cause.to_owned())), client_error }
    }

    pub(super) fn plain(command: LoginCommand) -> CheckedLogin {
        CheckedLogin { command, client_error: None }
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

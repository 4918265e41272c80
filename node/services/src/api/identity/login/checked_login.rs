//! The result of checking a login with an identity provider, in the form that all members can read.

use node_core::status::{Code, Refused};
use node_domain::identity::{LoginCommand, ProviderLogin, ProviderReport, Statement};
use node_domain::operation::PEOPLE_LEVEL;
use node_domain::{Rejection, State};

/// A JWT, OIDC or LDAP login that this node has checked.
pub(super) struct Checked {
    pub(super) command: LoginCommand,
    /// What the provider stated, if the command could not carry it. It is applied after the decision.
    pub(super) pending: Option<Statement>,
    /// What the caller is told instead of the general refusal.
    pub(super) instead: Option<Refused>,
}

impl Checked {
    pub(super) fn accepted(state: &State, login: LoginCommand, stated: Statement) -> Checked {
        if state.members().level() < PEOPLE_LEVEL {
            return Checked { command: login, pending: Some(stated), instead: None };
        }
        Checked::plain(provided(login, ProviderReport::Stated(Box::new(stated))))
    }

    /// `cause` goes to the audit log, once all members can read it.
    pub(super) fn refused(state: &State, login: LoginCommand, cause: &str, instead: Option<Refused>) -> Checked {
        let is_readable = state.members().level() >= PEOPLE_LEVEL;
        let command = if is_readable { provided(login, ProviderReport::Refused(cause.to_owned())) } else { login };
        Checked { instead, ..Checked::plain(command) }
    }

    pub(super) fn plain(command: LoginCommand) -> Checked {
        Checked { command, pending: None, instead: None }
    }
}

/// Whether the caller is told `instead` in place of `rejection`. An outage stays retryable when refusals are no longer recorded.
pub(super) fn is_reworded(rejection: &Rejection, instead: Option<&Refused>) -> bool {
    match rejection {
        Rejection::NotLoggedIn(_) => true,
        Rejection::Throttled { .. } => instead.is_some_and(|refused| refused.code() == Code::Unavailable),
        _ => false,
    }
}

fn provided(login: LoginCommand, report: ProviderReport) -> LoginCommand {
    LoginCommand::Provider(Box::new(ProviderLogin { login, report }))
}

//! The result of checking a login with an identity provider, in the form that all members can read.

use node_core::status::Refused;
use node_domain::State;
use node_domain::identity::{LoginCommand, ProviderLogin, ProviderReport, Statement};
use node_domain::operation::PEOPLE_LEVEL;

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

fn provided(login: LoginCommand, report: ProviderReport) -> LoginCommand {
    LoginCommand::Provider(Box::new(ProviderLogin { login, report }))
}

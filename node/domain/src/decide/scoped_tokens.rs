//! Scoped tokens: read-only, names-only or use-only children of the caller's token.
//!
//! Such a token has no policies and no entity of its own. It is evaluated with its parent's current rules, and then limited to its
//! [`TokenScope`]. Some operations need only the caller's name, such as changing one's password or withdrawing one's request, so the
//! operations that it may request are listed here too.

use super::{RequestContext, areas, describe_briefly};
use crate::command::{Command, TokenSpec};
use crate::operation::{Effect, Operation};
use crate::policy::TokenScope;
use crate::rejection::{Access, Rejection, SYSTEM};

impl RequestContext<'_> {
    /// Checks a request for a scoped token.
    pub(super) fn check_scoped_token(&self, spec: &TokenSpec) -> Result<(), Rejection> {
        let own = &self.token.principal;
        let why = if spec.principal != *own {
            format!("has your own name, {own}")
        } else if !spec.policies.is_empty() || !spec.roles.is_empty() {
            "follows the policies of your own token, so it takes no policy or role".to_owned()
        } else if spec.orphan {
            "is revoked with your own token, so it cannot be an orphan".to_owned()
        } else {
            return Ok(());
        };
        Err(Rejection::invalid(format!("a read-only, names-only or use-only token {why}")))
    }

    /// Denies a scoped token every command but those of its scope, and those that concern the token itself.
    pub(super) fn check_within_scope(&self, command: &Command) -> Result<(), Rejection> {
        let Some(scope) = self.state.token_scope(self.token) else { return Ok(()) };
        // The first is refused anyway. The second precedes a command that is checked here.
        if matches!(command, Command::Malformed { .. }) || areas::acl::is_authorization_check(command) {
            return Ok(());
        }
        let (operation, environment, subject) = describe_briefly(command);
        if is_allowed(&scope, operation) {
            return Ok(());
        }
        let principal = self.token.principal.to_string();
        let access = match operation.effect() {
            Effect::SecretChange => Access { principal, capability: "change".to_owned(), subject, environment },
            _ => Access {
                principal,
                capability: "perform".to_owned(),
                subject: operation.word().to_owned(),
                environment: if environment.is_empty() { SYSTEM.to_owned() } else { environment },
            },
        };
        Err(Rejection::denied(access, format!("the token is {scope}")))
    }
}

/// Whether a scoped token may request the operation. Its permissions are checked afterwards: it lacks those for other tokens, and for
/// testing the policies of others.
fn is_allowed(scope: &TokenScope, operation: Operation) -> bool {
    use Operation as O;
    match operation {
        O::SecretRead | O::SecretList | O::SecretSearch | O::SecretHistory | O::SecretWatch => {
            matches!(scope, TokenScope::Secrets { .. })
        }
        O::SecretUse | O::ProxyRead | O::ProxyList => matches!(scope, TokenScope::Proxies(_)),
        O::CatchUp
        | O::EnvironmentList
        | O::MaintenanceList
        | O::PolicyTest
        | O::TokenLookupSelf
        | O::TokenLookup
        | O::TokenRenew
        | O::TokenRevoke => true,
        _ => false,
    }
}

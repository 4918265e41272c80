//! Which logins may approve a protected change.
//!
//! Logins with a common creator count as two people, so an administrator could create an approver whenever they need one. The users who
//! existed when the first folder was protected are therefore trusted, and later ones must be confirmed by one of them.

use crate::decide::guard::notice;
use crate::decide::{Desk, FOUNDER};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::LoginSource;
use crate::ids::PrincipalName;
use crate::limits;
use crate::policy::ROOT;

/// Why the caller's login may be an administrator's second one.
pub(in crate::decide) fn why_unconfirmed(desk: &Desk<'_>) -> Option<String> {
    let (state, who) = (desk.state, &desk.token.principal);
    let since = state.areas.changes.protected_since()?;
    if is_root(&desk.token.created_by) {
        return None;
    }
    let source = state.identity.login_source(who);
    if !desk.is_own_login() || matches!(source, Some(LoginSource::Machine(_))) {
        return Some("this approval needs a person's own login, or a token that root created: run `holdfast login`".to_owned());
    }
    let Some(LoginSource::User(user)) = source else { return None };
    let is_new = since < user.created && !is_root(&user.created_by) && state.confirmed_at(who).is_none();
    let is_reset =
        !state.reset_by(who, None).is_empty() && state.areas.credentials.of(who).is_some_and(|history| since < history.replaced);
    (is_new || is_reset).then(|| {
        format!(
            "{who} was created or reset after the first folder was protected, and must be confirmed as a separate person: run \
             `holdfast user confirm {who} --propose`, or that command without --propose with a root token"
        )
    })
}

/// An alert if the caller's login role was written recently. Its author chose who can log in, but a refusal would stop all of its users.
pub(in crate::decide) fn recent_role_alert(desk: &Desk<'_>, what: &str) -> Option<Event> {
    let (state, who) = (desk.state, &desk.token.principal);
    let since = state.areas.changes.protected_since()?;
    let (role, updated) = match state.identity.login_source(who)? {
        LoginSource::Issuer(issuer) => (&issuer.name, issuer.updated),
        LoginSource::CertRole(role) => (&role.name, role.updated),
        LoginSource::User(_) | LoginSource::Machine(_) => return None,
    };
    if updated < since || updated.plus_ms(limits::CHANGE_AGE_MS) < desk.context.stamp {
        return None;
    }
    let text = format!("{who} approved {what} through the recently written login role {role}: check who can log in through it");
    notice::alert(state, AlertKind::Governance, Severity::Warning, &format!("login role {role}"), text)
}

fn is_root(name: &PrincipalName) -> bool {
    [ROOT, FOUNDER].contains(&name.as_str())
}

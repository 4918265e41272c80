//! Which logins may approve a protected change.
//!
//! Logins with a common creator count as two people, so an administrator could create an approver whenever they need one. The users who
//! existed when the first folder was protected are therefore trusted, and later ones must be confirmed by one of them.

use crate::decide::{RequestContext, SYSTEM_PRINCIPAL};
use crate::identity::LoginSource;
use crate::ids::PrincipalName;
use crate::policy::ROOT;

/// Returns why the caller cannot approve until their login is confirmed: it could be an administrator's second account.
pub(in crate::decide) fn why_unconfirmed(ctx: &RequestContext<'_>) -> Option<String> {
    let state = ctx.state;
    let who = &ctx.token.principal;
    if let Some(change) = state.provider_changes_behind(ctx.token).first() {
        return Some(format!("your login must be confirmed, because {}", state.explain_provider_change(change)));
    }
    let since = state.areas.changes.protected_since()?;
    if is_root(&ctx.token.created_by) {
        return None;
    }
    let source = state.identity.login_source(who);
    if !ctx.is_own_login() || matches!(source, Some(LoginSource::Machine(_))) {
        return Some("this approval needs a person's own login, or a token that root created: run `holdfast login`".to_owned());
    }
    let Some(LoginSource::User(user)) = source else { return None };
    let is_new = since < user.created && !is_root(&user.created_by) && state.confirmed_at(who).is_none();
    let is_reset = !state.resetters(who, None).is_empty()
        && state.areas.credentials.history(who).is_some_and(|history| since < history.replaced);
    (is_new || is_reset).then(|| {
        format!(
            "{who} was created or reset after the first folder was protected, and must be confirmed as a separate person: run \
             `holdfast user confirm {who} --propose`, and ask another approver"
        )
    })
}

fn is_root(name: &PrincipalName) -> bool {
    [ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str())
}

//! Computes which secrets an approval rule covers, and resolves the principals that it exempts.

use crate::api::people;
use crate::request::{Caller, ServiceContext};
use node_domain::areas::changes::{ChangeRule, Exception};
use node_domain::areas::entities::group_name;
use node_domain::folder::Folder;
use node_domain::policy::{AccessContext, Capability};
use node_domain::{Rejection, State, limits};
use proto::v1;

/// The maximum number of secrets examined per rule, because one listing can contain a thousand rules.
const SECRETS_SCANNED_MAX: usize = 1000;
const PATHS_SHOWN: usize = 5;

/// The secrets in the folder whose names the caller may see. `None` if they may list nothing there.
pub(super) fn coverage(state: &State, access: &AccessContext<'_>, rule: &ChangeRule) -> Option<v1::RuleCoverage> {
    let sees_all = is_auditor(state, access);
    let may_list = sees_all || state.evaluate_listing(access, &rule.environment, &rule.folder).is_allowed();
    if !may_list || state.keys().check_unsealed(&rule.environment).is_err() {
        return None;
    }
    let filter = state.list_filter(access, &rule.environment);
    let folder = Folder::parse(&rule.folder).ok()?;
    let mut secrets = state.environment(&rule.environment).ok()?.under(&folder, "");
    let mut covered = v1::RuleCoverage::default();
    for secret in secrets.by_ref().take(SECRETS_SCANNED_MAX) {
        let is_protected = !state.areas().changes.covering(&rule.environment, &secret.path).is_empty();
        if is_protected && (sees_all || filter.allows(secret.path.as_str())) {
            covered.secrets += 1;
            if covered.paths.len() < PATHS_SHOWN {
                covered.paths.push(secret.path.to_string());
            }
        }
    }
    covered.truncated = secrets.next().is_some();
    Some(covered)
}

/// Refuses a new rule whose folder is empty and has the name of a secret: its author means that secret, which it would not protect.
pub(super) async fn check_folder(services: &ServiceContext, caller: &Caller, rule: &ChangeRule) -> Result<(), Rejection> {
    let environment = &rule.environment;
    let Some(path) = rule.folder.strip_suffix('/') else { return Ok(()) };
    let folder = Folder::parse(path)?;
    let is_folder = |state: &State| {
        state.areas().changes.rule(environment, &rule.folder).is_some()
            || state.environment(environment).is_ok_and(|found| found.under(&folder, "").next().is_some())
    };
    if is_folder(&services.view().state) {
        return Ok(());
    }
    let view = services.current_view(caller).await;
    let state = &view.state;
    let access = caller.access(&view, caller.token(&view)?);
    let is_secret = state.environment(environment).is_ok_and(|found| found.secrets.contains_key(path));
    if is_folder(state) || !is_secret || !(is_auditor(state, &access) || state.list_filter(&access, environment).allows(path)) {
        return Ok(());
    }
    let parent = path.rfind('/').map_or("", |at| &path[..=at]);
    Err(Rejection::invalid(format!(
        "{path} is a secret, and a rule protects only the secrets below a folder: run `holdfast change require {environment}:{parent}`"
    )))
}

/// Replaces new email addresses with the logins that they resolve to. Stored exceptions are left unchanged.
pub(super) fn resolve_logins(state: &State, mut rule: ChangeRule) -> ChangeRule {
    let stored = state.areas().changes.rule(&rule.environment, &rule.folder);
    let new = rule.exceptions.iter().filter(|exception| stored.is_none_or(|stored| !stored.exceptions.contains(*exception)));
    let resolve = |exception: &Exception| Some((exception.clone(), people::one_login(state, email_address(exception)?).ok()?));
    let resolved: Vec<_> = new.take(limits::CHANGE_EXCEPTIONS_MAX).filter_map(resolve).collect();
    for (address, login) in resolved {
        rule.exceptions.remove(&address);
        rule.exceptions.insert(Exception::Principal(login));
    }
    rule
}

/// A warning for each email address that is not the name of a login, and for each group.
pub(super) fn unresolved_exceptions(state: &State, rule: &ChangeRule) -> Vec<String> {
    let unresolved = rule.exceptions.iter().filter_map(email_address).filter(|name| people::exact_login(state, name).is_none());
    let warning = |name: &str| {
        format!("the exception {name} matches no login: remove it, and name the principal that their `holdfast whoami` shows")
    };
    // A group is not resolved here, because anyone who may edit it could then exempt themselves from approval.
    let groups = rule.exceptions.iter().map(ToString::to_string).filter(|name| group_name(name).is_some());
    let about_group =
        |name: String| format!("the exception {name} matches no login, because a group cannot be exempt: name each person");
    unresolved.map(warning).chain(groups.map(about_group)).collect()
}

fn email_address(exception: &Exception) -> Option<&str> {
    match exception {
        Exception::Principal(name) if name.as_str().contains('@') => Some(name.as_str()),
        _ => None,
    }
}

/// Whether the caller may read the audit log, which already reveals the name of every secret.
fn is_auditor(state: &State, access: &AccessContext<'_>) -> bool {
    state.authorize(access, Capability::Audit, None, "").is_ok()
}

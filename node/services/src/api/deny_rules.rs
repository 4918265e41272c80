//! Refuses a new deny rule that would deny nothing, which its author would only learn from a leak.

use crate::request::{Caller, ServiceContext};
use node_core::engine::View;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, PolicyName};
use node_domain::policy::{Capability, Rule};
use node_domain::{Rejection, State};

/// The capabilities that show a rule to be about secrets, and not about objects such as policies.
const ON_SECRETS: [Capability; 3] = [Capability::Read, Capability::Update, Capability::Delete];

/// Checks the rules that the policy is to have. Those that it has already are accepted, so that it can still be edited.
pub(super) async fn check(
    services: &ServiceContext,
    caller: &Caller,
    name: &PolicyName,
    rules: &[Rule],
) -> Result<(), Rejection> {
    if !rules.iter().any(|rule| rule.deny) || check_at(&services.view(), caller, name, rules).is_ok() {
        return Ok(());
    }
    services.check_authenticated(caller).await?;
    // This node may not know a new environment yet.
    let view = services.current_view(caller).await;
    check_at(&view, caller, name, rules)
}

fn check_at(view: &View, caller: &Caller, name: &PolicyName, rules: &[Rule]) -> Result<(), Rejection> {
    let stored = view.state.policy(name).map(|policy| policy.native_rules()).unwrap_or_default();
    let is_stored =
        |rule: &Rule| stored.iter().any(|old| old.deny && old.environment == rule.environment && old.path == rule.path);
    for rule in rules.iter().filter(|rule| rule.deny && !is_stored(rule)) {
        let unknown = rule.environment.as_ref().and_then(|name| unknown_environment(&view.state, name.as_str()));
        if let Some(why) = unknown.or_else(|| folder_without_star(view, caller, rule, rules)) {
            return Err(Rejection::invalid(format!("the deny rule {} would protect nothing: {why}", rule.as_argument())));
        }
    }
    Ok(())
}

/// Says that an environment does not exist, and what to do. It leaks nothing, because every token may list the environments.
fn unknown_environment(state: &State, name: &str) -> Option<String> {
    let advice = super::warnings::advice_for_unknown_environment(state, name)?;
    Some(format!("there is no environment {name}; {advice}"))
}

/// Says that the rule's path is a folder and not a secret, if the caller may see that and no other rule covers the folder.
fn folder_without_star(view: &View, caller: &Caller, rule: &Rule, rules: &[Rule]) -> Option<String> {
    let state = &view.state;
    let path = rule.path.to_string();
    let folder =
        Folder::parse(&path).ok().filter(|_| ON_SECRETS.into_iter().any(|capability| rule.capabilities.has(capability)))?;
    let access = caller.access(view, caller.token(view).ok()?);
    let is_auditor = state.evaluate(&access, Capability::Audit, None, "").is_allowed();
    let is_visible = |name: &EnvironmentName, path: &str| is_auditor || state.list_filter(&access, name).allows(path);
    let is_in = |rule: &Rule, name: &EnvironmentName| rule.environment.as_ref().is_none_or(|own| own == name);
    let mut is_folder = false;
    for environment in state.environments().filter(|environment| is_in(rule, &environment.metadata.name)) {
        let name = &environment.metadata.name;
        if environment.secrets.contains_key(path.as_str()) && is_visible(name, &path) {
            return None;
        }
        let is_denied = |path: &str| rules.iter().any(|other| other.deny && is_in(other, name) && other.path.matches(path));
        let first = environment.under(&folder, "").next();
        is_folder |= first.is_some_and(|secret| is_visible(name, secret.path.as_str()) && !is_denied(secret.path.as_str()));
    }
    is_folder.then(|| format!("{path} is a folder; write {path}/* for the secrets in it"))
}

//! Handles `Policies.Put` for a policy that carries Vault policy text, which happens when a client reads it with `Policies.Get`
//! and sends it back.

use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::PolicyName;
use node_domain::policy::Rule;
use node_domain::policy::acl::{AclPolicy, AclRule, is_template};
use node_domain::{Command, Rejection, State};
use std::sync::Arc;

/// An unchanged policy stays a Vault policy. Changed rules, or a copy under another name, become a native policy.
///
/// # Errors
/// If no stored policy has this text, or if the rules would allow what the text restricts.
pub(crate) fn write_back(state: &State, name: PolicyName, rules: Vec<Rule>, text: &str) -> Result<Command, Rejection> {
    let acl = &state.areas().acl;
    let same_name = acl.get(name.as_str()).filter(|policy| policy.text == text);
    if let Some(policy) = same_name.filter(|_| state.policy(&name).is_some_and(|stored| stored.for_display().rules == rules)) {
        let put = AclCommand::Put { policy: Arc::new(policy.clone()), summary: rules };
        return Ok(Command::Area(Box::new(AreaCommand::Acl(put))));
    }
    let is_restricted = |rule: &AclRule| is_template(&rule.pattern) || !rule.constraints.is_empty();
    let why = match same_name.or_else(|| acl.all().find(|policy| policy.text == text)) {
        None => "vault_text cannot be written here",
        Some(AclPolicy { rules, .. }) if rules.iter().any(is_restricted) => {
            "native rules cannot express the templates or constraints in vault_text"
        }
        Some(_) => return Ok(Command::PutPolicy { name, rules }),
    };
    Err(Rejection::invalid(format!("{why}: write the text through the Vault API, or remove vault_text to store only the rules")))
}

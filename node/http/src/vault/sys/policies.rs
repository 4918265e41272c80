//! `sys/policies/acl` and `sys/policy`. A policy is stored with its text, and comes back as it was written.

use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply, ignore_code, or_not_found};
use crate::vault::settings_store::{Entry, VAULT_ENV, names_below};
use crate::vault::stored::unconfirmed_policies;
use crate::vault::{Vault, client, database, native_rules};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::{EnvironmentName, PolicyName};
use node_domain::operation::Operation;
use node_domain::policy::acl::{AclPolicy, AclRule, DEFAULT_POLICY, default_text};
use node_domain::policy::vault_settings::add_writer;
use node_services::vault_policy;
use proto::v1;
use serde_json::json;
use std::sync::Arc;
use tonic::Code;

pub(in crate::vault) const POLICY_KIND: &str = "policies";

/// Stores the namespace in which a policy was written. Its paths are relative to that namespace.
const NAMESPACE: &str = "namespace";

/// Routes `sys/policies/acl` if `is_acl_path`, or else Vault's deprecated `sys/policy`, whose responses use other field names.
pub(super) async fn route(vault: &Vault, call: &Call, name: &str, is_acl_path: bool) -> Result<Reply, Refusal> {
    let name = name.trim_end_matches('/').to_lowercase();
    match (call.verb, name.as_str()) {
        (Verb::List, "") => list(vault, call, is_acl_path).await,
        (Verb::Read, "") if !is_acl_path => list(vault, call, is_acl_path).await,
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Read, _) => read(vault, call, &name, is_acl_path).await,
        (Verb::Write, "root") => Err(Refusal::invalid("cannot update \"root\" policy")),
        (Verb::Write, _) => write(vault, call, &call.qualify(&name)).await,
        (Verb::Delete, "root" | "default") => Err(Refusal::invalid(format!("cannot delete {name:?} policy"))),
        (Verb::Delete, _) => delete(vault, call, &call.qualify(&name)).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn list(vault: &Vault, call: &Call, is_acl_path: bool) -> Result<Reply, Refusal> {
    // Callers with only list permission see the policies that were written through the Vault API.
    let may_read = vault.authorize(call, "policies", "", "").await.is_ok();
    let mut names = if may_read {
        written_names(vault, call).await?
    } else {
        names_below(call, VAULT_ENV, &format!("{POLICY_KIND}/")).await?
    };
    if !may_read && vault.authorize(call, "list", VAULT_ENV, &format!("{POLICY_KIND}/any")).await.is_ok() {
        names.extend(vault.services.view().state.areas().acl.all().map(|policy| policy.name.to_string()));
    }
    let prefix = call.qualify("");
    let is_confined = vault.acl_sudo(call).is_some();
    let local_name = |name: String| name.strip_prefix(&prefix).map(str::to_owned).or((!is_confined).then_some(name));
    let mut names: Vec<String> = names.into_iter().filter_map(local_name).collect();
    names.extend(["default".to_owned(), "root".to_owned()]);
    names.sort();
    names.dedup();
    Ok(if is_acl_path {
        Reply::data(json!({ "keys": names }))
    } else {
        Reply::flattened(json!({ "keys": names, "policies": names }))
    })
}

async fn written_names(vault: &Vault, call: &Call) -> Result<Vec<String>, Refusal> {
    let listed = client!(call.requester(), policies_client::PoliciesClient).list(v1::ListPoliciesRequest {}).await?;
    let written = listed
        .into_inner()
        .policies
        .into_iter()
        .filter(|policy| !is_placeholder(vault, &policy.name, policy.rules.len(), policy.version));
    Ok(written.map(|policy| policy.name).collect())
}

async fn read(vault: &Vault, call: &Call, name: &str, is_acl_path: bool) -> Result<Reply, Refusal> {
    let text = match name {
        "root" | "default" => {
            vault.authenticate(call).await?;
            let written = vault.services.view().state.areas().acl.get(&call.qualify(name)).map(|policy| policy.text.clone());
            written.unwrap_or_else(|| if name == DEFAULT_POLICY { default_text().to_owned() } else { String::new() })
        }
        _ => {
            // A policy of a namespace does not let its holder read those of the cluster.
            let qualified =
                if vault.acl_sudo(call).is_some() { call.qualify(name) } else { resolve_policy(vault, call.qualify(name), name) };
            let request = v1::GetPolicyRequest { name: qualified };
            let found = or_not_found(client!(call.requester(), policies_client::PoliciesClient).get(request).await)?;
            if is_placeholder(vault, &found.name, found.rules.len(), found.version) {
                return Err(Refusal::not_found());
            }
            policy_text(vault, call, &found).await?
        }
    };
    if is_acl_path {
        return Ok(Reply::data(json!({ "name": name, "policy": text })));
    }
    Ok(Reply::flattened(json!({ "name": name, "rules": text })))
}

/// Whether a policy is only a placeholder for a name that was referenced before being written.
fn is_placeholder(vault: &Vault, name: &str, rules: usize, version: u64) -> bool {
    rules == 0
        && version == 1
        && vault.entry(POLICY_KIND, name).is_none()
        && vault.services.view().state.areas().acl.get(name).is_none()
}

/// Whether a policy with this name exists and is not a placeholder.
pub(in crate::vault) fn is_written(vault: &Vault, name: &str) -> bool {
    let view = vault.services.view();
    let existing = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    existing.is_some_and(|policy| {
        policy.native().is_none_or(|policy| !is_placeholder(vault, name, policy.rules.len(), policy.version))
    })
}

/// Resolves a policy name in a namespace: its own policy (`qualified`), or else the cluster-wide one. A placeholder does not
/// shadow a cluster-wide policy.
pub(in crate::vault) fn resolve_policy(vault: &Vault, qualified: String, name: &str) -> String {
    let view = vault.services.view();
    let exists = |name: &str| PolicyName::parse(name).is_ok_and(|name| view.state.policy(&name).is_some());
    let is_own = is_written(vault, &qualified) || (exists(&qualified) && !exists(name));
    if is_own { qualified } else { name.to_owned() }
}

/// Whether a stored text belongs to this policy version and update time. The time matters, because a recreated policy restarts at
/// version 1.
fn matches_version(stored: &Entry, version: u64, updated_ms: u64) -> bool {
    let is_same_time = stored.get("updated").is_none_or(|time| *time == updated_ms.to_string());
    stored.get("version") == Some(&version.to_string()) && is_same_time
}

/// Whether the stored text is the source of the current policy. A text that is older than the policy is not trusted: its author
/// may hold the policy by now, and so could no longer change it.
fn is_text_current(vault: &Vault, name: &str, stored: &Entry) -> bool {
    let view = vault.services.view();
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    policy.is_some_and(|policy| {
        let is_newer = vault.last_write(POLICY_KIND, name).is_some_and(|(_, written)| written > policy.updated());
        is_newer && matches_version(stored, policy.version(), policy.updated().as_ms())
    })
}

/// Whether a policy grants nothing outside this namespace: it was written there, and not changed through another API since. A
/// policy without grants may still be written later, so its name decides.
pub(in crate::vault) fn is_confined_to(vault: &Vault, namespace: &str, name: &str) -> bool {
    let view = vault.services.view();
    let stored = vault.entry(POLICY_KIND, name).unwrap_or_default();
    if let Some(policy) = view.state.areas().acl.get(name) {
        return policy.namespace.as_ref().is_some_and(|own| own.as_str() == namespace) || name == DEFAULT_POLICY;
    }
    let is_own = stored.get(NAMESPACE).is_some_and(|own| own == namespace) && is_text_current(vault, name, &stored);
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let grants_nothing = policy.is_none_or(|policy| policy.native_rules().iter().all(|rule| rule.deny));
    is_own || (grants_nothing && (name == "default" || name.starts_with(&format!("{namespace}/"))))
}

/// Returns a policy's source text, or its rules as comments if it was last written through another API.
async fn policy_text(vault: &Vault, call: &Call, policy: &v1::Policy) -> Result<String, Refusal> {
    if !policy.vault_text.is_empty() {
        return Ok(policy.vault_text.clone());
    }
    if vault.entry(POLICY_KIND, &policy.name).is_some_and(|stored| is_text_current(vault, &policy.name, &stored)) {
        return stored_text(vault, call, &policy.name).await;
    }
    let rules = policy.rules.iter().map(|rule| {
        let verdict = if rule.deny { "deny" } else { "allow" };
        format!("#   {verdict} {}:{}:{}\n", rule.environment, rule.path, rule.capabilities.join(","))
    });
    Ok(format!("# Written in Holdfast's own rules (holdfast policy get {}):\n{}", policy.name, rules.collect::<String>()))
}

async fn stored_text(vault: &Vault, call: &Call, name: &str) -> Result<String, Refusal> {
    Ok(vault.entry_text(call, POLICY_KIND, name).await?.unwrap_or_default())
}

/// Stores the current text again, with its last writer among its authors. This rejects an unauthorized caller before anything
/// changes.
async fn touch_entry(vault: &Vault, call: &Call, name: &str) -> Result<(), Refusal> {
    let text = stored_text(vault, call, name).await?;
    let mut stored = vault.entry(POLICY_KIND, name).unwrap_or_default();
    if let Some((writer, _)) = vault.last_write(POLICY_KIND, name) {
        add_writer(&mut stored, &writer);
    }
    vault.put_entry(call, POLICY_KIND, name, stored, &text).await
}

async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    PolicyName::parse(name).map_err(|error| Refusal::invalid(error.to_string()))?;
    call.refuse_any(&["cas_required"], "Policies are written without check-and-set")?;
    for param in ["ttl", "expiration", "cas"] {
        if call.nonempty_text(param)?.is_some() {
            return Err(Refusal::invalid(format!("{param} of a policy is not supported by Holdfast")));
        }
    }
    let sent = call.text("policy")?.or(call.text("rules")?).filter(|text| !text.is_empty());
    let sent = sent.ok_or_else(|| Refusal::invalid("'policy' parameter not supplied or empty"))?;
    // Some Vault clients send it in Base64.
    let decoded = STANDARD.decode(&sent).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let text = decoded.filter(|text| text.contains("path")).unwrap_or(sent);
    // Authorize before parsing, which is expensive.
    vault.authorize(call, "policies", "", name).await?;
    let call = &in_policy_namespace(vault, call, name)?;
    store(vault, call, name, text).await
}

/// Stores a policy that is evaluated directly with Vault's semantics. Its native rules are only a summary for reports.
async fn store(vault: &Vault, call: &Call, name: &str, text: String) -> Result<Reply, Refusal> {
    let refused = |why: String| Refusal::invalid(format!("failed to parse policy: {why}")).recorded();
    let rules = vault_policy::parse(&text).map_err(refused)?;
    let paths = native_rules::from_rules(&rules);
    let mut warnings: Vec<String> = rules.iter().filter_map(warning).collect();
    let summary = native_rules::summary(&paths, &database::mounts_for_policy(vault, call, &paths), call.namespace.is_none());
    let policy = AclPolicy {
        name: PolicyName::parse(name).map_err(|error| refused(error.to_string()))?,
        namespace: call
            .namespace
            .as_deref()
            .map(EnvironmentName::parse)
            .transpose()
            .map_err(|error| refused(error.to_string()))?,
        rules,
        text,
    };
    let request = vault.direct_call(call, &call.token, v1::GetPolicyRequest { name: name.to_owned() });
    let (caller, request) = vault.services.receive_change(request, Operation::PolicyPut);
    let put = AreaCommand::Acl(AclCommand::Put { policy: Arc::new(policy), summary });
    vault.services.submit(&caller, &request, Ok(Command::Area(Box::new(put)))).await?;
    warnings.extend(unconfirmed_policies::warning(vault));
    Ok(Reply::done(warnings))
}

/// Warns about a rule that does not do what its author may expect.
fn warning(rule: &AclRule) -> Option<String> {
    let detail = if rule.has_unknown_template() {
        "grants nothing: Holdfast does not store this alias metadata"
    } else if rule.constraints.has_unmatchable_value() {
        "lists a number or an object as the value of a parameter, which matches no request"
    } else if rule.pattern.strip_suffix('*').unwrap_or(&rule.pattern).contains('*') {
        "has a * that is not at its end and so matches only itself: use + for one segment"
    } else {
        return None;
    };
    Some(format!("path {:?} {detail}", rule.pattern))
}

/// Scopes the request to the namespace in which an existing policy was written, because its paths are relative to it. A
/// cluster-wide policy stays cluster-wide, even if its name starts with a namespace's.
fn in_policy_namespace(vault: &Vault, call: &Call, name: &str) -> Result<Call, Refusal> {
    let view = vault.services.view();
    let existing = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let acl_policy = view.state.areas().acl.get(name);
    let origin = match acl_policy {
        Some(policy) => policy.namespace.as_ref().map(ToString::to_string),
        None => existing.and_then(|_| vault.entry(POLICY_KIND, name)?.remove(NAMESPACE)),
    };
    let is_cluster_wide = origin.is_none() && (acl_policy.is_some() || existing.is_some_and(|policy| !policy.is_empty()));
    match &call.namespace {
        Some(namespace) if is_cluster_wide || namespace == VAULT_ENV => {
            let why = format!("policy {name:?} is cluster-wide: write it without a namespace, or choose another name");
            Err(Refusal::invalid(why).recorded())
        }
        namespace => Ok(call.with_namespace(origin.or(namespace.clone()))),
    }
}

async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    // No policy can have an invalid name.
    if PolicyName::parse(name).is_err() {
        return vault.authenticate(call).await.map(|_| Reply::NoContent);
    }
    vault.authorize(call, "policies", "", name).await?;
    let has_entry = vault.entry(POLICY_KIND, name).is_some();
    if has_entry {
        touch_entry(vault, call, name).await?;
    }
    let request = v1::DeletePolicyRequest { name: name.to_owned() };
    ignore_code(client!(call.requester(), policies_client::PoliciesClient).delete(request).await, Code::NotFound)?;
    if has_entry {
        vault.delete_entry(call, POLICY_KIND, name).await?;
    }
    Ok(Reply::NoContent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::settings_store::entry;

    #[test]
    fn a_text_belongs_to_one_version_made_at_one_time() {
        let kept = entry([("version", "1".into()), ("updated", "17".into())]);
        assert!(matches_version(&kept, 1, 17) && !matches_version(&kept, 2, 17));
        assert!(!matches_version(&kept, 1, 18), "it was deleted and made anew");
        assert!(matches_version(&entry([("version", "1".into())]), 1, 18), "kept by an earlier release");
    }
}

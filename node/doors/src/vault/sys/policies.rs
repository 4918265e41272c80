//! `sys/policies/acl` and `sys/policy`. A policy is stored with its text, and comes back as it was written.

pub(super) use crate::vault::legacy_policies::retranslation::{awaiting, outdated, put_again};

use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Refusal, done_or, found};
use crate::vault::settings_store::{Entry, HOME, names_below};
use crate::vault::{Vault, client, database, legacy_policies};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::acl::AclCommand;
use node_domain::ids::{EnvironmentName, PolicyName};
use node_domain::operation::{ACL_LEVEL, Operation};
use node_domain::policy::acl::{AclPolicy, AclRule, DEFAULT_POLICY, default_text};
use node_domain::policy::vault_settings::pass_on;
use node_services::vault_policy;
use proto::v1;
use serde_json::json;
use std::sync::Arc;
use tonic::Code;

pub(in crate::vault) const SHELF: &str = "policies";

/// In which namespace it was written: its paths are those that the namespace has.
pub(in crate::vault) const NAMESPACE: &str = "namespace";

/// `is_new`: `sys/policies/acl`; otherwise `sys/policy`, which names things otherwise.
pub(super) async fn answer(vault: &Vault, call: &Call, name: &str, is_new: bool) -> Result<Answer, Refusal> {
    let name = name.trim_end_matches('/').to_lowercase();
    match (call.verb, name.as_str()) {
        (Verb::List, "") => list(vault, call, is_new).await,
        (Verb::Read, "") if !is_new => list(vault, call, is_new).await,
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Read, _) => read(vault, call, &name, is_new).await,
        (Verb::Write, "root") => Err(Refusal::bad("cannot update \"root\" policy")),
        (Verb::Write, _) => write(vault, call, &call.whole(&name)).await,
        (Verb::Delete, "root" | "default") => Err(Refusal::bad(format!("cannot delete {name:?} policy"))),
        (Verb::Delete, _) => delete(vault, call, &call.whole(&name)).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn list(vault: &Vault, call: &Call, is_new: bool) -> Result<Answer, Refusal> {
    // Callers who may only list names see those of policies that clients of Vault have written.
    let may_read = vault.check_may(call, "policies", "", "").await.is_ok();
    let mut names =
        if may_read { written_names(vault, call).await? } else { names_below(call, HOME, &format!("{SHELF}/")).await? };
    if !may_read && vault.check_may(call, "list", HOME, &format!("{SHELF}/any")).await.is_ok() {
        names.extend(vault.door.view().state.areas().acl.all().map(|policy| policy.name.to_string()));
    }
    let start = call.whole("");
    let is_confined = vault.acl_sudo(call).is_some();
    let shown = |name: String| name.strip_prefix(&start).map(str::to_owned).or((!is_confined).then_some(name));
    let mut names: Vec<String> = names.into_iter().filter_map(shown).collect();
    names.extend(["default".to_owned(), "root".to_owned()]);
    names.sort();
    names.dedup();
    Ok(if is_new { Answer::data(json!({ "keys": names })) } else { Answer::open(json!({ "keys": names, "policies": names })) })
}

async fn written_names(vault: &Vault, call: &Call) -> Result<Vec<String>, Refusal> {
    let listed = client!(call.asker(), policies_client::PoliciesClient).list(v1::ListPoliciesRequest {}).await?;
    let written = listed
        .into_inner()
        .policies
        .into_iter()
        .filter(|policy| !is_awaited(vault, &policy.name, policy.rules.len(), policy.version));
    Ok(written.map(|policy| policy.name).collect())
}

async fn read(vault: &Vault, call: &Call, name: &str, is_new: bool) -> Result<Answer, Refusal> {
    let text = match name {
        "root" | "default" => {
            vault.recognize(call).await?;
            let written = vault.door.view().state.areas().acl.get(&call.whole(name)).map(|policy| policy.text.clone());
            written.unwrap_or_else(|| if name == DEFAULT_POLICY { default_text().to_owned() } else { String::new() })
        }
        _ => {
            // A policy of a namespace does not let its holder read those of the cluster.
            let whole = if vault.acl_sudo(call).is_some() { call.whole(name) } else { meant(vault, call.whole(name), name) };
            let asked = v1::GetPolicyRequest { name: whole };
            let found = found(client!(call.asker(), policies_client::PoliciesClient).get(asked).await)?;
            if is_awaited(vault, &found.name, found.rules.len(), found.version) {
                return Err(Refusal::missing());
            }
            text_of(vault, call, &found).await?
        }
    };
    if is_new {
        return Ok(Answer::data(json!({ "name": name, "policy": text })));
    }
    Ok(Answer::open(json!({ "name": name, "rules": text })))
}

/// Whether a policy was only named until now, and stands there for that alone.
fn is_awaited(vault: &Vault, name: &str, rules: usize, version: u64) -> bool {
    rules == 0 && version == 1 && vault.shelved(SHELF, name).is_none() && vault.door.view().state.areas().acl.get(name).is_none()
}

/// Whether there is a policy of this name that was not only named until now.
pub(in crate::vault) fn is_written(vault: &Vault, name: &str) -> bool {
    let view = vault.door.view();
    let known = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    known.is_some_and(|policy| policy.native().is_none_or(|policy| !is_awaited(vault, name, policy.rules.len(), policy.version)))
}

/// The policy that is meant by a name in a namespace: its own, which is `whole`, or else that of the cluster. One of its own
/// that nobody has written yet does not hide that of the cluster.
pub(in crate::vault) fn meant(vault: &Vault, whole: String, name: &str) -> String {
    let view = vault.door.view();
    let is_there = |name: &str| PolicyName::parse(name).is_ok_and(|name| view.state.policy(&name).is_some());
    let is_own = is_written(vault, &whole) || (is_there(&whole) && !is_there(name));
    if is_own { whole } else { name.to_owned() }
}

/// Whether a text is that of the policy as it stands: of this version, made at this time. One that was deleted and made anew counts its versions
/// from 1 again.
fn is_text_of(kept: &Entry, version: u64, updated_ms: u64) -> bool {
    let is_same_time = kept.get("updated").is_none_or(|time| *time == updated_ms.to_string());
    kept.get("version") == Some(&version.to_string()) && is_same_time
}

/// Whether this text is that of the policy in force. A text that is older than the policy does not count: its writer may hold the policy by now, and
/// could not change it any more.
pub(in crate::vault) fn is_in_force(vault: &Vault, name: &str, kept: &Entry) -> bool {
    let view = vault.door.view();
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    policy.is_some_and(|policy| {
        let is_newer = vault.writer_of(SHELF, name).is_some_and(|(_, written)| written > policy.updated());
        is_newer && is_text_of(kept, policy.version(), policy.updated().as_ms())
    })
}

/// Whether a policy gives nothing outside this namespace: it was written there, and not changed by other means since. One that gives nothing may be
/// written later, and then its name says where.
pub(in crate::vault) fn is_inside(vault: &Vault, namespace: &str, name: &str) -> bool {
    let (view, kept) = (vault.door.view(), vault.shelved(SHELF, name).unwrap_or_default());
    if let Some(policy) = view.state.areas().acl.get(name) {
        return policy.namespace.as_ref().is_some_and(|own| own.as_str() == namespace) || name == DEFAULT_POLICY;
    }
    let is_own = kept.get(NAMESPACE).is_some_and(|own| own == namespace) && is_in_force(vault, name, &kept);
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let gives_nothing = policy.is_none_or(|policy| policy.native_rules().iter().all(|rule| rule.deny));
    is_own || (gives_nothing && (name == "default" || name.starts_with(&format!("{namespace}/"))))
}

/// The text that the policy was written as; where it was changed since by other means, its rules as a comment.
async fn text_of(vault: &Vault, call: &Call, policy: &v1::Policy) -> Result<String, Refusal> {
    if !policy.vault_text.is_empty() {
        return Ok(policy.vault_text.clone());
    }
    if vault.shelved(SHELF, &policy.name).is_some_and(|kept| is_in_force(vault, &policy.name, &kept)) {
        return kept_text(vault, call, &policy.name).await;
    }
    let rules = policy.rules.iter().map(|rule| {
        let verdict = if rule.deny { "deny" } else { "allow" };
        format!("#   {verdict} {}:{}:{}\n", rule.environment, rule.path, rule.capabilities.join(","))
    });
    Ok(format!("# Written in Holdfast's own rules (holdfast policy get {}):\n{}", policy.name, rules.collect::<String>()))
}

async fn kept_text(vault: &Vault, call: &Call, name: &str) -> Result<String, Refusal> {
    Ok(vault.shelved_text(call, SHELF, name).await?.unwrap_or_default())
}

/// What is said of a text that somebody keeps again, with who wrote it.
pub(in crate::vault) fn passed_on(vault: &Vault, name: &str) -> Entry {
    let mut kept = vault.shelved(SHELF, name).unwrap_or_default();
    if let Some((writer, _)) = vault.writer_of(SHELF, name) {
        pass_on(&mut kept, &writer);
    }
    kept
}

/// Keeps the text that is kept already, and answers with the number of its version. Whoever may not is refused here, before anything is changed.
pub(in crate::vault) async fn keep_again(vault: &Vault, call: &Call, name: &str, newest: Option<u64>) -> Result<u64, Refusal> {
    let text = if vault.shelved(SHELF, name).is_some() { kept_text(vault, call, name).await? } else { String::new() };
    vault.shelve_after(call, (SHELF, name), passed_on(vault, name), &text, newest).await
}

async fn write(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    PolicyName::parse(name).map_err(|bad| Refusal::bad(bad.to_string()))?;
    call.refuse_any(&["cas_required"], "Policies are written without check-and-set")?;
    for named in ["ttl", "expiration", "cas"] {
        if call.nonempty_text(named)?.is_some() {
            return Err(Refusal::bad(format!("{named} of a policy is not supported by Holdfast")));
        }
    }
    let sent = call.text("policy")?.or(call.text("rules")?).filter(|text| !text.is_empty());
    let sent = sent.ok_or_else(|| Refusal::bad("'policy' parameter not supplied or empty"))?;
    // Older clients encode it.
    let decoded = STANDARD.decode(&sent).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let text = decoded.filter(|text| text.contains("path")).unwrap_or(sent);
    // Parsing is work, which is done for those alone who may change policies.
    vault.check_may(call, "policies", "", name).await?;
    let call = &in_its_namespace(vault, call, name)?;
    if vault.door.view().state.members().level() >= ACL_LEVEL {
        return store(vault, call, name, text).await;
    }
    if name.rsplit('/').next() == Some(DEFAULT_POLICY) {
        vault.check_level(ACL_LEVEL, "the policy default can be changed")?;
    }
    if call.namespace.is_some() {
        // A node of an earlier release would take its paths for those of the cluster.
        vault.check_entities("namespaces can have their own policies")?;
    }
    // What is denied everywhere counts before this text gives something. That goes for the text before it, too: this one may be refused.
    put_again(vault, call, outdated(vault)).await;
    let own = {
        let _alone = vault.policies.lock().await;
        legacy_policies::translation::put(vault, call, name, &text).await?
    };
    // Others may have waited for this one.
    let mut warnings = put_again(vault, call, outdated(vault)).await;
    warnings.extend(own);
    Ok(Answer::done(warnings))
}

/// Stores a policy that is evaluated by its text.
async fn store(vault: &Vault, call: &Call, name: &str, text: String) -> Result<Answer, Refusal> {
    let refused = |why: String| Refusal::bad(format!("failed to parse policy: {why}")).recorded();
    let rules = vault_policy::parse(&text).map_err(refused)?;
    let (lines, mut warnings): (_, Vec<String>) = (legacy_policies::lines(&rules), rules.iter().filter_map(warning).collect());
    let summary = legacy_policies::summary(&lines, &database::with_databases(vault, call, &lines), call.namespace.is_none());
    let policy = AclPolicy {
        name: PolicyName::parse(name).map_err(|bad| refused(bad.to_string()))?,
        namespace: call.namespace.as_deref().map(EnvironmentName::parse).transpose().map_err(|bad| refused(bad.to_string()))?,
        rules,
        text,
    };
    let asked = vault.asked_by(call, &call.token, v1::GetPolicyRequest { name: name.to_owned() });
    let (caller, asked) = vault.door.receive_change(asked, Operation::PolicyPut);
    let put = AreaCommand::Acl(AclCommand::Put { policy: Arc::new(policy), summary });
    vault.door.submit(&caller, &asked, Ok(Command::Area(Box::new(put)))).await?;
    // Translations that a change of mounts or environments has outdated are updated by the next policy write.
    warnings.extend(put_again(vault, call, outdated(vault)).await);
    Ok(Answer::done(warnings))
}

/// What a rule does not do although its author may expect it.
fn warning(rule: &AclRule) -> Option<String> {
    let what = if rule.has_unknown_template() {
        "grants nothing: Holdfast does not store this alias metadata"
    } else if rule.constraints.has_unmatchable_value() {
        "lists a number or an object as the value of a parameter, which matches no request"
    } else if rule.pattern.strip_suffix('*').unwrap_or(&rule.pattern).contains('*') {
        "has a * that is not at its end and so matches only itself: use + for one segment"
    } else {
        return None;
    };
    Some(format!("path {:?} {what}", rule.pattern))
}

/// The request in the namespace that a known policy was written in, because the paths of its text begin there. A policy of the whole cluster stays
/// one, even if its name begins like that of a namespace.
fn in_its_namespace(vault: &Vault, call: &Call, name: &str) -> Result<Call, Refusal> {
    let view = vault.door.view();
    let known = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let written = view.state.areas().acl.get(name);
    let own = match written {
        Some(policy) => policy.namespace.as_ref().map(ToString::to_string),
        None => known.and_then(|_| vault.shelved(SHELF, name)?.remove(NAMESPACE)),
    };
    let is_of_cluster = own.is_none() && (written.is_some() || known.is_some_and(|policy| !policy.is_empty()));
    match &call.namespace {
        Some(namespace) if is_of_cluster || namespace == HOME => {
            let why = format!("policy {name:?} is cluster-wide: write it without a namespace, or choose another name");
            Err(Refusal::bad(why).recorded())
        }
        namespace => Ok(call.within(own.or(namespace.clone()))),
    }
}

async fn delete(vault: &Vault, call: &Call, name: &str) -> Result<Answer, Refusal> {
    // There is none of a name that none can have.
    if PolicyName::parse(name).is_err() {
        return vault.recognize(call).await.map(|_| Answer::Nothing);
    }
    vault.check_may(call, "policies", "", name).await?;
    let _alone = vault.policies.lock().await;
    let is_kept = vault.shelved(SHELF, name).is_some();
    if is_kept {
        keep_again(vault, call, name, None).await?;
    }
    let asked = v1::DeletePolicyRequest { name: name.to_owned() };
    done_or(client!(call.asker(), policies_client::PoliciesClient).delete(asked).await, Code::NotFound)?;
    if is_kept {
        vault.unshelve(call, SHELF, name).await?;
    }
    Ok(Answer::Nothing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::settings_store::entry;

    #[test]
    fn a_text_belongs_to_one_version_made_at_one_time() {
        let kept = entry([("version", "1".into()), ("updated", "17".into())]);
        assert!(is_text_of(&kept, 1, 17) && !is_text_of(&kept, 2, 17));
        assert!(!is_text_of(&kept, 1, 18), "it was deleted and made anew");
        assert!(is_text_of(&entry([("version", "1".into())]), 1, 18), "kept by an earlier release");
    }
}

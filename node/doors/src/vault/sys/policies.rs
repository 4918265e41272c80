//! Policies as text. Holdfast decides by its own rules, which the text is translated into; the text comes back as it was.

mod renewal;

pub(super) use renewal::{awaiting, outdated, put_again};

use crate::vault::answer::{Answer, Refusal, done_or, found};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::Mount;
use crate::vault::shelf::{Entry, HOME, entry, mark, names_below};
use crate::vault::{Vault, acl, client, database};
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use node_domain::ids::{PolicyName, Stamp};
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::policy::vault_settings::pass_on;
use proto::v1;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use tonic::Code;
use uuid::Uuid;

const SHELF: &str = "policies";

/// How often a policy is put in force again because another node has it in hand, and the longest pause before that.
const TRIES: usize = 8;
const PAUSE_MS_MAX: u64 = 200;

/// Says of a policy that it can be about a mount that was not there when it was written.
const AWAITS_MOUNT: &str = "awaits_mount";
/// The value of [`AWAITS_MOUNT`] for a policy that denies something.
const DENIAL: &str = "denial";
/// Where the text of a policy denies something: the first segment of each path, after a slash. A slash alone is nowhere. Earlier releases do not
/// say it.
const DENIES: &str = "denies";
/// The stamp of the newest record that was known when the text of a policy was translated. What was mounted after it may be missing in the
/// rules, also if these were put in force later. Earlier releases do not say it.
const KNOWN: &str = "known";
/// In which namespace it was written: its paths are those that the namespace has.
const NAMESPACE: &str = "namespace";

/// What every token may, in words of Vault.
const DEFAULT: &str = "# Every token may look at, renew and revoke itself.\npath \"auth/token/lookup-self\" {\n  capabilities = [\"read\"]\n}\n\
                       path \"auth/token/renew-self\" {\n  capabilities = [\"update\"]\n}\npath \"auth/token/revoke-self\" {\n  capabilities = [\"update\"]\n}\n";

/// `is_new`: `sys/policies/acl`; otherwise `sys/policy`, which names things otherwise.
pub(super) async fn answer(vault: &Vault, call: &Call, name: &str, is_new: bool) -> Result<Answer, Refusal> {
    let name = name.trim_end_matches('/').to_lowercase();
    match (call.verb, name.as_str()) {
        (Verb::List, "") => list(vault, call, is_new).await,
        (Verb::Read, "") if !is_new => list(vault, call, is_new).await,
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Read, _) => read(vault, call, &name, is_new).await,
        (Verb::Write, "root") => Err(Refusal::bad("cannot update \"root\" policy")),
        (Verb::Write, "default") => Err(Refusal::bad("the default policy is built into Holdfast and cannot be changed")),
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
    let start = call.whole("");
    for name in &mut names {
        *name = name.strip_prefix(&start).unwrap_or(name.as_str()).to_owned();
    }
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
            if name == "root" { String::new() } else { DEFAULT.to_owned() }
        }
        _ => {
            let asked = v1::GetPolicyRequest { name: meant(vault, call.whole(name), name) };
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
    rules == 0 && version == 1 && vault.shelved(SHELF, name).is_none()
}

/// Whether there is a policy of this name that was not only named until now.
pub(in crate::vault) fn is_written(vault: &Vault, name: &str) -> bool {
    let view = vault.door.view();
    let known = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    known.is_some_and(|policy| !is_awaited(vault, name, policy.rules.len(), policy.version))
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
fn is_in_force(vault: &Vault, name: &str, kept: &Entry) -> bool {
    let view = vault.door.view();
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    policy.is_some_and(|policy| {
        let is_newer = vault.writer_of(SHELF, name).is_some_and(|(_, written)| written > policy.updated);
        is_newer && is_text_of(kept, policy.version, policy.updated.as_ms())
    })
}

/// Whether a policy gives nothing outside this namespace: it was written there, and not changed by other means since. One that gives nothing may be
/// written later, and then its name says where.
pub(in crate::vault) fn is_inside(vault: &Vault, namespace: &str, name: &str) -> bool {
    let (view, kept) = (vault.door.view(), vault.shelved(SHELF, name).unwrap_or_default());
    let is_own = kept.get(NAMESPACE).is_some_and(|own| own == namespace) && is_in_force(vault, name, &kept);
    let policy = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let gives_nothing = policy.is_none_or(|policy| policy.rules.iter().all(|rule| rule.deny));
    is_own || (gives_nothing && (name == "default" || name.starts_with(&format!("{namespace}/"))))
}

/// The text that the policy was written as; where it was changed since by other means, its rules as a comment.
async fn text_of(vault: &Vault, call: &Call, policy: &v1::Policy) -> Result<String, Refusal> {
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
fn passed_on(vault: &Vault, name: &str) -> Entry {
    let mut kept = vault.shelved(SHELF, name).unwrap_or_default();
    if let Some((writer, _)) = vault.writer_of(SHELF, name) {
        pass_on(&mut kept, &writer);
    }
    kept
}

/// Keeps the text that is kept already, and answers with the number of its version. Whoever may not is refused here, before anything is changed.
async fn keep_again(vault: &Vault, call: &Call, name: &str, newest: Option<u64>) -> Result<u64, Refusal> {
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
    // A translation is work, which is done for those alone who may change policies.
    vault.check_may(call, "policies", "", name).await?;
    let call = &in_its_namespace(vault, call, name)?;
    if call.namespace.is_some() {
        // A node of an earlier release would take its paths for those of the cluster.
        vault.check_entities("namespaces can have their own policies").await?;
    }
    // What is denied everywhere counts before this text gives something. That goes for the text before it, too: this one may be refused.
    put_again(vault, call, outdated(vault)).await;
    let own = {
        let _alone = vault.policies.lock().await;
        put(vault, call, name, &text).await?
    };
    // Others may have waited for this one.
    let mut warnings = put_again(vault, call, outdated(vault)).await;
    warnings.extend(own);
    Ok(Answer::done(warnings))
}

/// The request in the namespace that a known policy was written in, because the paths of its text begin there. A policy of the whole cluster stays
/// one, even if its name begins like that of a namespace.
fn in_its_namespace(vault: &Vault, call: &Call, name: &str) -> Result<Call, Refusal> {
    let view = vault.door.view();
    let known = PolicyName::parse(name).ok().and_then(|name| view.state.policy(&name));
    let own = known.and_then(|_| vault.shelved(SHELF, name)?.remove(NAMESPACE));
    let is_of_cluster = own.is_none() && known.is_some_and(|policy| !policy.rules.is_empty());
    match &call.namespace {
        Some(namespace) if is_of_cluster || namespace == HOME => {
            let why = format!("policy {name:?} is cluster-wide: write it without a namespace, or choose another name");
            Err(Refusal::bad(why).recorded())
        }
        namespace => Ok(call.within(own.or(namespace.clone()))),
    }
}

/// Refuses a policy that gives something in a mount which holds the same as another: it would give that of both.
fn check_mounts(vault: &Vault, call: &Call, lines: &acl::Lines, mounts: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let everywhere = vault.mounts(&call.within(None));
    for mount in acl::given(lines, mounts, call.namespace.is_none()) {
        let same: Vec<&str> = everywhere.values().filter(|other| other.meets(mount)).map(|other| other.path.as_str()).collect();
        if same.len() > 1 {
            let why = format!("{} contain the same data: disable all but one of them", same.join(" and "));
            return Err(Refusal::bad(why).recorded());
        }
    }
    Ok(())
}

/// What the text of a policy means with the mounts of today.
struct Translated {
    /// Up to when the mounts are known.
    known: Stamp,
    lines: acl::Lines,
    /// The mounts that the lines may be about.
    mounts: BTreeMap<String, Mount>,
    /// The rules that mean the same as the lines.
    rules: Vec<v1::Rule>,
}

fn translated(vault: &Vault, call: &Call, text: &str) -> Result<Translated, Refusal> {
    let refused = |why: String| Refusal::bad(format!("failed to parse policy: {why}")).recorded();
    let lines = acl::parse(text).map_err(refused)?;
    let known = vault.door.view().state.stamp();
    let mounts = database::with_databases(vault, call, &lines);
    let rules = acl::translate(&lines, &mounts, call.namespace.is_none()).map_err(refused)?;
    Ok(Translated { known, lines, mounts, rules })
}

/// What is said of a text for the day on which mounts or environments change. `awaits`: it can be about others than were `known`.
fn about(call: &Call, (known, awaits): (Stamp, bool), lines: &acl::Lines) -> Entry {
    let mut places = acl::denied(lines);
    let awaits = if awaits && !places.is_empty() { DENIAL.to_owned() } else { mark(awaits) };
    if let Some(namespace) = call.namespace.as_ref().filter(|_| !places.is_empty()) {
        // Its mounts are kept below its name.
        places = [namespace.clone()].into();
    }
    let denies = format!("/{}", places.into_iter().collect::<Vec<_>>().join("/"));
    let denies = if denies.len() > CUSTOM_VALUE_BYTES_MAX { format!("/{}", acl::ANYWHERE) } else { denies };
    entry([(KNOWN, known.0.to_string()), (AWAITS_MOUNT, awaits), (DENIES, denies)])
}

/// Puts a policy in force, and returns warnings for its writer.
async fn put(vault: &Vault, call: &Call, name: &str, text: &str) -> Result<Vec<String>, Refusal> {
    for _ in 0..TRIES {
        match put_once(vault, call, name, text).await {
            Err(refusal) if refusal.is_mismatch => pause().await,
            done => return done,
        }
    }
    let why = "too many concurrent changes to this policy: try again".to_owned();
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why]).recorded())
}

/// Lets another node finish that has the same policy in hand.
async fn pause() {
    let (random, _) = Uuid::new_v4().as_u64_pair();
    tokio::time::sleep(Duration::from_millis(random % PAUSE_MS_MAX)).await;
}

async fn put_once(vault: &Vault, call: &Call, name: &str, text: &str) -> Result<Vec<String>, Refusal> {
    let newest = vault.newest(SHELF, name);
    let Translated { known, lines, mounts, rules } = translated(vault, call, text)?;
    check_mounts(vault, call, &lines, &mounts)?;
    let about = about(call, (known, acl::awaits_mount(&lines, &mounts)), &lines);
    enforce(vault, call, (name, newest), rules, about, text).await?;
    Ok(acl::warnings(&lines, &mounts, call.namespace.is_none()))
}

/// Puts rules in force, and keeps the text that they are from. `about` is said of that.
///
/// # Errors
/// A mismatch if another node has the same policy in hand: what is kept is not `newest` any more, or changes meanwhile. Then this has to be done
/// again, by the text that is kept by then. Otherwise rules and text may be of two writers.
async fn enforce(
    vault: &Vault,
    call: &Call,
    (name, newest): (&str, u64),
    rules: Vec<v1::Rule>,
    mut about: Entry,
    text: &str,
) -> Result<(), Refusal> {
    let is_kept = vault.shelved(SHELF, name).is_some();
    let begun = keep_again(vault, call, name, Some(newest)).await?;
    let policy = v1::Policy { name: name.to_owned(), rules, ..Default::default() };
    // A policy without rules is one that allows nothing.
    let asked = v1::PutPolicyRequest { policy: Some(policy) };
    let put = match client!(call.asker(), policies_client::PoliciesClient).put(asked).await {
        Err(status) if !is_kept => {
            vault.unshelve(call, SHELF, name).await?;
            return Err(status.into());
        }
        put => put?.into_inner(),
    };
    about.extend(entry([
        ("version", put.version.to_string()),
        ("updated", put.updated_at_ms.to_string()),
        (NAMESPACE, call.namespace.clone().unwrap_or_default()),
    ]));
    vault.shelve_after(call, (SHELF, name), about, text, Some(begun)).await.map(drop)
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

    #[test]
    fn a_text_belongs_to_one_version_made_at_one_time() {
        let kept = entry([("version", "1".into()), ("updated", "17".into())]);
        assert!(is_text_of(&kept, 1, 17) && !is_text_of(&kept, 2, 17));
        assert!(!is_text_of(&kept, 1, 18), "it was deleted and made anew");
        assert!(is_text_of(&entry([("version", "1".into())]), 1, 18), "kept by an earlier release");
    }
}

//! Policies as native rules, in clusters below [`ACL_LEVEL`](node_domain::operation::ACL_LEVEL) and until an operator confirms their upgrade.

use crate::vault::call::Call;
use crate::vault::mounts::Mount;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, encode_flag, entry};
use crate::vault::sys::policies::{NAMESPACE, POLICY_KIND, touch_entry};
use crate::vault::{Vault, client, database};
use axum::http::StatusCode;
use node_domain::ids::Stamp;
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use proto::v1;
use std::collections::BTreeMap;
use std::time::Duration;
use uuid::Uuid;

/// How often a policy is put in force again because another node has it in hand, and the longest pause before that.
pub(super) const ATTEMPTS_MAX: usize = 8;
const PAUSE_MS_MAX: u64 = 200;

/// Says of a policy that it can be about a mount that was not there when it was written.
pub(super) const AWAITS_MOUNT: &str = "awaits_mount";
/// The value of [`AWAITS_MOUNT`] for a policy that denies something.
pub(super) const DENIAL: &str = "denial";
/// Where the text of a policy denies something: the first segment of each path, after a slash. A slash alone is nowhere. Earlier releases do not
/// say it.
pub(super) const DENIES: &str = "denies";
/// The stamp of the newest record that was known when the text of a policy was translated. What was mounted after it may be missing in the
/// rules, also if these were put in force later. Earlier releases do not say it.
pub(super) const AS_OF: &str = "known";

/// Refuses a policy that gives something in a mount which holds the same as another: it would give that of both.
pub(super) fn check_mounts(
    vault: &Vault,
    call: &Call,
    paths: &super::AclPaths,
    mounts: &BTreeMap<String, Mount>,
) -> Result<(), Refusal> {
    let all_mounts = vault.mounts(&call.with_namespace(None));
    for mount in super::granted_mounts(paths, mounts, call.namespace.is_none()) {
        let overlapping: Vec<&str> =
            all_mounts.values().filter(|other| other.overlaps(mount)).map(|other| other.path.as_str()).collect();
        if overlapping.len() > 1 {
            let why = format!("{} contain the same data: disable all but one of them", overlapping.join(" and "));
            return Err(Refusal::invalid(why).recorded());
        }
    }
    Ok(())
}

/// What the text of a policy means with the mounts of today.
pub(super) struct Translation {
    /// Up to when the mounts are known.
    pub(super) as_of: Stamp,
    pub(super) paths: super::AclPaths,
    /// The mounts that the lines may be about.
    pub(super) mounts: BTreeMap<String, Mount>,
    /// The rules that mean the same as the lines.
    pub(super) rules: Vec<v1::Rule>,
}

pub(super) fn translate_text(vault: &Vault, call: &Call, text: &str) -> Result<Translation, Refusal> {
    let refused = |why: String| Refusal::invalid(format!("failed to parse policy: {why}")).recorded();
    let paths = super::parse(text).map_err(refused)?;
    let as_of = vault.services.view().state.stamp();
    let mounts = database::mounts_for_policy(vault, call, &paths);
    let rules = super::translate(&paths, &mounts, call.namespace.is_none()).map_err(refused)?;
    Ok(Translation { as_of, paths, mounts, rules })
}

/// What is said of a text for the day on which mounts or environments change. `awaits`: it can be about others than were `known`.
pub(super) fn build_metadata(call: &Call, (as_of, awaits): (Stamp, bool), paths: &super::AclPaths) -> Entry {
    let mut roots = super::denied_roots(paths);
    let awaits = if awaits && !roots.is_empty() { DENIAL.to_owned() } else { encode_flag(awaits) };
    if let Some(namespace) = call.namespace.as_ref().filter(|_| !roots.is_empty()) {
        // Its mounts are kept below its name.
        roots = [namespace.clone()].into();
    }
    let denies = format!("/{}", roots.into_iter().collect::<Vec<_>>().join("/"));
    let denies = if denies.len() > CUSTOM_VALUE_BYTES_MAX { format!("/{}", super::ANYWHERE) } else { denies };
    entry([(AS_OF, as_of.0.to_string()), (AWAITS_MOUNT, awaits), (DENIES, denies)])
}

/// Puts a policy in force, and returns warnings for its writer.
pub(in crate::vault) async fn put(vault: &Vault, call: &Call, name: &str, text: &str) -> Result<Vec<String>, Refusal> {
    for _ in 0..ATTEMPTS_MAX {
        match put_once(vault, call, name, text).await {
            Err(refusal) if refusal.is_cas_mismatch => back_off().await,
            result => return result,
        }
    }
    let why = "too many concurrent changes to this policy: try again".to_owned();
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why]).recorded())
}

/// Lets another node finish that has the same policy in hand.
pub(super) async fn back_off() {
    let (random, _) = Uuid::new_v4().as_u64_pair();
    tokio::time::sleep(Duration::from_millis(random % PAUSE_MS_MAX)).await;
}

async fn put_once(vault: &Vault, call: &Call, name: &str, text: &str) -> Result<Vec<String>, Refusal> {
    let newest = vault.entry_version(POLICY_KIND, name);
    let Translation { as_of, paths, mounts, rules } = translate_text(vault, call, text)?;
    check_mounts(vault, call, &paths, &mounts)?;
    let metadata = build_metadata(call, (as_of, super::awaits_mount(&paths, &mounts)), &paths);
    enforce(vault, call, (name, newest), rules, metadata, text).await?;
    Ok(super::warnings(&paths, &mounts, call.namespace.is_none()))
}

/// Puts rules in force, and keeps the text that they are from. `about` is said of that.
///
/// # Errors
/// A mismatch if another node has the same policy in hand: what is kept is not `newest` any more, or changes meanwhile. Then this has to be done
/// again, by the text that is kept by then. Otherwise rules and text may be of two writers.
pub(super) async fn enforce(
    vault: &Vault,
    call: &Call,
    (name, newest): (&str, u64),
    rules: Vec<v1::Rule>,
    mut metadata: Entry,
    text: &str,
) -> Result<(), Refusal> {
    let existed = vault.entry(POLICY_KIND, name).is_some();
    let claimed = touch_entry(vault, call, name, Some(newest)).await?;
    let policy = v1::Policy { name: name.to_owned(), rules, ..Default::default() };
    // A policy without rules is one that allows nothing.
    let request = v1::PutPolicyRequest { policy: Some(policy), expect: None };
    let put = match client!(call.requester(), policies_client::PoliciesClient).put(request).await {
        Err(status) if !existed => {
            vault.delete_entry(call, POLICY_KIND, name).await?;
            return Err(status.into());
        }
        put => put?.into_inner(),
    };
    metadata.extend(entry([
        ("version", put.version.to_string()),
        ("updated", put.updated_at_ms.to_string()),
        (NAMESPACE, call.namespace.clone().unwrap_or_default()),
    ]));
    vault.put_entry_if(call, (POLICY_KIND, name), metadata, text, Some(claimed)).await.map(drop)
}

//! Translates a Vault policy into native rules and stores both. This legacy mode is used in clusters below
//! [`ACL_LEVEL`](node_domain::operation::ACL_LEVEL), and for older policies until an operator confirms their upgrade.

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

/// Limits on attempts, and on the pause between them, when another node updates the same policy.
pub(super) const ATTEMPTS_MAX: usize = 8;
const PAUSE_MS_MAX: u64 = 200;

/// Marks a policy that may match a mount that did not exist when it was written.
pub(super) const AWAITS_MOUNT: &str = "awaits_mount";
/// The value of [`AWAITS_MOUNT`] for a policy that denies something.
pub(super) const DENIAL: &str = "denial";
/// Stores the first segment of each denied path, each preceded by a slash. A lone slash means no denials. Earlier releases do not
/// set it.
pub(super) const DENIES: &str = "denies";
/// Stores the stamp of the newest applied record at translation time. Later mounts may be missing from the rules, even if the
/// rules took effect after them. Earlier releases do not set it.
pub(super) const AS_OF: &str = "known";

/// Rejects a policy that grants access to a mount whose storage overlaps another's, because it would grant access to both.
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

/// A policy translated against the current mounts.
pub(super) struct Translation {
    /// All mount changes up to this stamp are included.
    pub(super) as_of: Stamp,
    pub(super) paths: super::AclPaths,
    /// The mounts that the paths may match.
    pub(super) mounts: BTreeMap<String, Mount>,
    /// The equivalent native rules.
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

/// Builds the metadata that decides when a policy must be retranslated. `awaits` means that it may match mounts created after
/// `as_of`.
pub(super) fn build_metadata(call: &Call, as_of: Stamp, awaits: bool, paths: &super::AclPaths) -> Entry {
    let mut roots = super::denied_roots(paths);
    let awaits = if awaits && !roots.is_empty() { DENIAL.to_owned() } else { encode_flag(awaits) };
    if let Some(namespace) = call.namespace.as_ref().filter(|_| !roots.is_empty()) {
        // A namespace's mounts are stored under its name.
        roots = [namespace.clone()].into();
    }
    let denies = format!("/{}", roots.into_iter().collect::<Vec<_>>().join("/"));
    let denies = if denies.len() > CUSTOM_VALUE_BYTES_MAX { format!("/{}", super::ANYWHERE) } else { denies };
    entry([(AS_OF, as_of.0.to_string()), (AWAITS_MOUNT, awaits), (DENIES, denies)])
}

/// Translates and writes a policy, and returns warnings for its author.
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

/// Waits a random time, so that another node can finish updating the same policy.
pub(super) async fn back_off() {
    let (random, _) = Uuid::new_v4().as_u64_pair();
    tokio::time::sleep(Duration::from_millis(random % PAUSE_MS_MAX)).await;
}

async fn put_once(vault: &Vault, call: &Call, name: &str, text: &str) -> Result<Vec<String>, Refusal> {
    let newest = vault.entry_version(POLICY_KIND, name);
    let Translation { as_of, paths, mounts, rules } = translate_text(vault, call, text)?;
    check_mounts(vault, call, &paths, &mounts)?;
    let metadata = build_metadata(call, as_of, super::awaits_mount(&paths, &mounts), &paths);
    enforce(vault, call, name, newest, rules, metadata, text).await?;
    Ok(super::warnings(&paths, &mounts, call.namespace.is_none()))
}

/// Writes the native rules, then stores their source text with `metadata`.
///
/// # Errors
/// A version mismatch if another node is updating the same policy: the stored version is no longer `newest`, or changes during
/// the call. The caller must then retry against the latest stored text, or the rules and the text may come from different
/// authors.
pub(super) async fn enforce(
    vault: &Vault,
    call: &Call,
    name: &str,
    newest: u64,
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
    vault.put_entry_if(call, POLICY_KIND, name, metadata, text, Some(claimed)).await.map(drop)
}

//! The offline cache: one encrypted file for each session.
//!
//! The key is derived from the session's token, and the ciphertext is bound to the session's expiry. So the cache is unreadable once the
//! token is deleted, and editing the expiry does not extend it.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use proto_client::{Client, v1};
use serde::{Deserialize, Serialize};
use storage_crypto::{Binding, Key, OsEntropy, Purpose};
use zeroize::Zeroizing;

use super::store::{DevSession, remove};
use crate::{
    delivery::{Entry, Folder, Listing, Reader, SecretId, Snapshot, write_private},
    exit::{ErrorContext, Exit, Failure},
    output::time,
    value::Plain,
};

/// A rule with exactly this path allows or forbids caching in its environment. Patterns such as `*` do neither.
const PERMISSION_PATH: &str = "offline-cache";
/// The one environment that is cached without such a rule.
const CACHED_BY_DEFAULT: &str = "development";
/// An entry with a read time further in the future than this is discarded, because the clock was set back.
const CLOCK_STEP_MS_MAX: u64 = 5 * 60 * 1000;

#[derive(Serialize, Deserialize)]
struct Contents {
    folders: Vec<(Folder, Listing)>,
    secrets: Vec<StoredEntry>,
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    id: SecretId,
    value: StoredValue,
    version: u64,
    read_at_ms: u64,
    expires_at_ms: u64,
}

#[derive(Serialize, Deserialize)]
enum StoredValue {
    Base64(Zeroizing<String>),
    Fields(BTreeMap<String, Zeroizing<String>>),
}

/// Loads the unexpired cache entries. Returns `None` if there is no cache.
pub(crate) fn load(session: &DevSession) -> Result<Option<Snapshot>, Failure> {
    let path = &session.record.cache_file;
    let what = || format!("cannot read the offline cache {}", path.display());
    let blob = match std::fs::read(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| Failure::io(what(), &error))?,
    };
    let damaged = || {
        Failure::new(Exit::Integrity, what(), "it or the session's files were changed or damaged")
            .hint("`holdfast session start` fills it again while the cluster is reachable")
    };
    let plaintext = storage_crypto::open(&key(session)?, &binding(session), &blob).map_err(|_| damaged())?;
    let contents: Contents = serde_json::from_slice(plaintext.expose()).map_err(|_| damaged())?;
    let now_ms = time::now_ms();
    let is_fresh = |at_ms: u64| at_ms <= now_ms + CLOCK_STEP_MS_MAX && now_ms < at_ms.saturating_add(session.record.cache_ttl_ms);
    let mut snapshot = Snapshot::default();
    snapshot.folders.extend(contents.folders.into_iter().filter(|(_, listing)| is_fresh(listing.read_at_ms)));
    for StoredEntry { id, value, version, read_at_ms, expires_at_ms } in contents.secrets {
        let plain = match value {
            StoredValue::Base64(text) => Plain::bytes(STANDARD.decode(text.as_str()).map_err(|_| damaged())?),
            StoredValue::Fields(fields) => Plain::Fields(fields),
        };
        if is_fresh(read_at_ms) && !time::has_passed(expires_at_ms) {
            snapshot.secrets.insert(id, Entry { plain, version, read_at_ms, expires_at_ms });
        }
    }
    Ok(Some(snapshot))
}

/// Caches the results of `reader`, and evicts entries that it requested but did not receive. Deletes the cache if caching is not
/// allowed.
pub(super) async fn update(session: &DevSession, client: &Client, reader: &Reader) -> Result<(), Failure> {
    let path = &session.record.cache_file;
    if session.record.cache_ttl_ms == 0
        || session.record.is_cache_denied
        || !is_allowed(client, &session.record.environment).await?
    {
        return remove(path);
    }
    // A damaged cache is replaced.
    let mut cache = load(session).ok().flatten().unwrap_or_default();
    let requested = &reader.read_set;
    let received = &reader.snapshot;
    cache.folders.retain(|folder, _| !requested.folders.contains(folder));
    cache.secrets.retain(|id, _| {
        let is_removed = |folder: &Folder| {
            folder.contains(&id.environment, &id.path)
                && received.folders.get(folder).is_none_or(|listing| !listing.paths.contains(&id.path))
        };
        !requested.secrets.contains(id) && !requested.folders.iter().any(is_removed)
    });
    cache.folders.extend(received.folders.clone());
    cache.secrets.extend(received.secrets.clone());
    let contents = Contents {
        folders: cache.folders.into_iter().collect(),
        secrets: cache.secrets.into_iter().map(|(id, entry)| to_stored(id, entry)).collect(),
    };
    let plaintext = Zeroizing::new(serde_json::to_vec(&contents).expect("strings and numbers are valid JSON"));
    write_private(path, &storage_crypto::seal(&key(session)?, 1, &binding(session), &plaintext, &OsEntropy))?;
    if session.is_stored() { Ok(()) } else { remove(path) }
}

async fn is_allowed(client: &Client, environment: &str) -> Result<bool, Failure> {
    Ok(permission(client, environment).await?.unwrap_or(environment == CACHED_BY_DEFAULT))
}

/// Asks the cluster whether the client's token may cache. None if none of its rules names [`PERMISSION_PATH`].
pub(super) async fn permission(client: &Client, environment: &str) -> Result<Option<bool>, Failure> {
    let request = v1::TestPolicyRequest {
        capability: "read".to_owned(),
        environment: environment.to_owned(),
        path: PERMISSION_PATH.to_owned(),
        ..Default::default()
    };
    let response = client.policies().test(request).await.context(|| format!("check whether {environment} may be cached"))?;
    let Some(decision) = response.judgements.first() else { return Ok(Some(false)) };
    let mut applicable = decision.considered.iter().filter(|rule| rule.counts).filter_map(|considered| considered.rule.as_ref());
    Ok(applicable.any(|rule| rule.path == PERMISSION_PATH).then_some(decision.allowed))
}

fn to_stored(id: SecretId, entry: Entry) -> StoredEntry {
    let Entry { plain, version, read_at_ms, expires_at_ms } = entry;
    let value = match plain {
        Plain::Bytes(bytes) => StoredValue::Base64(Zeroizing::new(STANDARD.encode(bytes))),
        Plain::Fields(fields) => StoredValue::Fields(fields),
    };
    StoredEntry { id, value, version, read_at_ms, expires_at_ms }
}

/// A token has full entropy, so no slow derivation is needed.
fn key(session: &DevSession) -> Result<Key, Failure> {
    Ok(Key::from_bytes(blake3::derive_key("holdfast offline cache v1", session.token()?.expose().as_bytes())))
}

fn binding(session: &DevSession) -> Binding {
    Binding::new(Purpose::Value).bytes(session.record.accessor.as_bytes()).u64(session.record.expires_at_ms)
}

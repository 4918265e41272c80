//! `holdfast session cache`: SDKs use the offline cache through this command, so its encryption, expiry and reporting are
//! implemented once.

use serde::Deserialize;
use serde_json::json;
use zeroize::Zeroizing;

use crate::{
    delivery::{Reader, SecretId, Snapshot},
    dev_session::{self, DevSession, SecretAccess},
    exit::{Exit, Failure},
    input,
    settings::Session,
};

/// The Python SDK sends this: fields may be added, but none renamed.
#[derive(Deserialize)]
struct Request {
    /// If set, the request describes what the SDK got from the cluster. Cache entries that differ are read again, and nothing is
    /// printed.
    #[serde(default)]
    refresh: bool,
    folder: Option<ListedFolder>,
    #[serde(default)]
    secrets: Vec<Item>,
}

#[derive(Deserialize)]
struct ListedFolder {
    /// Empty, or ending with `/`.
    prefix: String,
    /// The paths that the cluster listed.
    #[serde(default)]
    seen: Vec<String>,
}

#[derive(Deserialize)]
struct Item {
    id: SecretId,
    /// The version that the cluster returned; none if it refused.
    seen: Option<u64>,
}

pub(super) async fn run(user: &Session) -> Result<(), Failure> {
    let unavailable = |why: &str| {
        Failure::new(Exit::Unavailable, "cannot use the offline cache", why).hint("`holdfast session status` shows the session")
    };
    let session =
        DevSession::active(super::project_root(user)?)?.ok_or_else(|| unavailable("no development session is active here"))?;
    let cache = dev_session::load_cache(&session)?.ok_or_else(|| unavailable("the session has no cache"))?;
    let request: Request = serde_json::from_str(&input::read_text("-")?).map_err(|_| {
        Failure::usage("cannot use the offline cache", "standard input is not an SDK's request", "use `holdfast run --offline`")
    })?;
    if request.refresh {
        return refresh(&SecretAccess::from_session(user, session).await?, &cache, request).await;
    }
    let list =
        |folder: &ListedFolder| listing(&cache, &folder.prefix).ok_or_else(|| unavailable("it does not contain the folder"));
    let paths = request.folder.as_ref().map(list).transpose()?;
    let ids: Vec<_> = request.secrets.into_iter().map(|item| item.id).collect();
    let mut reader = Reader::offline(user, cache);
    reader.prefetch(&ids).await?;
    dev_session::record_offline_reads(&session, &reader.snapshot)?;
    let secrets = reader.snapshot.secrets.iter().map(|(id, entry)| {
        json!({
            "path": id.path,
            "json": entry.plain.to_node().json(),
            "version": entry.version,
            "read_at_ms": entry.read_at_ms,
            "expires_at_ms": entry.expires_at_ms,
        })
    });
    let document = Zeroizing::new(json!({ "paths": paths, "secrets": secrets.collect::<Vec<_>>() }).to_string());
    user.out.for_secret()?.text(&document)
}

/// The paths below `prefix`, from the newest listing that covers it.
fn listing(cache: &Snapshot, prefix: &str) -> Option<Vec<String>> {
    let covering = cache.folders.iter().filter(|(folder, _)| prefix.starts_with(&folder.prefix));
    let (_, newest) = covering.max_by_key(|(_, listing)| listing.read_at_ms)?;
    Some(newest.paths.iter().filter(|path| path.starts_with(prefix)).cloned().collect())
}

async fn refresh(access: &SecretAccess, cache: &Snapshot, request: Request) -> Result<(), Failure> {
    let folder = request.folder.filter(|folder| listing(cache, &folder.prefix).as_ref() != Some(&folder.seen));
    let differs = |item: &Item| cache.secrets.get(&item.id).map(|entry| entry.version) != item.seen;
    let ids: Vec<_> = request.secrets.into_iter().filter(differs).map(|item| item.id).collect();
    if folder.is_none() && ids.is_empty() {
        return Ok(());
    }
    let mut reader = Reader::online(&access.settings, &access.client);
    let mut outcome = reader.prefetch(&ids).await;
    if let Some(folder) = folder {
        outcome = outcome.and(reader.list(&folder.prefix).await.map(drop));
    }
    access.update_session(&reader, outcome).await
}

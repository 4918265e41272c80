//! `sys/audit`: bookmarks in the journal. Vault writes requests to devices; here every request is on the journal of the cluster, and a device says
//! from which record on somebody reads it.

use super::mounts::only_at_root;
use crate::vault::Vault;
use crate::vault::answer::{Answer, Refusal};
use crate::vault::call::{Call, Verb};
use crate::vault::shelf::{Entry, entry};
use node_core::engine::sealing::TOKEN_PREFIX;
use node_domain::ids::Accessor;
use serde_json::{Map, Value, json};

/// The kind under which they are kept.
const SHELF: &str = "audits";

/// The journal itself, and what Vault would call the type of such a device.
const JOURNAL: &str = "journal";

/// Where Vault can write to, and what there is instead.
const ELSEWHERE: [&str; 4] = ["file", "http", "socket", "syslog"];

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    match (call.verb, path) {
        (Verb::Read, "") => {
            vault.check_may(call, "audit", "", "").await?;
            let first = entry([("description", "every request: `holdfast audit tail`".into()), ("from", "1".into())]);
            let all = std::iter::once((JOURNAL.to_owned(), first)).chain(vault.shelf(SHELF));
            let all = all.map(|(path, about)| (format!("{path}/"), shown(&path, &about)));
            Ok(Answer::open(all.collect::<Map<_, _>>().into()))
        }
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Write, path) => enable(vault, call, path).await,
        (Verb::Delete, JOURNAL) => Err(Refusal::bad("the journal is always on")),
        (Verb::Delete, path) if vault.shelved(SHELF, path).is_none() => vault.recognize(call).await.map(|_| Answer::Nothing),
        (Verb::Delete, path) => vault.unshelve(call, SHELF, path).await.map(|()| Answer::Nothing),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn shown(path: &str, about: &Entry) -> Value {
    let text = |name: &str| about.get(name).cloned().unwrap_or_default();
    json!({
        "description": text("description"),
        "local": false,
        "options": { "from": text("from") },
        "path": format!("{path}/"),
        "type": JOURNAL,
    })
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    only_at_root(call, "audit devices")?;
    vault.check_may(call, "audit", "", path).await?;
    let kind = call.text("type")?.unwrap_or_default();
    if ELSEWHERE.contains(&kind.as_str()) {
        return Err(Refusal::bad(format!(
            "unknown backend type: {kind:?}: Holdfast records all requests in its journal (audit log) instead. Enable a device \
             of type {JOURNAL:?} to mark a starting point, and read from there with `holdfast audit tail --follow --from-seq`"
        )));
    }
    if kind != JOURNAL {
        return Err(Refusal::bad(format!("unknown backend type: {kind:?}")));
    }
    if path == JOURNAL || vault.shelved(SHELF, path).is_some() {
        return Err(Refusal::bad("path already in use"));
    }
    call.uses_within("options", &["from"]);
    let from = call.object("options")?.and_then(|options| options.get("from")).map(|from| {
        let from = from.as_u64().or(from.as_str().and_then(|text| text.parse().ok()));
        from.ok_or_else(|| Refusal::bad("options.from must be a record number"))
    });
    let next = vault.door.view().state.revision().0 + 1;
    let about = entry([
        ("description", call.text("description")?.unwrap_or_default()),
        ("from", from.transpose()?.unwrap_or(next).to_string()),
    ]);
    vault.shelve(call, SHELF, path, about, "").await?;
    Ok(Answer::Nothing)
}

/// What stands in the records for something secret. They name tokens by their accessors, and hold nothing else of that kind.
pub(super) async fn hash(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    if path != JOURNAL && vault.shelved(SHELF, path).is_none() {
        return Err(Refusal::bad(format!("unknown audit backend {path:?}")));
    }
    vault.check_may(call, "audit", "", JOURNAL).await?;
    let input = call.nonempty_text("input")?;
    let input = input.ok_or_else(|| Refusal::bad("the \"input\" parameter is empty").recorded())?;
    if !input.starts_with(TOKEN_PREFIX) {
        let why = "the journal contains no secret values or hashes of them: only tokens can be hashed, to their accessors, and the \
             input is not a token";
        return Err(Refusal::bad(why).recorded());
    }
    let accessor = Accessor::of(&vault.door.sealing.token_hash(&input));
    Ok(Answer::open(json!({ "hash": accessor.to_string() })))
}

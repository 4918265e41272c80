//! `sys/audit`: audit devices. Every request is in the journal anyway. A `file` device is an audit stream, and a `journal` device is a
//! bookmark that says from which record somebody reads it.

use super::mounts::only_at_root;
use crate::in_process::client;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{Entry, HOME, entry};
use crate::vault::verbatim_settings::{self, Form, Setting, Written};
use node_core::engine::barrier::TOKEN_PREFIX;
use node_domain::areas::audit_streams::{Stream, StreamKind};
use node_domain::ids::Accessor;
use proto::v1;
use serde_json::{Map, Value, json};

/// The kind under which they are kept.
const SHELF: &str = "audits";

/// The journal itself, and what Vault would call the type of such a device.
const JOURNAL: &str = "journal";

const FILE: &str = "file";

/// Vault's other devices. Their protocols and options differ from those of audit streams.
const ELSEWHERE: [&str; 3] = ["http", "socket", "syslog"];

const SETTINGS: &[Setting] = &[
    Setting::spelled("options", Form::Object),
    Setting::unused("local", Form::Flag, "the audit log is replicated to every node"),
];

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    match (call.verb, path) {
        (Verb::Read, "") => {
            vault.check_may(call, "audit", "", "").await?;
            let first = entry([("description", "every request: `holdfast audit tail`".into()), ("from", "1".into())]);
            let all = std::iter::once((JOURNAL.to_owned(), first)).chain(vault.shelf(SHELF));
            let all = all.map(|(path, about)| (format!("{path}/"), shown(&path, &about)));
            let (mut all, view) = (all.collect::<Map<_, _>>(), vault.door.view());
            let files = view.state.areas().audit_streams.all().filter(|stream| is_file(stream));
            for (name, reported) in files.map(|stream| (stream.name.to_string(), shown_file(stream))).collect::<Vec<_>>() {
                let written = Written::load(vault, call, (HOME, &device(&name)), SETTINGS).await?;
                all.insert(format!("{name}/"), written.shown(reported));
            }
            Ok(Answer::open(all.into()))
        }
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Write, path) => enable(vault, call, path).await,
        (Verb::Delete, JOURNAL) => Err(Refusal::bad("the journal is always on")),
        (Verb::Delete, path) if has_file(vault, path) => {
            only_at_root(call, "audit devices")?;
            let request = v1::DeleteAuditStreamRequest { name: path.to_owned() };
            client!(call.asker(), audit_streams_client::AuditStreamsClient).delete(request).await?;
            verbatim_settings::forget(vault, call, (HOME, &device(path))).await?;
            Ok(Answer::Nothing)
        }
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
            "unknown backend type: {kind:?}: enable a device of type {FILE:?}, or send the audit log to syslog or an HTTP collector \
             with `holdfast audit stream put`"
        )));
    }
    if kind != JOURNAL && kind != FILE {
        return Err(Refusal::bad(format!("unknown backend type: {kind:?}")));
    }
    let is_stream = vault.door.view().state.areas().audit_streams.get(path).is_some();
    if path == JOURNAL || vault.shelved(SHELF, path).is_some() || is_stream {
        return Err(Refusal::bad("path already in use"));
    }
    if kind == FILE {
        return enable_file(vault, call, path).await;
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

async fn enable_file(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    call.uses_within("options", &["file_path", "path", "format"]);
    let options = call.object("options")?;
    let option = |name: &str| options.and_then(|options| options.get(name)).and_then(Value::as_str);
    if option("format").is_some_and(|format| format != "json") {
        return Err(Refusal::bad("options.format must be json"));
    }
    let address = option("file_path").or(option("path")).ok_or_else(|| Refusal::bad("file_path is required"))?;
    let request = v1::PutAuditStreamRequest {
        name: path.to_owned(),
        kind: StreamKind::File.word().to_owned(),
        address: address.to_owned(),
        description: call.text("description")?.unwrap_or_default(),
        ..Default::default()
    };
    client!(call.asker(), audit_streams_client::AuditStreamsClient).put(request).await?;
    let reported = vault.door.view().state.areas().audit_streams.get(path).map(shown_file);
    if let Some(reported) = reported {
        Written::load(vault, call, (HOME, &device(path)), SETTINGS).await?.store(call, reported).await?;
    }
    Ok(Answer::Nothing)
}

fn device(path: &str) -> String {
    format!("audit/{path}")
}

fn is_file(stream: &Stream) -> bool {
    stream.destination.kind == StreamKind::File
}

fn has_file(vault: &Vault, path: &str) -> bool {
    vault.door.view().state.areas().audit_streams.get(path).is_some_and(is_file)
}

fn shown_file(stream: &Stream) -> Value {
    json!({
        "description": stream.description,
        "local": false,
        "options": { "file_path": stream.destination.address },
        "path": format!("{}/", stream.name),
        "type": FILE,
    })
}

/// What stands in the records for something secret. They name tokens by their accessors, and hold nothing else of that kind.
pub(super) async fn hash(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    if path != JOURNAL && vault.shelved(SHELF, path).is_none() && !has_file(vault, path) {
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

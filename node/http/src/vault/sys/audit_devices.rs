//! `sys/audit`: audit devices. Every request is in the journal regardless. A `file` device is an audit stream, and a `journal`
//! device is a bookmark of the record at which a reader starts.

use super::mounts::require_root_namespace;
use crate::in_process::client;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, VAULT_ENV, entry};
use crate::vault::verbatim_settings::{self, JsonType, Setting, VerbatimSettings};
use node_core::engine::barrier::TOKEN_PREFIX;
use node_domain::areas::audit_streams::{Stream, StreamKind};
use node_domain::ids::Accessor;
use proto::v1;
use serde_json::{Map, Value, json};

/// The kind of the entries that store `journal` devices.
const KIND: &str = "audits";

/// The path of the built-in device, and the type of all journal devices.
const JOURNAL: &str = "journal";

const FILE: &str = "file";

/// Vault's other devices. Their protocols and options differ from those of audit streams.
const UNSUPPORTED: [&str; 3] = ["http", "socket", "syslog"];

const SETTINGS: &[Setting] = &[
    Setting::enforced("options", JsonType::Object),
    Setting::unused("local", JsonType::Flag, "the audit log is replicated to every node"),
];

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let path = path.trim_matches('/');
    match (call.verb, path) {
        (Verb::Read, "") => {
            vault.authorize(call, "audit", "", "").await?;
            let built_in = entry([("description", "every request: `holdfast audit tail`".into()), ("from", "1".into())]);
            let all = std::iter::once((JOURNAL.to_owned(), built_in)).chain(vault.entries(KIND));
            let all = all.map(|(path, stored)| (format!("{path}/"), describe_journal(&path, &stored)));
            let mut all = all.collect::<Map<_, _>>();
            let view = vault.services.view();
            let files = view.state.areas().audit_streams.all().filter(|stream| is_file(stream));
            for (name, effective) in files.map(|stream| (stream.name.to_string(), describe_file(stream))).collect::<Vec<_>>() {
                let verbatim = VerbatimSettings::load(vault, call, VAULT_ENV, &settings_path(&name), SETTINGS).await?;
                all.insert(format!("{name}/"), verbatim.overlay(effective));
            }
            Ok(Reply::flattened(all.into()))
        }
        (_, "") => Err(Refusal::unsupported_path()),
        (Verb::Write, path) => enable(vault, call, path).await,
        (Verb::Delete, JOURNAL) => Err(Refusal::invalid("the journal is always on")),
        (Verb::Delete, path) if has_file(vault, path) => {
            require_root_namespace(call, "audit devices")?;
            let request = v1::DeleteAuditStreamRequest { name: path.to_owned() };
            client!(call.requester(), audit_streams_client::AuditStreamsClient).delete(request).await?;
            verbatim_settings::remove_all(vault, call, VAULT_ENV, &settings_path(path)).await?;
            Ok(Reply::NoContent)
        }
        (Verb::Delete, path) if vault.entry(KIND, path).is_none() => vault.authenticate(call).await.map(|_| Reply::NoContent),
        (Verb::Delete, path) => vault.delete_entry(call, KIND, path).await.map(|()| Reply::NoContent),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn describe_journal(path: &str, stored: &Entry) -> Value {
    let text = |name: &str| stored.get(name).cloned().unwrap_or_default();
    json!({
        "description": text("description"),
        "local": false,
        "options": { "from": text("from") },
        "path": format!("{path}/"),
        "type": JOURNAL,
    })
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    require_root_namespace(call, "audit devices")?;
    vault.authorize(call, "audit", "", path).await?;
    let kind = call.text("type")?.unwrap_or_default();
    if UNSUPPORTED.contains(&kind.as_str()) {
        return Err(Refusal::invalid(format!(
            "unknown backend type: {kind:?}: enable a device of type {FILE:?}, or send the audit log to syslog or an HTTP collector \
             with `holdfast audit stream put`"
        )));
    }
    if kind != JOURNAL && kind != FILE {
        return Err(Refusal::invalid(format!("unknown backend type: {kind:?}")));
    }
    let is_stream = vault.services.view().state.areas().audit_streams.get(path).is_some();
    if path == JOURNAL || vault.entry(KIND, path).is_some() || is_stream {
        return Err(Refusal::invalid("path already in use"));
    }
    if kind == FILE {
        return enable_file(vault, call, path).await;
    }
    call.mark_nested_read("options", &["from"]);
    let from = call.object("options")?.and_then(|options| options.get("from")).map(|from| {
        let from = from.as_u64().or(from.as_str().and_then(|text| text.parse().ok()));
        from.ok_or_else(|| Refusal::invalid("options.from must be a record number"))
    });
    let next = vault.services.view().state.revision().0 + 1;
    let stored = entry([
        ("description", call.text("description")?.unwrap_or_default()),
        ("from", from.transpose()?.unwrap_or(next).to_string()),
    ]);
    vault.put_entry(call, KIND, path, stored, "").await?;
    Ok(Reply::NoContent)
}

async fn enable_file(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    call.mark_nested_read("options", &["file_path", "path", "format"]);
    let options = call.object("options")?;
    let option = |name: &str| options.and_then(|options| options.get(name)).and_then(Value::as_str);
    if option("format").is_some_and(|format| format != "json") {
        return Err(Refusal::invalid("options.format must be json"));
    }
    let address = option("file_path").or(option("path")).ok_or_else(|| Refusal::invalid("file_path is required"))?;
    let request = v1::PutAuditStreamRequest {
        name: path.to_owned(),
        kind: StreamKind::File.word().to_owned(),
        address: address.to_owned(),
        description: call.text("description")?.unwrap_or_default(),
        ..Default::default()
    };
    client!(call.requester(), audit_streams_client::AuditStreamsClient).put(request).await?;
    let effective = vault.services.view().state.areas().audit_streams.get(path).map(describe_file);
    if let Some(effective) = effective {
        VerbatimSettings::load(vault, call, VAULT_ENV, &settings_path(path), SETTINGS).await?.store(call, effective).await?;
    }
    Ok(Reply::NoContent)
}

fn settings_path(path: &str) -> String {
    format!("audit/{path}")
}

fn is_file(stream: &Stream) -> bool {
    stream.destination.kind == StreamKind::File
}

fn has_file(vault: &Vault, path: &str) -> bool {
    vault.services.view().state.areas().audit_streams.get(path).is_some_and(is_file)
}

fn describe_file(stream: &Stream) -> Value {
    json!({
        "description": stream.description,
        "local": false,
        "options": { "file_path": stream.destination.address },
        "path": format!("{}/", stream.name),
        "type": FILE,
    })
}

/// `sys/audit-hash`: returns a token's accessor, which identifies it in records. Records contain no other hashed secrets.
pub(super) async fn hash(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let path = path.trim_matches('/');
    if path != JOURNAL && vault.entry(KIND, path).is_none() && !has_file(vault, path) {
        return Err(Refusal::invalid(format!("unknown audit backend {path:?}")));
    }
    vault.authorize(call, "audit", "", JOURNAL).await?;
    let input = call.nonempty_text("input")?;
    let input = input.ok_or_else(|| Refusal::invalid("the \"input\" parameter is empty").recorded())?;
    if !input.starts_with(TOKEN_PREFIX) {
        let why = "the journal contains no secret values or hashes of them: only tokens can be hashed, to their accessors, and the \
             input is not a token";
        return Err(Refusal::invalid(why).recorded());
    }
    let accessor = Accessor::from_hash(&vault.services.barrier.token_hash(&input));
    Ok(Reply::flattened(json!({ "hash": accessor.to_string() })))
}

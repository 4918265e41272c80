//! The data of a Kubernetes Secret, as `kubectl get secret -o yaml` prints it or people write it.

use base64::{Engine, engine::general_purpose::STANDARD};

use crate::documents::{
    Flaw, nearest,
    node::{Kind, Member, Node},
};

const KNOWN: [&str; 7] = ["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"];

/// Whether the document is a manifest, of a Secret or of something else.
pub(super) fn is_manifest(members: &[Member]) -> bool {
    ["apiVersion", "kind"].iter().all(|name| members.iter().any(|member| member.name == *name))
}

/// The names and values below `data` and `stringData`; the second count over the first, as they do in a cluster.
pub(super) fn data(members: Vec<Member>) -> Result<Vec<Member>, Flaw> {
    let mut found: Vec<Member> = Vec::new();
    let kind = members.iter().find(|member| member.name == "kind");
    if let Some(Member { line, column, value, .. }) = kind
        && !matches!(&value.kind, Kind::Plain(kind) | Kind::Text(kind) if kind == "Secret")
    {
        let reason = "this Kubernetes manifest cannot be imported: the file must contain only a Secret";
        return Err(Flaw::new(*line, *column, reason));
    }
    for Member { name, line, column, value } in members {
        let is_packed = match name.as_str() {
            "data" => true,
            "stringData" => false,
            known if KNOWN.contains(&known) => continue,
            _ => {
                let meant = nearest(&name, KNOWN).map(|meant| format!(": did you mean {meant}?")).unwrap_or_default();
                return Err(Flaw::new(line, column, format!("a Kubernetes Secret has no field {name}{meant}")));
            }
        };
        let entries = match value.kind {
            Kind::Members(entries) => entries,
            Kind::Nothing | Kind::Null => continue,
            _ => return Err(Flaw::new(line, column, format!("{name} must be a mapping of names to values"))),
        };
        for entry in entries {
            let entry = if is_packed { unpacked(entry)? } else { entry };
            match found.iter_mut().find(|known| known.name == entry.name) {
                Some(_) if is_packed => {}
                Some(known) => *known = entry,
                None => found.push(entry),
            }
        }
    }
    Ok(found)
}

fn unpacked(member: Member) -> Result<Member, Flaw> {
    let wrong = || {
        let reason = format!("{} is not base64, which data requires: put plain text below stringData", member.name);
        Flaw::new(member.line, member.column, reason)
    };
    let bytes = match &member.value.kind {
        Kind::Nothing | Kind::Null => Vec::new(),
        Kind::Plain(text) | Kind::Text(text) => {
            let packed: String = text.split_whitespace().collect();
            STANDARD.decode(packed).map_err(|_| wrong())?
        }
        _ => return Err(wrong()),
    };
    let value = Node { kind: Kind::Bytes(bytes), ..member.value };
    Ok(Member { value, ..member })
}

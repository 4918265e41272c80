//! Extracts the data of a Kubernetes Secret, hand-written or from `kubectl get secret -o yaml`.

use base64::{Engine, engine::general_purpose::STANDARD};

use crate::documents::{
    ParseError, nearest,
    node::{Kind, Member, Node},
};

const SECRET_FIELDS: [&str; 7] = ["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"];

/// Whether the document is a manifest, of a Secret or of something else.
pub(super) fn is_manifest(members: &[Member]) -> bool {
    ["apiVersion", "kind"].iter().all(|name| members.iter().any(|member| member.name == *name))
}

/// Returns the entries of `data` and `stringData`. As in Kubernetes, `stringData` takes precedence.
pub(super) fn extract_data(members: Vec<Member>) -> Result<Vec<Member>, ParseError> {
    let mut found: Vec<Member> = Vec::new();
    let kind = members.iter().find(|member| member.name == "kind");
    if let Some(Member { line, column, value, .. }) = kind
        && !matches!(&value.kind, Kind::Plain(kind) | Kind::Text(kind) if kind == "Secret")
    {
        let reason = "this Kubernetes manifest cannot be imported: the file must contain only a Secret";
        return Err(ParseError::new(*line, *column, reason));
    }
    for Member { name, line, column, value } in members {
        let is_base64 = match name.as_str() {
            "data" => true,
            "stringData" => false,
            known if SECRET_FIELDS.contains(&known) => continue,
            _ => {
                let suggestion =
                    nearest(&name, SECRET_FIELDS).map(|suggestion| format!(": did you mean {suggestion}?")).unwrap_or_default();
                return Err(ParseError::new(line, column, format!("a Kubernetes Secret has no field {name}{suggestion}")));
            }
        };
        let entries = match value.kind {
            Kind::Object(entries) => entries,
            Kind::Empty | Kind::Null => continue,
            _ => return Err(ParseError::new(line, column, format!("{name} must be a mapping of names to values"))),
        };
        for entry in entries {
            let entry = if is_base64 { decode_base64(entry)? } else { entry };
            match found.iter_mut().find(|known| known.name == entry.name) {
                Some(_) if is_base64 => {}
                Some(known) => *known = entry,
                None => found.push(entry),
            }
        }
    }
    Ok(found)
}

fn decode_base64(member: Member) -> Result<Member, ParseError> {
    let invalid = || {
        let reason = format!("{} is not base64, which data requires: put plain text below stringData", member.name);
        ParseError::new(member.line, member.column, reason)
    };
    let bytes = match &member.value.kind {
        Kind::Empty | Kind::Null => Vec::new(),
        Kind::Plain(text) | Kind::Text(text) => {
            let encoded: String = text.split_whitespace().collect();
            STANDARD.decode(encoded).map_err(|_| invalid())?
        }
        _ => return Err(invalid()),
    };
    let value = Node { kind: Kind::Bytes(bytes), ..member.value };
    Ok(Member { value, ..member })
}

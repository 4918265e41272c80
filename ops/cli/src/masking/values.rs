//! The parts of a secret that a program may print by themselves.

use zeroize::Zeroizing;

use crate::{
    documents::{
        json,
        node::{Kind, Node},
    },
    value::Plain,
};

type Value = Zeroizing<Vec<u8>>;

/// The value, its fields, and every string and number of the JSON in them. A part that is among `unmasked` is left out with its members.
pub(crate) fn values_to_mask(plain: &Plain, unmasked: &[&[u8]]) -> Vec<Value> {
    let is_masked = |value: &Value| !unmasked.contains(&value.as_slice());
    let mut pending: Vec<Value> = plain.field_names().into_iter().filter_map(|name| plain.field(name)).collect();
    let mut values = Vec::new();
    match plain {
        Plain::Bytes(_) => pending.push(plain.raw()),
        Plain::Fields(_) => values.extend(Some(plain.raw()).filter(is_masked)),
    }
    while let Some(value) = pending.pop() {
        if is_masked(&value) {
            // A string may itself contain JSON. The loop terminates, because a member is shorter than its document.
            if let Some(document) = parse_json(&value) {
                push_members(&document, &mut pending);
            }
            values.push(value);
        }
    }
    values
}

fn parse_json(value: &[u8]) -> Option<Node> {
    let text = proto_text::strip_bom(str::from_utf8(value).ok()?).trim();
    if !text.starts_with(['{', '[', '"']) {
        return None;
    }
    // `json::read` preserves the digits of numbers, but rejects duplicate keys. For those, fall back to `serde_json`, which keeps
    // the last one, as other programs do.
    json::read(text).ok().or_else(|| json::read(&serde_json::from_str::<serde_json::Value>(text).ok()?.to_string()).ok())
}

fn push_members(node: &Node, values: &mut Vec<Value>) {
    match &node.kind {
        Kind::Object(members) => members.iter().for_each(|member| push_members(&member.value, values)),
        Kind::List(items) => items.iter().for_each(|item| push_members(item, values)),
        Kind::Plain(word) if word == "true" || word == "false" => {}
        Kind::Plain(text) | Kind::Text(text) => values.push(Zeroizing::new(text.as_bytes().to_vec())),
        Kind::Empty | Kind::Null | Kind::Bytes(_) => {}
    }
}

//! JSON and YAML: a stable contract. Every document says `"schema": "holdfast/v1"`.

use serde::Serialize;

use crate::documents::{json, node::Node, yaml_writer};

const SCHEMA: &str = "holdfast/v1";

#[derive(Serialize)]
struct Document<'a, T: Serialize> {
    schema: &'static str,
    #[serde(flatten)]
    body: &'a T,
}

/// A command's result, with the reports of its edits.
#[derive(Serialize)]
pub(super) struct ResultWithEdits<'a, T: Serialize> {
    #[serde(flatten)]
    pub(super) answer: &'a T,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) edits: Vec<serde_json::Value>,
}

fn document<T: Serialize>(body: &T) -> Document<'_, T> {
    Document { schema: SCHEMA, body }
}

/// Serializes a result as indented JSON.
pub(crate) fn json(body: &impl Serialize) -> String {
    serde_json::to_string_pretty(&document(body)).expect("our answers are maps with text keys")
}

/// Serializes one item of a stream as a line of JSON.
pub(crate) fn json_line(body: &impl Serialize) -> String {
    serde_json::to_string(&document(body)).expect("our answers are maps with text keys")
}

/// Serializes a result as YAML.
pub(crate) fn yaml(body: &impl Serialize) -> String {
    let text = json_line(body);
    // JSON that exceeds the parser's depth limit is printed unchanged: it is also valid YAML.
    json::read(&text).map_or_else(|_| format!("{text}\n"), |node| yaml_writer::write(&node))
}

/// Adds the schema field to a result with secret values, and sorts its keys. Numbers keep every digit.
pub(crate) fn with_schema(body: Node) -> Node {
    let schema: Node = [("schema".to_owned(), Node::from(SCHEMA))].into_iter().collect();
    schema.concat(body.sorted())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_document_names_its_schema() {
        let body = json!({ "path": "db/password", "version": 2 });
        let read: serde_json::Value = serde_json::from_str(&json(&body)).unwrap();
        assert_eq!(read, json!({ "schema": "holdfast/v1", "path": "db/password", "version": 2 }));
        let read: serde_json::Value = serde_norway::from_str(&yaml(&body)).unwrap();
        assert_eq!(read["schema"], "holdfast/v1");
        assert_eq!(json_line(&body).lines().count(), 1);
        assert_eq!(with_schema(Node::from(&body)).pretty_json(), json(&body));
    }
}

//! The scanners that bound a request before it is parsed: protobuf, JSON and HCL.

use crate::input::{Input, text};
use crate::protobuf;
use node::fuzzing::{JsonLimits, password_of_policy, patterns_in_policy, scan_message};
use serde_json::Value;

/// Small enough for short inputs to reach each limit.
const SMALL: JsonLimits = JsonLimits { bytes: 256, depth: 4, values: 32, objects: 6, members: 4, items: 5 };

/// The first two bytes select the method. The scanner reduces a message to its names, and reducing that again must change nothing.
pub(super) fn message(bytes: &[u8]) {
    let mut input = Input(bytes);
    let index = usize::from(u16::from_be_bytes(input.array())) % protobuf::methods().count();
    let Some(method) = protobuf::methods().nth(index) else { return };
    let Some((_, names)) = scan_message(&method.path, input.0) else { return };
    assert!(names.len() <= input.0.len(), "a reduced message is longer than the original");
    let rescanned = scan_message(&method.path, &names).map(|(_, rescanned)| rescanned);
    assert_eq!(rescanned, Some(names), "a reduced message contains more than names");
}

pub(super) fn message_seeds() -> Vec<Vec<u8>> {
    let seed = |(index, method): (u16, &protobuf::Method)| {
        [index.to_be_bytes().to_vec(), protobuf::sample_message(&method.input, "app")].concat()
    };
    (0u16..).zip(protobuf::methods()).map(seed).collect()
}

/// A document that passes the scan parses to a tree within the limits.
pub(super) fn json(bytes: &[u8]) {
    if SMALL.check(bytes).is_ok()
        && let Ok(tree) = serde_json::from_slice::<Value>(bytes)
    {
        assert!(values(&tree, 0) <= SMALL.values, "too many values passed the scan");
    }
}

/// The number of values in a tree that is inside `depth` brackets.
fn values(tree: &Value, depth: usize) -> usize {
    let (children, children_max): (Vec<&Value>, usize) = match tree {
        Value::Array(items) => (items.iter().collect(), SMALL.items),
        Value::Object(members) => (members.values().collect(), SMALL.members),
        _ => return 1,
    };
    assert!(depth < SMALL.depth && children.len() <= children_max, "too deep or too wide a document passed the scan");
    1 + children.into_iter().map(|child| values(child, depth + 1)).sum::<usize>()
}

pub(super) fn json_seeds() -> Vec<Vec<u8>> {
    let texts = [r#"{"data": {"a": [1, 2, {"b": null}]}}"#, r#"["\"[", "\\", "\u0041]"]"#, "[[[[]]]]", "[1,2,3,4,5]"];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// No policy may overflow the stack of the HCL parser.
pub(super) fn policy(bytes: &[u8]) {
    let _ = patterns_in_policy(text(bytes));
}

pub(super) fn policy_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "# comment\npath \"secret/*\" {\n  capabilities = [\"read\", \"list\"]\n}\n",
        "path = { \"a/+/b\" = { capabilities = [\"deny\"] } } /* HCL 2 */",
        r#"{"path": {"secret/a": {"capabilities": ["update"]}}}"#,
        "a = [for x in [1e-1] : \"${x}\"]",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// A password policy that is accepted generates a printable password of an allowed length.
pub(super) fn password_policy(bytes: &[u8]) {
    let Some(password) = password_of_policy(text(bytes)) else { return };
    assert!((4..=100).contains(&password.chars().count()) && !password.contains(char::is_control));
}

pub(super) fn password_policy_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "length = 20\nrule \"charset\" {\n  charset = \"abcä\"\n  min-chars = 2\n}\nrule \"charset\" { charset = \"01\" }\n",
        r#"{"length": "4", "rule": {"charset": [{"charset": "a", "min-chars": 3}, {"charset": "1"}]}}"#,
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

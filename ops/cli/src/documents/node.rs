//! A document tree that preserves the text of every scalar, and its JSON serialization.

/// A document node with its source position. Not `Debug`, because it may contain a secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// 1-based; 0 for a node that was not parsed from text.
    pub(crate) line: usize,
    pub(crate) column: usize,
    pub(crate) kind: Kind,
}

/// The type and contents of a node.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A name without a value (`NAME:` in YAML).
    Empty,
    /// An explicit `null`, in YAML also `~`.
    Null,
    /// A scalar without quotes, as it was typed: `1.10`, `true`, in YAML any word.
    Plain(String),
    /// Text in quotes or in a block.
    Text(String),
    /// Bytes of a YAML document (`!!binary`).
    Bytes(Vec<u8>),
    List(Vec<Node>),
    Object(Vec<Member>),
}

/// A key and its value. In a parsed document, the keys of an object are unique.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) line: usize,
    pub(crate) column: usize,
    pub(crate) value: Node,
}

impl From<Kind> for Node {
    fn from(kind: Kind) -> Node {
        Node { line: 0, column: 0, kind }
    }
}

impl From<&str> for Node {
    fn from(text: &str) -> Node {
        Kind::Text(text.to_owned()).into()
    }
}

impl From<&serde_json::Value> for Node {
    fn from(value: &serde_json::Value) -> Node {
        use serde_json::Value;
        let kind = match value {
            Value::Null => Kind::Null,
            Value::Bool(_) | Value::Number(_) => Kind::Plain(value.to_string()),
            Value::String(text) => Kind::Text(text.clone()),
            Value::Array(items) => Kind::List(items.iter().map(Node::from).collect()),
            Value::Object(members) => return members.iter().map(|(name, value)| (name.clone(), Node::from(value))).collect(),
        };
        kind.into()
    }
}

impl FromIterator<(String, Node)> for Node {
    fn from_iter<I: IntoIterator<Item = (String, Node)>>(members: I) -> Node {
        let member = |(name, value)| Member { name, line: 0, column: 0, value };
        Kind::Object(members.into_iter().map(member).collect()).into()
    }
}

/// Whether the text is a JSON number, `true` or `false`.
pub(super) fn is_json_literal(text: &str) -> bool {
    text == "true" || text == "false" || is_json_number(text)
}

fn is_json_number(text: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).map_or((unsigned, None), |(left, right)| (left, Some(right)));
    let (whole, fraction) = mantissa.split_once('.').map_or((mantissa, None), |(left, right)| (left, Some(right)));
    digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && fraction.is_none_or(digits)
        && exponent.is_none_or(|text| digits(text.strip_prefix(['+', '-']).unwrap_or(text)))
}

impl Node {
    /// Returns the text of a quoted scalar, or of an unquoted one that is not a number or boolean.
    pub(crate) fn text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Text(text) => Some(text),
            Kind::Plain(word) if !is_json_literal(word) => Some(word),
            _ => None,
        }
    }

    /// Returns canonical JSON: on one line, with sorted keys.
    pub(crate) fn json(&self) -> String {
        let mut text = String::new();
        write(&mut text, self, None);
        text
    }

    /// Appends the members of `other`, if both nodes are objects.
    pub(crate) fn concat(mut self, other: Node) -> Node {
        if let (Kind::Object(members), Kind::Object(more)) = (&mut self.kind, other.kind) {
            members.extend(more);
        }
        self
    }

    /// Appends one member.
    pub(crate) fn with(self, name: &str, value: Node) -> Node {
        self.concat([(name.to_owned(), value)].into_iter().collect())
    }

    /// Sorts keys recursively.
    pub(crate) fn sorted(mut self) -> Node {
        match &mut self.kind {
            Kind::List(items) => *items = std::mem::take(items).into_iter().map(Node::sorted).collect(),
            Kind::Object(members) => {
                members.sort_by(|left, right| left.name.cmp(&right.name));
                for member in members {
                    member.value = std::mem::replace(&mut member.value, Kind::Null.into()).sorted();
                }
            }
            _ => {}
        }
        self
    }

    /// Returns JSON indented by two spaces, with members in their original order.
    pub(crate) fn pretty_json(&self) -> String {
        let mut text = String::new();
        write(&mut text, self, Some(0));
        text
    }
}

/// `depth` is the node's indentation level, or `None` for compact output.
fn write(text: &mut String, node: &Node, depth: Option<usize>) {
    match &node.kind {
        Kind::Null => text.push_str("null"),
        Kind::Plain(word) if is_json_literal(word) => text.push_str(word),
        Kind::Plain(word) | Kind::Text(word) => text.push_str(&quote(word)),
        Kind::Empty => text.push_str("\"\""),
        Kind::Bytes(bytes) => text.push_str(&quote(&String::from_utf8_lossy(bytes))),
        Kind::List(items) => write_collection(text, ['[', ']'], items, depth, write),
        Kind::Object(members) => {
            let mut members: Vec<&Member> = members.iter().collect();
            if depth.is_none() {
                members.sort_by(|left, right| left.name.cmp(&right.name));
            }
            write_collection(text, ['{', '}'], &members, depth, |text, member, depth| {
                text.push_str(&quote(&member.name));
                text.push_str(if depth.is_some() { ": " } else { ":" });
                write(text, &member.value, depth);
            });
        }
    }
}

fn write_collection<T>(
    text: &mut String,
    [open, close]: [char; 2],
    items: &[T],
    depth: Option<usize>,
    write_item: impl Fn(&mut String, &T, Option<usize>),
) {
    let deeper = depth.map(|depth| depth + 1);
    let new_line = |text: &mut String, depth: Option<usize>| {
        if let Some(depth) = depth {
            text.push('\n');
            text.extend(std::iter::repeat_n("  ", depth));
        }
    };
    text.push(open);
    for (index, item) in items.iter().enumerate() {
        text.push_str(if index > 0 { "," } else { "" });
        new_line(text, deeper);
        write_item(text, item, deeper);
    }
    new_line(text, depth.filter(|_| !items.is_empty()));
    text.push(close);
}

fn quote(text: &str) -> String {
    serde_json::to_string(text).expect("a text is JSON")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    /// Any JSON, not deep.
    pub(crate) fn values() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<f64>().prop_map(Value::from),
            "(?s).{0,12}".prop_map(Value::from),
        ];
        leaf.prop_recursive(3, 24, 5, |inner| {
            let members = proptest::collection::btree_map("(?s).{0,6}", inner.clone(), 0..5);
            prop_oneof![
                proptest::collection::vec(inner, 0..5).prop_map(Value::from),
                members.prop_map(|members| Value::Object(members.into_iter().collect())),
            ]
        })
    }

    #[test]
    fn only_what_json_takes_without_quotes_stands_without_them() {
        for word in ["0", "-0", "1.10", "123456789012345678901234567890", "4e12", "1E+5", "0.0", "true", "false"] {
            assert_eq!(Node::from(Kind::Plain(word.to_owned())).json(), word);
        }
        for word in ["", "-", "+1", "007", "0x1F", ".5", "5.", "1e", "1_000", "True", "NaN", "no", "2024-01-05", "1.2.3", "٣"] {
            assert_eq!(Node::from(Kind::Plain(word.to_owned())).json(), json!(word).to_string());
        }
    }

    proptest! {
        #[test]
        fn json_is_written_as_the_library_writes_it(value in values()) {
            let node = Node::from(&value);
            prop_assert_eq!(node.json(), value.to_string());
            prop_assert_eq!(node.pretty_json(), serde_json::to_string_pretty(&value).unwrap());
        }
    }
}

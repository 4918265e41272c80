//! Deserializes typed values from a document tree. Errors include their position.
//!
//! Unknown fields are rejected by name if the type has `#[serde(deny_unknown_fields)]`.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeSeed, IntoDeserializer, MapAccess, SeqAccess, Visitor},
    forward_to_deserialize_any,
};

use super::{
    ParseError, json,
    node::{Kind, Member, Node, is_json_literal},
    yaml,
};

/// Deserializes a JSON or YAML document.
///
/// # Errors
/// If it is neither, or does not match the type.
pub(crate) fn read<T: for<'de> Deserialize<'de>>(text: &str) -> Result<T, ParseError> {
    // Most JSON is also valid YAML; JSON takes precedence.
    let result = json::read(text).or_else(|json_error| match yaml::read(text) {
        Ok((node, _)) => Ok(node),
        Err(_) if text.trim_start().starts_with('{') => Err(json_error),
        Err(yaml_error) => Err(yaml_error),
    });
    from_node(result?)
}

/// Deserializes a parsed document.
///
/// # Errors
/// If it does not match the type.
pub(crate) fn from_node<T: for<'de> Deserialize<'de>>(document: Node) -> Result<T, ParseError> {
    T::deserialize(NodeDeserializer(document))
}

impl de::Error for ParseError {
    fn custom<T: fmt::Display>(reason: T) -> ParseError {
        ParseError::new(0, 0, reason.to_string())
    }

    fn unknown_field(name: &str, known: &'static [&'static str]) -> ParseError {
        ParseError::new(0, 0, proto_text::unknown_name(name, known))
    }

    fn unknown_variant(word: &str, known: &'static [&'static str]) -> ParseError {
        ParseError::unknown_field(word, known)
    }

    fn missing_field(name: &'static str) -> ParseError {
        ParseError::new(0, 0, format!("{name} is missing here"))
    }
}

/// Ignores case, because YAML accepts `true`, `True` and `TRUE`.
fn parse_bool(word: &str) -> Option<bool> {
    word.to_ascii_lowercase().parse().ok()
}

struct NodeDeserializer(Node);

impl NodeDeserializer {
    fn type_error(&self, expected: &str) -> ParseError {
        ParseError::new(self.0.line, self.0.column, format!("expected {expected} here"))
    }
}

impl<'de> Deserializer<'de> for NodeDeserializer {
    type Error = ParseError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        let Node { line, column, kind } = self.0;
        let result = match kind {
            Kind::Empty | Kind::Null => visitor.visit_unit(),
            Kind::Plain(word) if parse_bool(&word).is_some() => visitor.visit_bool(parse_bool(&word) == Some(true)),
            Kind::Plain(word) => match word.parse::<u64>() {
                Ok(number) if is_json_literal(&word) => visitor.visit_u64(number),
                _ => visitor.visit_string(word),
            },
            Kind::Text(text) => visitor.visit_string(text),
            Kind::Bytes(bytes) => visitor.visit_byte_buf(bytes),
            Kind::List(items) => visitor.visit_seq(Items(items.into_iter())),
            Kind::Object(members) => visitor.visit_map(Members { members: members.into_iter(), value: None }),
        };
        result.map_err(|error: ParseError| error.or_at(line, column))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        let value = if let Kind::Plain(word) = &self.0.kind { parse_bool(word) } else { None };
        value.map_or_else(|| Err(self.type_error("true or false")), |value| visitor.visit_bool(value))
    }

    /// Returns the scalar as written, even if it looks like a number or a boolean.
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        let Node { line, column, kind } = self.0;
        match kind {
            Kind::Plain(text) | Kind::Text(text) => {
                visitor.visit_string(text).map_err(|error: ParseError| error.or_at(line, column))
            }
            kind => Err(NodeDeserializer(Node { line, column, kind }).type_error("a string")),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        self.deserialize_string(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        match self.0.kind {
            Kind::Empty | Kind::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        match self.0.kind {
            Kind::List(_) => self.deserialize_any(visitor),
            _ => Err(self.type_error("a list such as [a, b]")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ParseError> {
        match self.0.kind {
            Kind::Object(_) => self.deserialize_any(visitor),
            _ => Err(self.type_error("a mapping of names to values")),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ParseError> {
        self.deserialize_map(visitor)
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct enum
        identifier ignored_any
    }
}

struct Items(std::vec::IntoIter<Node>);

impl<'de> SeqAccess<'de> for Items {
    type Error = ParseError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, ParseError> {
        self.0.next().map(|node| seed.deserialize(NodeDeserializer(node))).transpose()
    }
}

struct Members {
    members: std::vec::IntoIter<Member>,
    value: Option<Node>,
}

impl<'de> MapAccess<'de> for Members {
    type Error = ParseError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, ParseError> {
        let Some(Member { name, line, column, value }) = self.members.next() else { return Ok(None) };
        self.value = Some(value);
        let result = seed.deserialize(name.into_deserializer());
        result.map(Some).map_err(|error: ParseError| error.or_at(line, column))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ParseError> {
        let value = self.value.take().unwrap_or(Node { line: 0, column: 0, kind: Kind::Empty });
        seed.deserialize(NodeDeserializer(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Deserialize, PartialEq)]
    #[serde(deny_unknown_fields)]
    struct ServiceContext {
        name: String,
        #[serde(default)]
        open: bool,
        #[serde(default)]
        hours: Option<String>,
        #[serde(default)]
        keys: Vec<String>,
    }

    #[test]
    fn a_text_is_what_was_typed() {
        let expected = ServiceContext {
            name: "007".into(),
            open: true,
            hours: Some("08:00".into()),
            keys: vec!["1.10".into(), "no".into()],
        };
        for text in [
            "name: 007\nopen: True\nhours: 08:00\nkeys: [1.10, no]\n",
            "{\"name\": \"007\", \"open\": true, \"hours\": \"08:00\",\n\t\"keys\": [1.10, \"no\"]}",
        ] {
            assert_eq!(read::<ServiceContext>(text).as_ref(), Ok(&expected), "{text}");
        }
        let plain = ServiceContext { name: "a".into(), open: false, hours: None, keys: Vec::new() };
        assert_eq!(read("name: a\nhours:\n"), Ok(plain));
    }

    #[test]
    fn what_does_not_fit_is_named_with_its_place() {
        let cases = [
            ("name: a\nopne: true\n", "line 2, column 1: opne is unknown here: did you mean open?"),
            ("name: a\ncolour: red\n", "line 2, column 1: colour is unknown here: use one of name, open, hours, keys"),
            ("name: a\nopen: yes\n", "line 2, column 7: expected true or false here"),
            ("name: a\nkeys: b\n", "line 2, column 7: expected a list such as [a, b] here"),
            ("name: [a]\n", "line 1, column 7: expected a string here"),
            ("\nopen: true\n", "line 2, column 1: name is missing here"),
            ("- a\n", "line 1, column 1: expected a mapping of names to values here"),
        ];
        for (text, expected) in cases {
            assert_eq!(read::<ServiceContext>(text).unwrap_err().to_string(), expected, "{text:?}");
        }
    }
}

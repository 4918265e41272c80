//! Detects misspelled JSON Schema keywords. Validators ignore unknown keywords, so the constraint would not be enforced.

use crate::documents::{
    ParseError, nearest,
    node::{Kind, Node},
};

/// Keywords that take a schema, or a list of schemas.
const SUBSCHEMA_KEYWORDS: [&str; 15] = [
    "items",
    "additionalItems",
    "prefixItems",
    "contains",
    "additionalProperties",
    "propertyNames",
    "unevaluatedItems",
    "unevaluatedProperties",
    "if",
    "then",
    "else",
    "not",
    "allOf",
    "anyOf",
    "oneOf",
];
/// Keywords that take a map from user-defined names to schemas.
const SCHEMA_MAP_KEYWORDS: [&str; 5] = ["properties", "patternProperties", "$defs", "definitions", "dependentSchemas"];
const OTHER_KEYWORDS: [&str; 41] = [
    "$schema",
    "$id",
    "$ref",
    "$anchor",
    "$dynamicRef",
    "$dynamicAnchor",
    "$vocabulary",
    "$comment",
    "type",
    "enum",
    "const",
    "multipleOf",
    "maximum",
    "exclusiveMaximum",
    "minimum",
    "exclusiveMinimum",
    "maxLength",
    "minLength",
    "pattern",
    "maxItems",
    "minItems",
    "uniqueItems",
    "maxContains",
    "minContains",
    "maxProperties",
    "minProperties",
    "required",
    "dependentRequired",
    "dependencies",
    "title",
    "description",
    "default",
    "deprecated",
    "readOnly",
    "writeOnly",
    "examples",
    "format",
    "contentEncoding",
    "contentMediaType",
    "contentSchema",
    "id",
];

/// # Errors
/// If a key is not a keyword, but closely resembles one.
pub(super) fn check(schema: &Node) -> Result<(), ParseError> {
    match &schema.kind {
        Kind::List(schemas) => schemas.iter().try_for_each(check),
        Kind::Object(members) => members.iter().try_for_each(|member| {
            let name = member.name.as_str();
            if SUBSCHEMA_KEYWORDS.contains(&name) {
                return check(&member.value);
            }
            if SCHEMA_MAP_KEYWORDS.contains(&name) {
                let Kind::Object(entries) = &member.value.kind else { return Ok(()) };
                return entries.iter().try_for_each(|member| check(&member.value));
            }
            let known = || SUBSCHEMA_KEYWORDS.into_iter().chain(SCHEMA_MAP_KEYWORDS).chain(OTHER_KEYWORDS);
            match nearest(name, known()).filter(|_| !OTHER_KEYWORDS.contains(&name)) {
                Some(suggestion) => Err(ParseError::new(
                    member.line,
                    member.column,
                    format!("{name} is not a JSON schema keyword: did you mean {suggestion}?"),
                )),
                None => Ok(()),
            }
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::json;

    #[test]
    fn misspelt_words_are_named_and_names_of_fields_are_not_words() {
        let error = |text: &str| check(&json::read(text).unwrap()).err().map(|error| error.reason);
        assert!(error(r#"{"requird":["a"]}"#).unwrap().contains("did you mean required?"));
        assert!(error(r#"{"properties":{"a":{"minLenght":3}}}"#).unwrap().contains("minLength"));
        assert!(error(r#"{"anyOf":[{"typ":"string"}]}"#).unwrap().contains("type"));
        assert_eq!(error(r#"{"properties":{"typ":{"type":"string"},"requird":true},"x-owner":"ana","required":["typ"]}"#), None);
        assert_eq!(error(r#"{"enum":[{"typ":1}],"default":{"minLenght":1}}"#), None);
    }
}

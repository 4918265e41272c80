//! Validates structured values against JSON schemas.

mod pattern;

use super::REGEX_BYTES_MAX;
use jsonschema::{FancyRegex, PatternOptions, PatternSyntax, Registry};
use serde_json::{Value, json};

/// The base for references in a schema without `$id`.
const SCHEMA_URI: &str = "json-schema:///rule";
/// Maximum regular expressions in one schema. Each takes time to compile, on every node.
pub(super) const PATTERNS_MAX: usize = 64;

pub(super) struct Schema(jsonschema::Validator);

impl Schema {
    pub(super) fn compile(text: &str) -> Result<Schema, String> {
        build(parse(text)?, PatternOptions::fancy_regex()).ok_or_else(invalid_schema)
    }

    /// Like `compile`, with the limits that apply to new schemas.
    pub(super) fn check(text: &str) -> Result<(), String> {
        let schema = parse(text)?;
        if count_patterns(&schema) > PATTERNS_MAX {
            return Err(format!("a schema can contain at most {PATTERNS_MAX} regular expressions"));
        }
        jsonschema::meta::validate(&schema).map_err(|_| invalid_schema())?;
        build(schema, PatternOptions::fancy_regex().size_limit(REGEX_BYTES_MAX)).map(drop).ok_or_else(invalid_schema)
    }

    /// Returns the path of the first validation error. The validator's own message would quote the value.
    pub(super) fn first_error(&self, value: &Value) -> Option<String> {
        Some(self.0.iter_errors(value).next()?.instance_path().to_string())
    }
}

/// Only new schemas are checked against their meta-schema, so a stricter one cannot invalidate a stored rule. The library checks
/// the root that it is given, which is why that is a reference.
fn build(mut schema: Value, patterns: PatternOptions<FancyRegex>) -> Option<Schema> {
    pattern::translate_all(&mut schema);
    let mut root = json!({ "$ref": SCHEMA_URI });
    if let Some(draft) = schema.get("$schema") {
        root["$schema"] = draft.clone();
    }
    let registry = Registry::new().add(SCHEMA_URI, &schema).ok()?.prepare().ok()?;
    let options = jsonschema::options().with_registry(&registry).with_pattern_options(patterns.syntax(PatternSyntax::Engine));
    // With the engine's syntax, `"format": "regex"` would stop asking for that of ECMA-262.
    let options = options.with_format("regex", |text: &str| jsonschema::draft7::meta::is_valid(&json!({ "pattern": text })));
    options.build(&root).ok().map(Schema)
}

fn parse(text: &str) -> Result<Value, String> {
    // The error does not quote the text: it goes into the journal, and a wrong file may hold secrets.
    serde_json::from_str(text)
        .map_err(|error| format!("the schema is not JSON (line {}, column {})", error.line(), error.column()))
}

fn invalid_schema() -> String {
    "the schema cannot be used: it is not a valid JSON schema, refers to an external schema, or contains an invalid or \
     oversized regular expression"
        .to_owned()
}

/// Returns an upper bound on the number of regular expressions in a schema.
fn count_patterns(schema: &Value) -> usize {
    match schema {
        Value::Array(items) => items.iter().map(count_patterns).sum(),
        Value::Object(members) => members.iter().map(|(name, value)| keyword_patterns(name, value) + count_patterns(value)).sum(),
        _ => 0,
    }
}

fn keyword_patterns(name: &str, value: &Value) -> usize {
    match (name, value) {
        ("pattern", Value::String(_)) => 1,
        ("patternProperties", Value::Object(by_pattern)) => by_pattern.len(),
        _ => 0,
    }
}

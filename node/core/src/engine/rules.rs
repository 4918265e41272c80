//! Checks plaintexts against value rules. A violation names the rule and its requirement, and never quotes the value.

#[cfg_attr(not(feature = "json-schema"), path = "rules/no_schema.rs")]
mod schema;

use node_domain::guard::{CharacterClasses, ValueRule, ValueRules};
use node_domain::ids::{EnvironmentName, Revision, SecretPath};
use node_domain::sealed::RuleCheck;
use node_domain::secret::SecretType;
use node_domain::{Rejection, limits};
use parking_lot::RwLock;
use prost::Message;
use proto::v1;
use regex::{Regex, RegexBuilder};
use schema::Schema;
use serde_json::Value;
use std::sync::Arc;
use zeroize::Zeroize;

/// Memory that one compiled expression may take.
const REGEX_BYTES_MAX: usize = 1 << 20;
/// In a structured value, text rules apply to the first of these fields that is present, or to every string field if none is.
pub const TEXT_FIELDS: [&str; 5] = ["password", "secret", "token", "key", "value"];

/// Checks values, and caches compiled expressions and schemas until a rule changes.
#[derive(Default)]
pub struct RuleChecker {
    compiled: RwLock<Arc<Compiled>>,
}

#[derive(Default)]
struct Compiled {
    changed: Revision,
    rules: Vec<CompiledRule>,
}

struct CompiledRule {
    rule: Arc<ValueRule>,
    /// Invalid expressions and schemas are never stored. One that fails to compile here rejects every value that it checks.
    regex: Option<Result<Regex, String>>,
    schema: Option<Result<Schema, String>>,
}

/// A value to check against the rules.
pub struct Candidate<'a> {
    pub environment: &'a EnvironmentName,
    pub path: &'a SecretPath,
    pub kind: SecretType,
    pub plaintext: &'a [u8],
    pub structured: bool,
}

impl RuleChecker {
    /// Checks a value. The result tells the leader which revision of the rules was used, and which rule is violated, if any.
    pub fn check(&self, rules: &ValueRules, candidate: &Candidate<'_>) -> Option<Box<RuleCheck>> {
        if rules.is_empty() {
            return None;
        }
        let compiled = self.compiled(rules);
        let Candidate { environment, path, kind, .. } = candidate;
        let applicable = compiled.rules.iter().filter(|compiled| compiled.rule.applies_to(environment, path, *kind));
        let broken = applicable
            .into_iter()
            .find_map(|compiled| compiled.violation(candidate).map(|why| (compiled.rule.name.clone(), why)));
        Some(Box::new(RuleCheck { rules: compiled.changed, kind: *kind, broken }))
    }

    fn compiled(&self, rules: &ValueRules) -> Arc<Compiled> {
        let cached = self.compiled.read().clone();
        if cached.changed == rules.changed() {
            return cached;
        }
        let compile = |rule: &Arc<ValueRule>| CompiledRule {
            rule: rule.clone(),
            regex: rule.regex.as_deref().map(compile_regex),
            schema: rule.json_schema.as_deref().map(Schema::compile),
        };
        let fresh = Arc::new(Compiled { changed: rules.changed(), rules: rules.rules().map(compile).collect() });
        *self.compiled.write() = fresh.clone();
        fresh
    }
}

/// Validates a rule's regular expression and schema before the rule is stored.
pub fn check_rule(rule: &ValueRule) -> Result<(), Rejection> {
    for text in [&rule.regex, &rule.json_schema].into_iter().flatten() {
        if text.len() > limits::RULE_TEXT_BYTES_MAX {
            let max = limits::RULE_TEXT_BYTES_MAX;
            return Err(Rejection::invalid(format!("a rule's regular expression or schema can be at most {max} bytes")));
        }
    }
    rule.regex.as_deref().map(compile_regex).transpose().map_err(Rejection::Invalid)?;
    rule.json_schema.as_deref().map(Schema::check).transpose().map_err(Rejection::Invalid)?;
    Ok(())
}

fn compile_regex(text: &str) -> Result<Regex, String> {
    // Keep only the last line of the parser's error, which has the cause. The other lines quote the expression.
    let unusable = |error: regex::Error| {
        let message = error.to_string();
        let why = message.lines().last().unwrap_or_default();
        format!("the regular expression cannot be used: {}", why.strip_prefix("error: ").unwrap_or(why))
    };
    // Compile it alone first: an unbalanced `)` could escape the anchoring group.
    RegexBuilder::new(text).size_limit(REGEX_BYTES_MAX).build().map_err(unusable)?;
    // The whole text has to match; the engine takes time linear in it, whatever the expression.
    let whole = format!("^(?:{text})$");
    let built =
        RegexBuilder::new(&whole).size_limit(REGEX_BYTES_MAX).dfa_size_limit(REGEX_BYTES_MAX).dot_matches_new_line(true).build();
    built.map_err(unusable)
}

/// Returns how a value violates `rule`, regardless of the rule's scope.
pub fn violation(rule: ValueRule, plaintext: &[u8], structured: bool) -> Option<String> {
    let environment = EnvironmentName::parse("any").ok()?;
    let path = SecretPath::parse("any").ok()?;
    let regex = rule.regex.as_deref().map(compile_regex);
    let schema = rule.json_schema.as_deref().map(Schema::compile);
    let candidate = Candidate { environment: &environment, path: &path, kind: SecretType::Generic, plaintext, structured };
    CompiledRule { rule: Arc::new(rule), regex, schema }.violation(&candidate)
}

impl CompiledRule {
    fn violation(&self, candidate: &Candidate<'_>) -> Option<String> {
        let rule = &self.rule;
        if !candidate.structured {
            if self.schema.is_some() {
                return Some("the value must have fields".to_owned());
            }
            return match std::str::from_utf8(candidate.plaintext) {
                Ok(text) => self.text_violation(text),
                Err(_) if rule.length_min > 0 || rule.regex.is_some() || rule.classes != CharacterClasses::default() => {
                    Some("the value must be text".to_owned())
                }
                Err(_) => None,
            };
        }
        let Ok(mut fields) = v1::Fields::decode(candidate.plaintext) else {
            return Some("the value must have fields".to_owned());
        };
        let mut value: serde_json::Map<String, Value> = serde_json::Map::new();
        for (name, json) in &fields.json {
            value.insert(name.clone(), serde_json::from_str(json).unwrap_or(Value::Null));
        }
        let mut value = Value::Object(value);
        let broken = self.fields_violation(&value);
        wipe(&mut value);
        fields.json.values_mut().for_each(Zeroize::zeroize);
        broken
    }

    fn fields_violation(&self, value: &Value) -> Option<String> {
        match &self.schema {
            Some(Err(why)) => return Some(why.clone()),
            Some(Ok(schema)) => {
                if let Some(pointer) = schema.first_error(value) {
                    return Some(format!(
                        "the value does not match the schema at {}",
                        if pointer.is_empty() { "/" } else { &pointer }
                    ));
                }
            }
            None => {}
        }
        let texts = value.as_object()?;
        let named = TEXT_FIELDS.iter().find_map(|name| texts.get(*name).and_then(Value::as_str));
        match named {
            Some(text) => self.text_violation(text),
            None => texts.values().filter_map(Value::as_str).find_map(|text| self.text_violation(text)),
        }
    }

    fn text_violation(&self, text: &str) -> Option<String> {
        let rule = &self.rule;
        let length = text.chars().count();
        if length < rule.length_min as usize {
            return Some(format!("the value must have at least {} characters", rule.length_min));
        }
        if rule.length_max > 0 && length > rule.length_max as usize {
            return Some(format!("the value must have at most {} characters", rule.length_max));
        }
        let has = |predicate: fn(char) -> bool| text.chars().any(predicate);
        let wanted = [
            (rule.classes.lower, has(char::is_lowercase), "a lower-case letter"),
            (rule.classes.upper, has(char::is_uppercase), "an upper-case letter"),
            (rule.classes.digit, has(|character| character.is_ascii_digit()), "a digit"),
            (rule.classes.symbol, has(is_symbol), "a symbol"),
        ];
        if let Some((_, _, name)) = wanted.iter().find(|(is_wanted, is_present, _)| *is_wanted && !is_present) {
            return Some(format!("the value must contain {name}"));
        }
        match &self.regex {
            Some(Err(why)) => Some(why.clone()),
            Some(Ok(regex)) if !regex.is_match(text) => Some("the value does not match the rule's regular expression".to_owned()),
            _ => None,
        }
    }
}

fn is_symbol(character: char) -> bool {
    !character.is_alphanumeric() && !character.is_whitespace() && !character.is_control()
}

/// Zeroizes the strings in a value before its memory is freed.
fn wipe(value: &mut Value) {
    match value {
        Value::String(text) => text.zeroize(),
        Value::Array(items) => items.iter_mut().for_each(wipe),
        Value::Object(fields) => fields.values_mut().for_each(wipe),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::violation as broken;
    use super::*;
    use node_domain::guard::Reuse;
    use node_domain::ids::{RuleName, Stamp};

    fn rule() -> ValueRule {
        ValueRule {
            name: RuleName::parse("strong").unwrap(),
            kind: None,
            environment: None,
            path: None,
            length_min: 0,
            length_max: 0,
            classes: CharacterClasses::default(),
            regex: None,
            json_schema: None,
            reuse: Reuse::Allow,
            ttl_ms_max: None,
            version: 1,
            updated: Stamp(0),
        }
    }

    #[test]
    fn an_expression_that_closes_what_it_did_not_open_is_none() {
        for text in ["a)|(b", "(", "[a-z"] {
            let rule = ValueRule { regex: Some(text.to_owned()), ..rule() };
            assert!(check_rule(&rule).is_err(), "{text}");
        }
    }

    #[test]
    fn a_schema_has_so_many_expressions_and_none_that_grows_large() {
        let schema = |pattern: &str, count: usize| {
            let items: Vec<_> = (0..count).map(|_| serde_json::json!({ "pattern": pattern })).collect();
            ValueRule { json_schema: Some(serde_json::json!({ "allOf": items }).to_string()), ..rule() }
        };
        check_rule(&schema("^[a-z]+$", schema::PATTERNS_MAX)).unwrap();
        assert!(check_rule(&schema("^[a-z]+$", schema::PATTERNS_MAX + 1)).unwrap_err().to_string().contains("at most 64"));
        check_rule(&schema(r"\p{L}{500}", 1)).unwrap_err();
    }

    #[test]
    fn a_broken_rule_is_refused_without_quoting_it() {
        let long = format!("planted{}(", "[ab]".repeat(3000));
        let schema = format!("{{\"type\": \"planted{}\"}}", "x".repeat(3000));
        for rule in [
            ValueRule { regex: Some(long), ..rule() },
            ValueRule { json_schema: Some(schema), ..rule() },
            ValueRule { json_schema: Some("{\"planted\": planted".to_owned()), ..rule() },
        ] {
            let message = check_rule(&rule).unwrap_err().to_string();
            assert!(!message.contains("planted") && message.len() < 200, "{message}");
        }
    }

    fn fields(pairs: &[(&str, &str)]) -> Vec<u8> {
        let json = pairs.iter().map(|(name, json)| ((*name).to_owned(), (*json).to_owned())).collect();
        v1::Fields { json }.encode_to_vec()
    }

    /// A new version of the library must not change which values a stored rule accepts.
    #[test]
    fn a_stored_schema_accepts_the_same_values() {
        let rule = |schema: Value| ValueRule { json_schema: Some(schema.to_string()), ..rule() };
        for (pattern, accepted, refused) in [
            ("^[^]]+$", "abc", "a]c"),
            ("^[]a]+$", "a]", "b"),
            ("^(.|\n)+;$", "one\r\ntwo;", "one"),
            (r"^(?=.*\d)\w+$", "größe1", "größe"),
            (r"^\w+\d$", "abc1", "größe1"),
            (r"^[\d\s]\S$", "\u{feff}\u{85}", "١a"),
            ("(?s)^a.b$", "a\nb", "ab"),
            (r"^[[a&&~~]\cJ$", "&\n", "b\n"),
            (r"^[+--\w--]+$", "a,-", "."),
            (r"^(a)?\1b$", "aab", "b"),
        ] {
            let rule = rule(serde_json::json!({ "properties": { "note": { "pattern": pattern } } }));
            let violation = |text: &str| broken(rule.clone(), &fields(&[("note", &Value::from(text).to_string())]), true);
            assert_eq!(violation(accepted), None, "{pattern}");
            assert_eq!(violation(refused).as_deref(), Some("the value does not match the schema at /note"), "{pattern}");
        }
        let draft_4 = "http://json-schema.org/draft-04/schema#";
        let forbidden_field = rule(serde_json::json!({ "$schema": draft_4, "properties": { "retired": { "enum": [] } } }));
        assert_eq!(broken(forbidden_field, &fields(&[("note", "1")]), true), None);
    }

    #[test]
    fn only_patterns_are_translated_and_references_follow_them() {
        let schema = serde_json::json!({
            "$schema": "http://json-schema.org/draft-07/schema#",
            "patternProperties": { r"^a\d$": { "type": "integer" }, "^a[0-9]$": { "minimum": 5 } },
            "properties": {
                "same": { "$ref": "#/patternProperties/%5Ea%5Cd$" },
                "const": { "pattern": r"^\d$" },
                "fixed": { "const": { "pattern": r"\d" } },
                "expression": { "format": "regex" },
            },
        });
        let rule = ValueRule { json_schema: Some(schema.to_string()), ..rule() };
        check_rule(&rule).unwrap();
        for (name, accepted, refused) in [
            ("a1", "5", "4"),
            ("a1", "5", "5.5"),
            ("same", "4", "4.5"),
            ("const", r#""1""#, r#""١""#),
            ("fixed", r#"{"pattern": "\\d"}"#, r#"{"pattern": "[0-9]"}"#),
            ("expression", r#""[^]""#, r#""(?P<a>b)""#),
        ] {
            assert_eq!(broken(rule.clone(), &fields(&[(name, accepted)]), true), None, "{name}");
            assert!(broken(rule.clone(), &fields(&[(name, refused)]), true).is_some(), "{name}");
        }
    }

    #[test]
    fn lengths_are_counted_in_characters() {
        let rule = || ValueRule { length_min: 4, length_max: 6, ..rule() };
        assert_eq!(broken(rule(), "äöü".as_bytes(), false).unwrap(), "the value must have at least 4 characters");
        assert_eq!(broken(rule(), "äöüß".as_bytes(), false), None);
        assert_eq!(broken(rule(), b"1234567", false).unwrap(), "the value must have at most 6 characters");
        assert_eq!(broken(rule(), &[0xff, 0xfe, 0, 1, 2], false).unwrap(), "the value must be text");
    }

    #[test]
    fn each_class_of_characters_is_wanted_by_name() {
        let rule = |words: &str| ValueRule { classes: CharacterClasses::parse(words.split(',')).unwrap(), ..rule() };
        assert_eq!(broken(rule("lower,upper,digit"), b"abcD", false).unwrap(), "the value must contain a digit");
        assert_eq!(broken(rule("lower,upper,digit"), b"abcD1", false), None);
        assert_eq!(broken(rule("symbol"), b"abc 1", false).unwrap(), "the value must contain a symbol");
        assert_eq!(broken(rule("upper"), b"abc", false).unwrap(), "the value must contain an upper-case letter");
    }

    #[test]
    fn an_expression_matches_the_whole_text_and_one_that_explodes_is_refused() {
        let rule = |regex: &str| ValueRule { regex: Some(regex.into()), ..rule() };
        assert_eq!(broken(rule("[a-z]{3}|x"), b"abc", false), None);
        assert!(broken(rule("[a-z]{3}|x"), b"abcd", false).is_some());
        assert!(check_rule(&rule("((a{100}){100}){100}")).is_err());
        assert!(check_rule(&rule("(")).is_err());
    }

    #[test]
    fn a_rule_violation_never_quotes_the_value() {
        let planted = "hunter2-planted";
        let schema = r#"{"type":"object","properties":{"port":{"type":"integer"},"password":{"maxLength":3}}}"#;
        let value = fields(&[("port", "\"hunter2-planted\""), ("password", "\"hunter2-planted\"")]);
        let why = broken(ValueRule { json_schema: Some(schema.into()), ..rule() }, &value, true).unwrap();
        assert!(!why.contains(planted) && why.starts_with("the value does not match the schema at /"), "{why}");
        let why = broken(ValueRule { regex: Some("x".into()), ..rule() }, planted.as_bytes(), false).unwrap();
        assert!(!why.contains(planted), "{why}");
    }

    #[test]
    fn in_a_structured_value_the_password_is_what_rules_for_texts_are_about() {
        let rule = || ValueRule { length_min: 8, ..rule() };
        assert_eq!(broken(rule(), &fields(&[("user", "\"bob\""), ("password", "\"long enough\"")]), true), None);
        assert!(broken(rule(), &fields(&[("user", "\"long enough\""), ("password", "\"short\"")]), true).is_some());
        assert!(broken(rule(), &fields(&[("user", "\"bob\""), ("port", "5432")]), true).is_some());
    }

    #[test]
    fn a_schema_wants_fields_and_fetches_nothing() {
        let schema = r#"{"required":["user"]}"#;
        let rule = |text: &str| ValueRule { json_schema: Some(text.into()), ..rule() };
        assert_eq!(broken(rule(schema), b"plain", false).unwrap(), "the value must have fields");
        assert_eq!(broken(rule(schema), &fields(&[("user", "\"bob\"")]), true), None);
        assert!(broken(rule(schema), &fields(&[("host", "\"a\"")]), true).is_some());
        assert!(check_rule(&rule(r#"{"$ref":"https://example.com/schema.json"}"#)).is_err());
        assert!(check_rule(&rule("{")).is_err());
    }
}

//! Parses and formats policy rules.

use proto_client::v1;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, IgnoredAny},
};
use serde_json::{Value, json};

use crate::{exit::Failure, output::time};

/// Column headers of a table of rules.
pub(super) const TITLES: [&str; 5] = ["EFFECT", "ENVIRONMENT", "PATH", "CAPABILITIES", "WHEN"];

/// A rule as it is written in a policy file.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    environment: String,
    path: String,
    capabilities: Vec<String>,
    #[serde(default)]
    deny: bool,
    #[serde(default)]
    when: Conditions,
}

/// The conditions under which a rule applies.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Conditions {
    #[serde(default, deserialize_with = "non_empty")]
    mfa: bool,
    #[serde(default, deserialize_with = "non_empty")]
    addresses: Vec<String>,
    #[serde(default, deserialize_with = "non_empty_text")]
    hours: Option<String>,
    /// A duration, such as 1h.
    #[serde(default, deserialize_with = "non_empty_text")]
    token_age: Option<String>,
}

/// Deserializes a condition, and rejects an empty or false one: it would not restrict the rule, which its author cannot have
/// intended.
fn non_empty<'de, T: Deserialize<'de> + Default + PartialEq, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    let value = T::deserialize(deserializer)?;
    if value == T::default() {
        Err(D::Error::custom("the condition is empty: say when the rule applies, or omit it"))
    } else {
        Ok(value)
    }
}

fn non_empty_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    non_empty(deserializer).map(Some)
}

/// The file that `policy put` reads. It accepts the output of `policy get`, and ignores the metadata in it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Document {
    pub(super) rules: Vec<Rule>,
    #[serde(default)]
    pub(super) vault_text: String,
    #[serde(default, rename = "schema")]
    _schema: IgnoredAny,
    #[serde(default, rename = "name")]
    _name: IgnoredAny,
    #[serde(default, rename = "version")]
    _version: IgnoredAny,
    #[serde(default, rename = "updated")]
    _updated: IgnoredAny,
}

impl Rule {
    pub(super) fn parse_allow(text: &str) -> Result<Rule, String> {
        let parts: Vec<_> = text.split(':').map(str::trim).collect();
        let [environment, path, capabilities] = parts.as_slice() else {
            return Err("write ENVIRONMENT:PATH:CAPABILITIES, such as 'staging:db/*:read,list'".to_owned());
        };
        let capabilities = capabilities.split(',').map(|part| part.trim().to_owned()).collect();
        let environment = (*environment).to_owned();
        let path = (*path).to_owned();
        Ok(Rule { environment, path, capabilities, deny: false, when: Conditions::default() })
    }

    pub(super) fn parse_deny(text: &str) -> Result<Rule, String> {
        Ok(Rule { deny: true, ..Rule::parse_allow(text)? })
    }

    pub(super) fn with_conditions(self, when: Conditions) -> Rule {
        Rule { when, ..self }
    }

    /// Converts the rule to its protobuf message.
    pub(crate) fn into_proto(self) -> Result<v1::Rule, Failure> {
        let Rule { environment, path, capabilities, deny, when } = self;
        let conditions = (when != Conditions::default()).then(|| when.into_proto()).transpose()?;
        Ok(v1::Rule { environment, path, capabilities, deny, conditions })
    }
}

impl Conditions {
    /// Parses the values of `--when`.
    pub(super) fn parse(parts: &[String]) -> Result<Conditions, Failure> {
        let mut when = Conditions::default();
        let mut in_hours = false;
        for part in parts {
            // Days are separated by commas, and so are conditions: `hours=mon,wed/08:00-18:00` comes in two pieces.
            if let (true, false, Some(hours)) = (in_hours && part != "mfa", part.contains('='), when.hours.as_mut()) {
                *hours = format!("{hours},{part}");
                continue;
            }
            in_hours = part.starts_with("hours=");
            match part.split_once('=') {
                None if part == "mfa" => when.mfa = true,
                Some(("address", network)) => when.addresses.push(network.to_owned()),
                Some(("hours", hours)) if when.hours.is_none() => when.hours = Some(hours.to_owned()),
                Some(("token-age", age)) if when.token_age.is_none() => when.token_age = Some(age.to_owned()),
                _ => {
                    let why = format!("{part:?} is not a known condition, or appears twice");
                    let next = "write --when mfa,address=10.0.0.0/8,hours=mon-fri/08:00-18:00,token-age=1h, or some of these";
                    return Err(Failure::usage("cannot use --when", why, next));
                }
            }
        }
        Ok(when)
    }

    fn into_proto(self) -> Result<v1::Conditions, Failure> {
        let invalid = |why| Failure::usage("cannot use the token age", why, "write a duration such as 30m or 8h");
        let token_age_ms_max = self.token_age.as_deref().map(time::parse_duration_ms).transpose().map_err(invalid)?;
        if token_age_ms_max == Some(0) {
            return Err(invalid("a maximum age of 0 s matches no token".to_owned()));
        }
        Ok(v1::Conditions {
            addresses: self.addresses,
            hours: self.hours.unwrap_or_default(),
            mfa: self.mfa,
            token_age_ms_max: token_age_ms_max.unwrap_or(0),
        })
    }
}

/// Formats conditions in the syntax of `--when`.
pub(super) fn format_conditions(conditions: &v1::Conditions) -> String {
    let mut parts = Vec::new();
    parts.extend(conditions.mfa.then(|| "mfa".to_owned()));
    parts.extend(conditions.addresses.iter().map(|network| format!("address={network}")));
    parts.extend((!conditions.hours.is_empty()).then(|| format!("hours={}", conditions.hours)));
    parts.extend((conditions.token_age_ms_max > 0).then(|| format!("token-age={}", format_age(conditions.token_age_ms_max))));
    parts.join(",")
}

/// Formats a duration so that it parses back to the same value.
fn format_age(ms: u64) -> String {
    if ms.is_multiple_of(1000) { format!("{}s", ms / 1000) } else { format!("{ms}ms") }
}

/// One row of a table of rules.
pub(super) fn cells(rule: &v1::Rule) -> [String; 5] {
    let effect = if rule.deny { "deny" } else { "allow" };
    let conditions = rule.conditions.as_ref().map(format_conditions).unwrap_or_default();
    [effect.to_owned(), rule.environment.clone(), rule.path.clone(), rule.capabilities.join(","), conditions]
}

pub(crate) fn to_json(rule: &v1::Rule) -> Value {
    let mut document = json!({
        "environment": rule.environment,
        "path": rule.path,
        "capabilities": rule.capabilities,
        "deny": rule.deny,
    });
    if let Some(conditions) = &rule.conditions {
        let mut when = json!({});
        if conditions.mfa {
            when["mfa"] = json!(true);
        }
        if !conditions.addresses.is_empty() {
            when["addresses"] = json!(conditions.addresses);
        }
        if !conditions.hours.is_empty() {
            when["hours"] = json!(conditions.hours);
        }
        if conditions.token_age_ms_max > 0 {
            when["token_age"] = json!(format_age(conditions.token_age_ms_max));
        }
        document["when"] = when;
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::deserialize;

    #[test]
    fn what_a_policy_does_not_know_is_refused_by_name() {
        let rule = "rules:\n- environment: a\n  path: b\n  capabilities: [read]\n";
        let cases = [
            ("  denied: true\n", "line 5, column 3: denied is unknown here: did you mean deny?"),
            ("  when: {mfa: true, adresses: [a]}\n", "line 5, column 21: adresses is unknown here: did you mean addresses?"),
            ("when: {mfa: true}\n", "line 5, column 1: when is unknown here"),
            ("deny: true\n", "line 5, column 1: deny is unknown here"),
            ("rules: []\n", "line 5, column 1: rules is already defined on line 1"),
            ("  when:\n    hours:\n", "line 6, column 10: expected a string here"),
            ("  when: {hours: ''}\n", "line 5, column 9: the condition is empty"),
            ("  when: {addresses: []}\n", "line 5, column 9: the condition is empty"),
            ("  deny: true\n  when: {mfa: false}\n", "line 6, column 9: the condition is empty"),
        ];
        for (more, named) in cases {
            let error = deserialize::read::<Document>(&format!("{rule}{more}")).err().unwrap().to_string();
            assert!(error.starts_with(named), "{error}");
        }
        assert!(deserialize::read::<Document>(rule).is_ok());
        assert!(Rule::parse_allow("staging:db").is_err());
        assert_eq!(Rule::parse_allow("staging: db/*: read, list"), Rule::parse_allow("staging:db/*:read,list"));
    }

    #[test]
    fn conditions_read_as_they_are_written() {
        let words = ["mfa", "address=10.0.0.0/8", "hours=22:00-06:00", "token-age=1h"].map(str::to_owned);
        let message = Conditions::parse(&words).unwrap().into_proto().unwrap();
        assert_eq!(format_conditions(&message), "mfa,address=10.0.0.0/8,hours=22:00-06:00,token-age=3600s");
        assert_eq!(time::parse_duration_ms(&format_age(1500)).unwrap(), 1500);
        let days = ["hours=mon", "wed", "fri/08:00-18:00", "mfa"].map(str::to_owned);
        let message = Conditions::parse(&days).unwrap().into_proto().unwrap();
        assert_eq!((message.hours.as_str(), message.mfa), ("mon,wed,fri/08:00-18:00", true));
        for bad in ["mfa=1", "adress=a", "hours", ""] {
            assert!(Conditions::parse(&[bad.to_owned()]).is_err(), "{bad:?}");
        }
        assert!(Conditions::parse(&["hours=a".to_owned(), "hours=b".to_owned()]).is_err());
        assert!(Conditions::parse(&["token-age=0s".to_owned()]).unwrap().into_proto().is_err());
    }
}

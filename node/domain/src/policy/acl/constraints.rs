//! What a rule requires of a request's parameters and response wrapping.

use super::rule::AclCapability;
use crate::token_text::contains_token;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The wildcard that matches any parameter name.
const ANY: &str = "*";

/// The restrictions of a rule. Parameter names are in lower case, and an empty list of values stands for every value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Constraints {
    /// `allowed_parameters`. If it is empty, all are allowed.
    pub allowed: BTreeMap<String, Vec<ParameterValue>>,
    /// `denied_parameters`.
    pub denied: BTreeMap<String, Vec<ParameterValue>>,
    /// `required_parameters`.
    pub required: BTreeSet<String>,
    /// `min_wrapping_ttl`, or 0.
    pub wrapping_min_ms: u64,
    /// `max_wrapping_ttl`, or 0.
    pub wrapping_max_ms: u64,
}

/// The value of a parameter, in a rule or in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterValue {
    /// A string. In a rule, it may start or end with `*`.
    Text(String),
    /// A boolean.
    Flag(bool),
    /// A list, which matches only an equal list.
    List(Vec<ParameterValue>),
    /// A number, an object or null. It matches nothing, as a number does in OpenBao.
    Other,
}

impl Constraints {
    /// Whether there are no restrictions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Constraints::default()
    }

    /// Whether a request with these parameters and this wrapping TTL satisfies the restrictions.
    #[must_use]
    pub fn permit(&self, operation: AclCapability, parameters: &[(&str, ParameterValue)], wrap_ms: Option<u64>) -> bool {
        let min = self.wrapping_min_ms;
        let max = self.wrapping_max_ms;
        let is_wrap_valid = wrap_ms.map_or(min == 0 && max == 0, |ms| ms >= min && (max == 0 || ms <= max));
        let has_no_parameters = operation.is_listing() || operation == AclCapability::Delete;
        is_wrap_valid && (has_no_parameters || self.permit_parameters(parameters))
    }

    fn permit_parameters(&self, parameters: &[(&str, ParameterValue)]) -> bool {
        let is_listed = |values: &Vec<ParameterValue>, value: &ParameterValue| {
            values.is_empty() || values.iter().any(|listed| listed.matches(value))
        };
        let is_permitted = |(name, value): &(&str, ParameterValue)| {
            let name = name.to_lowercase();
            let is_denied =
                self.denied.contains_key(ANY) || self.denied.get(&name).is_some_and(|values| is_listed(values, value));
            let is_allowed = match self.allowed.get(&name) {
                Some(values) => is_listed(values, value),
                None => self.allowed.is_empty() || self.allowed.contains_key(ANY),
            };
            is_allowed && !is_denied
        };
        let is_sent = |required: &String| parameters.iter().any(|(name, _)| name == required);
        self.required.iter().all(is_sent) && parameters.iter().all(is_permitted)
    }

    /// Adds the restrictions of another rule with the same pattern.
    pub(crate) fn merge(&mut self, other: &Constraints) {
        for (own, more) in [(&mut self.allowed, &other.allowed), (&mut self.denied, &other.denied)] {
            for (name, values) in more {
                match own.get_mut(name) {
                    None => drop(own.insert(name.clone(), values.clone())),
                    Some(existing) if existing.is_empty() || values.is_empty() => existing.clear(),
                    Some(existing) => existing.extend(values.iter().cloned()),
                }
            }
        }
        self.required.extend(other.required.iter().cloned());
        let shorter = |one: u64, two: u64| if one == 0 || two == 0 { one.max(two) } else { one.min(two) };
        self.wrapping_min_ms = shorter(self.wrapping_min_ms, other.wrapping_min_ms);
        self.wrapping_max_ms = shorter(self.wrapping_max_ms, other.wrapping_max_ms);
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        if self.wrapping_max_ms > 0 && self.wrapping_max_ms < self.wrapping_min_ms {
            return Err("max_wrapping_ttl cannot be less than min_wrapping_ttl".to_owned());
        }
        Ok(())
    }

    /// Whether a listed value can match no request.
    #[must_use]
    pub fn has_unmatchable_value(&self) -> bool {
        self.values().any(|value| *value == ParameterValue::Other)
    }

    pub(crate) fn contains_token(&self) -> bool {
        self.names().any(|name| contains_token(name)) || self.values().any(ParameterValue::contains_token)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.names().map(|name| name.len() + 8).chain(self.values().map(ParameterValue::bytes)).sum()
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        self.allowed.keys().chain(self.denied.keys()).chain(&self.required)
    }

    fn values(&self) -> impl Iterator<Item = &ParameterValue> {
        self.allowed.values().chain(self.denied.values()).flatten()
    }
}

impl ParameterValue {
    fn matches(&self, sent: &ParameterValue) -> bool {
        let (ParameterValue::Text(glob), ParameterValue::Text(text)) = (self, sent) else { return self.equals(sent) };
        match (glob.strip_prefix('*'), glob.strip_suffix('*')) {
            _ if glob.len() < 2 => glob == text,
            (Some(_), Some(_)) => text.contains(&glob[1..glob.len() - 1]),
            (Some(end), None) => text.ends_with(end),
            (None, Some(start)) => text.starts_with(start),
            (None, None) => glob == text,
        }
    }

    fn equals(&self, sent: &ParameterValue) -> bool {
        match (self, sent) {
            (ParameterValue::List(one), ParameterValue::List(two)) => {
                one.len() == two.len() && one.iter().zip(two).all(|(one, two)| one.equals(two))
            }
            _ => self == sent && *self != ParameterValue::Other,
        }
    }

    fn contains_token(&self) -> bool {
        match self {
            ParameterValue::Text(text) => contains_token(text),
            ParameterValue::List(items) => items.iter().any(ParameterValue::contains_token),
            ParameterValue::Flag(_) | ParameterValue::Other => false,
        }
    }

    fn bytes(&self) -> usize {
        match self {
            ParameterValue::Text(text) => text.len() + 8,
            ParameterValue::List(items) => items.iter().map(ParameterValue::bytes).sum::<usize>() + 8,
            ParameterValue::Flag(_) | ParameterValue::Other => 2,
        }
    }
}

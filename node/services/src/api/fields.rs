//! Validates the fields of a value, so that every API can read what one API has accepted.

use crate::request::json_limits::{Counts, Excess, JsonLimits};
use node_domain::{Rejection, limits};
use proto::v1;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// Validates the fields of a structured value. Their contents are secret, so an error names the field but never quotes it.
pub fn check_fields(fields: &v1::Fields) -> Result<(), Rejection> {
    if fields.json.len() > limits::VALUE_OBJECTS_MAX {
        return Err(Rejection::invalid(format!("the value has more than {} fields", limits::VALUE_OBJECTS_MAX)));
    }
    let mut counts = Counts::default();
    for (name, json) in &fields.json {
        if name.is_empty() || name.len() > limits::TAG_BYTES_MAX {
            return Err(Rejection::invalid(format!("a field name must have 1 to {} bytes", limits::TAG_BYTES_MAX)));
        }
        JsonLimits::FIELDS.add(json.as_bytes(), &mut counts).map_err(|excess| match excess {
            Excess::Bytes(_) => Rejection::Limit(format!("the value has {excess}")),
            _ => Rejection::invalid(format!("the value has {excess} (at field {name:?}); store it as a string instead")),
        })?;
        serde_json::from_str::<Parsable>(json).map_err(|error| {
            Rejection::invalid(format!("field {name:?} is not JSON (line {}, column {})", error.line(), error.column()))
        })?;
    }
    Ok(())
}

/// JSON that can be parsed into a tree, checked without building one. `IgnoredAny` would accept `1e999` and unpaired surrogates.
struct Parsable;

impl<'de> Deserialize<'de> for Parsable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Parsable, D::Error> {
        deserializer.deserialize_any(Parsable)
    }
}

macro_rules! scalars {
    ($($method:ident($($kind:ty)?),)*) => {
        $(fn $method<E>(self $(, _: $kind)?) -> Result<Parsable, E> { Ok(Parsable) })*
    };
}

impl<'de> Visitor<'de> for Parsable {
    type Value = Parsable;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("JSON")
    }

    scalars! { visit_unit(), visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str), }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Parsable, A::Error> {
        while items.next_element::<Parsable>()?.is_some() {}
        Ok(Parsable)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Parsable, A::Error> {
        while members.next_entry::<Parsable, Parsable>()?.is_some() {}
        Ok(Parsable)
    }
}

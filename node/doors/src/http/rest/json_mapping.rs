//! How a field of the contract stands in JSON: under which name, and in which form.

use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind};

/// Messages that stand for what is in them.
pub(super) const VALUE: &str = "holdfast.v1.Value";
pub(super) const FIELDS: &str = "holdfast.v1.Fields";
pub(super) const REFUSAL: &str = "holdfast.v1.Refusal";
/// Each has one field, which stands in its place.
pub(super) const WRAPPERS: [&str; 2] = ["holdfast.v1.Tags", "holdfast.v1.Custom"];
/// Bytes that are not text stand below this name.
pub(super) const BASE64_KEY: &str = "$base64";

/// The form of one field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// As JSON has it: text, numbers, true and false, other messages.
    Plain,
    /// RFC 3339; in the contract a count of so many since 1970 in each second, and 0 where there is none.
    Time {
        per_second: i64,
    },
    Uuid,
    /// Digests and ids, as people see them elsewhere.
    Hex,
    /// A document within the document.
    Document,
    /// Text where it is text, as for values of secrets.
    Text,
    Base64,
}

pub(super) fn format(field: &FieldDescriptor) -> Format {
    match (field.kind(), field.name()) {
        (Kind::Uint64, name) => timestamp_field(name).map_or(Format::Plain, |(_, per_second)| Format::Time { per_second }),
        (Kind::Bytes, "request_id") => Format::Uuid,
        (Kind::Bytes, "cluster_id" | "chain" | "state_digest" | "leaf" | "report") => Format::Hex,
        (Kind::Bytes, "contents" | "given") => Format::Text,
        (Kind::Bytes, "entries") => Format::Document,
        (Kind::Bytes, _) => Format::Base64,
        _ => Format::Plain,
    }
}

/// The name of a field. That of a time is without its unit.
pub(super) fn name(field: &FieldDescriptor) -> &str {
    match field.kind() {
        Kind::Uint64 => timestamp_field(field.name()).map_or(field.name(), |(name, _)| name),
        _ => field.name(),
    }
}

/// The name without its unit, where it is that of a point in time and not of a duration.
fn timestamp_field(name: &str) -> Option<(&str, i64)> {
    let is_timestamp = |name: &str| {
        name == "at"
            || name.ends_with("_at")
            || matches!(name, "stamp" | "from" | "counted_from" | "to" | "locked_until" | "expires_latest")
    };
    let in_ms = name.strip_suffix("_ms").filter(|name| is_timestamp(name)).map(|name| (name, 1000));
    in_ms.or_else(|| name.strip_suffix("_us").filter(|name| matches!(*name, "stamp" | "at_time")).map(|name| (name, 1_000_000)))
}

/// What the values of an enumeration begin with: `VERSION_STATE_`.
pub(super) fn enum_prefix(kind: &EnumDescriptor) -> String {
    let first = kind.default_value();
    first.name().trim_end_matches("UNSPECIFIED").to_owned()
}

/// `VERSION_STATE_LIVE` as `live`.
pub(super) fn enum_name(prefix: &str, name: &str) -> String {
    name.strip_prefix(prefix).unwrap_or(name).to_lowercase().replace('_', "-")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptors;

    #[test]
    fn whatever_counts_from_1970_is_a_time_and_durations_say_their_unit() {
        let durations = ["ttl_ms", "ttl_ms_max", "renewal_ms", "wrap_ttl_ms", "secret_id_ttl_ms", "increment_ms", "token_age_ms"];
        let durations = [
            &durations[..],
            &["token_age_ms_max", "silent_ms", "lag_ms", "saved_age_ms", "drill_age_ms", "older_than_ms", "took_ms"],
            &["every_ms", "after_read_ms", "grace_ms_min", "grace_ms_max", "within_ms"],
            &["rotate_every_ms"],
            &["period_ms", "lead_ms", "unused_after_ms", "duration_ms"],
            &["backdate_ms"],
            &["keep_ms"],
            &["window_ms", "learning_ms", "duration_ms", "escalate_after_ms"],
            &["stale_max_ms", "lag_ms"],
            &["crl_ttl_ms", "backdated_ms"],
            &["review_within_ms", "hold_ms", "heartbeat_ms"],
        ]
        .concat();
        for message in descriptors::messages() {
            let mut names = std::collections::BTreeSet::new();
            for field in message.fields() {
                let has_unit = field.name().contains("_ms") || field.name().ends_with("_us");
                let is_time = matches!(format(&field), Format::Time { .. });
                assert!(!has_unit || is_time != durations.contains(&field.name()), "{}: time or duration?", field.full_name());
                assert!(names.insert(name(&field).to_owned()), "{}: two fields have this name in JSON", field.full_name());
            }
        }
    }
}

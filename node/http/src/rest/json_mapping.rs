//! How protobuf fields map to JSON: their names and formats.

use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind};

/// Messages with a custom JSON representation.
pub(super) const VALUE: &str = "holdfast.v1.Value";
pub(super) const FIELDS: &str = "holdfast.v1.Fields";
pub(super) const REFUSAL: &str = "holdfast.v1.Refusal";
/// Single-field messages, which are represented by that field alone.
pub(super) const WRAPPERS: [&str; 3] = ["holdfast.v1.Tags", "holdfast.v1.Custom", "holdfast.v1.TextList"];
/// The JSON key that holds binary data.
pub(super) const BASE64_KEY: &str = "$base64";

/// The JSON format of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// The natural JSON type: a string, number, boolean or nested message.
    Plain,
    /// RFC 3339. In protobuf it is a Unix time with `per_second` units per second, or 0 if unset.
    Time {
        per_second: i64,
    },
    Uuid,
    /// Hexadecimal, in which digests and ids are usually displayed.
    Hex,
    /// Embedded JSON.
    Document,
    /// A string if the bytes are text, as for secret values.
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

/// Returns the JSON name of a field. Timestamps lose their unit suffix.
pub(super) fn name(field: &FieldDescriptor) -> &str {
    match field.kind() {
        Kind::Uint64 => timestamp_field(field.name()).map_or(field.name(), |(name, _)| name),
        _ => field.name(),
    }
}

/// For a timestamp field (not a duration), returns its name without the unit suffix, and its units per second.
fn timestamp_field(name: &str) -> Option<(&str, i64)> {
    let is_timestamp = |name: &str| {
        name == "at"
            || name.ends_with("_at")
            || matches!(name, "stamp" | "from" | "counted_from" | "to" | "locked_until" | "expires_latest" | "incomplete_before")
    };
    let in_ms = name.strip_suffix("_ms").filter(|name| is_timestamp(name)).map(|name| (name, 1000));
    in_ms.or_else(|| name.strip_suffix("_us").filter(|name| matches!(*name, "stamp" | "at_time")).map(|name| (name, 1_000_000)))
}

/// Returns the common prefix of an enum's values, such as `VERSION_STATE_`.
pub(super) fn enum_prefix(kind: &EnumDescriptor) -> String {
    let first = kind.default_value();
    first.name().trim_end_matches("UNSPECIFIED").to_owned()
}

/// Converts `VERSION_STATE_LIVE` to `live`.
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
            &["rate_window_ms"],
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

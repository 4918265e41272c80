//! Vault's formats for timestamps (RFC 3339) and durations (as in Go: `1h30m`).

use jiff::Timestamp;
use node_domain::ids::Stamp;

pub(super) use node_services::vault_policy::duration::parse_ms;

/// Formats a duration as Go does: `30m0s`, `0s`.
pub(super) fn go_duration(ms: u64) -> String {
    let hours = ms / 3_600_000;
    let minutes = ms / 60_000 % 60;
    let rest = ms % 60_000;
    let seconds = match rest % 1000 {
        0 => format!("{}s", rest / 1000),
        millis => format!("{}.{}s", rest / 1000, format!("{millis:03}").trim_end_matches('0')),
    };
    match (hours, minutes) {
        (0, 0) if (1..1000).contains(&ms) => format!("{ms}ms"),
        (0, 0) => seconds,
        (0, minutes) => format!("{minutes}m{seconds}"),
        (hours, minutes) => format!("{hours}h{minutes}m{seconds}"),
    }
}

/// Formats a timestamp like `2026-12-19T22:22:19.502359Z`; empty for `None`.
pub(super) fn rfc3339(stamp: Option<Stamp>) -> String {
    let time = stamp.and_then(|stamp| Timestamp::from_microsecond(i64::try_from(stamp.0).ok()?).ok());
    time.map_or_else(String::new, |time| time.to_string())
}

/// Like [`rfc3339`], for Unix milliseconds; empty for 0.
pub(super) fn rfc3339_ms(ms: u64) -> String {
    rfc3339((ms > 0).then_some(Stamp(ms.saturating_mul(1000))))
}

/// The time from `from_ms` to `to_ms`, to the nearest second; 0 if `to_ms` is earlier.
///
/// An expiry is counted from the first record of a request, and a creation time is that of a later record. So a lifetime of 10 minutes
/// can be stored as 599,999 ms, and must not be rounded down.
pub(super) fn seconds_between(from_ms: u64, to_ms: u64) -> u64 {
    to_ms.saturating_sub(from_ms).saturating_add(500) / 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lifetime_is_whole_although_its_record_is_stamped_in_the_next_millisecond() {
        let decided = Stamp(1_797_718_939_502_999);
        let created = Stamp(decided.0 + 1);
        let expires = decided.plus_ms(600_000);
        assert_eq!(expires.as_ms() - created.as_ms(), 599_999);
        assert_eq!(seconds_between(created.as_ms(), expires.as_ms()), 600);
        assert_eq!(seconds_between(created.as_ms(), 0), 0, "0 stands for no expiry");
    }

    #[test]
    fn durations_are_those_of_go() {
        for (text, ms) in
            [("90", 90_000), ("1h30m", 5_400_000), ("10ms", 10), ("1.5s", 1500), ("-1s", -1000), ("2d", 172_800_000)]
        {
            assert_eq!(parse_ms(text), Some(ms), "{text}");
        }
        for bad in ["", "x", "1x", "h", "1h30", "9999999999999999h", "1..2s"] {
            assert_eq!(parse_ms(bad), None, "{bad}");
        }
        for (ms, text) in
            [(0, "0s"), (1_800_000, "30m0s"), (3_600_000, "1h0m0s"), (250, "250ms"), (1500, "1.5s"), (61_050, "1m1.05s")]
        {
            assert_eq!(go_duration(ms), text);
        }
    }

    #[test]
    fn a_moment_is_in_utc_and_none_is_empty() {
        assert_eq!(rfc3339(Some(Stamp(1_797_718_939_502_359))), "2026-12-19T22:22:19.502359Z");
        assert_eq!((rfc3339(None), rfc3339_ms(0)), (String::new(), String::new()));
    }
}

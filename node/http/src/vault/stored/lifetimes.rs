//! The lifetimes of a periodic user, as they were stored before `written_lifetimes`: in seconds, under Vault's names.

use crate::vault::settings_store::{Entry, number};

const KEYS: [&str; 2] = ["token_ttl", "token_max_ttl"];

/// The TTL and the maximum TTL in milliseconds. 0 means that a value is not set.
pub(in crate::vault) fn read(settings: &Entry) -> [u64; 2] {
    KEYS.map(|name| number(settings, name).saturating_mul(1000))
}

pub(in crate::vault) fn remove(settings: &mut Entry) {
    settings.retain(|name, _| !KEYS.contains(&name.as_str()));
}

//! Preserves the client's original notation (the *spelling*) of CIDRs that have host bits set, such as `10.1.2.3/16`.
//!
//! Holdfast stores `10.1.0.0/16`, and Terraform would report the difference as drift. A spelling is shown only while its network
//! is enforced, so it never hides a change made through another API.

use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_services::api::convert;
use serde_json::Value;

/// The networks that Holdfast spells differently, separated by commas. Empty if there are none, or too many to store.
pub(super) fn encode(written: &[String]) -> String {
    let differs = |text: &&str| text.contains('/') && canonical(text).is_some_and(|stored| stored != *text);
    let spellings = written.iter().map(String::as_str).filter(differs).collect::<Vec<_>>().join(",");
    if spellings.len() <= CUSTOM_VALUE_BYTES_MAX { spellings } else { String::new() }
}

/// Replaces each network of a list with its spelling.
pub(super) fn restore(networks: &mut Value, spellings: Option<&String>) {
    let (Some(networks), Some(spellings)) = (networks.as_array_mut(), spellings) else { return };
    for spelling in spellings.split(',') {
        let stored = canonical(spelling);
        if let Some(network) = networks.iter_mut().find(|network| network.as_str() == stored.as_deref()) {
            *network = spelling.into();
        }
    }
}

fn canonical(text: &str) -> Option<String> {
    Some(convert::networks(&[text.to_owned()]).ok()?.first()?.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_spelling_is_shown_only_while_its_network_is_enforced() {
        let spellings = encode(&["10.1.2.3/16", "192.0.2.1", "192.0.2.0/24", "172.16.0.1/12"].map(str::to_owned));
        assert_eq!(spellings, "10.1.2.3/16,172.16.0.1/12");
        let mut networks = json!(["192.0.2.1", "10.1.0.0/16", "172.16.0.0/16"]);
        restore(&mut networks, Some(&spellings));
        assert_eq!(networks, json!(["192.0.2.1", "10.1.2.3/16", "172.16.0.0/16"]));
    }
}

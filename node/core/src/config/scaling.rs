//! Settings of read nodes.

use super::ConfigError;
use super::text::redact;
use crate::network::check_address_shown_as;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Read nodes: non-voting members that join and leave by themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ScalingConfig {
    /// Makes this node a read node, which joins through these client addresses of voters: `host:port`, separated by commas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub join: Option<String>,
    /// File with the token with which a read node joins and leaves. It needs the `cluster` capability, and is read again for each request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    /// The leader removes a read node that has not answered for about this long, in milliseconds: 2,000 or more. Set it on the voters.
    pub remove_after_ms: u64,
}

impl Default for ScalingConfig {
    fn default() -> ScalingConfig {
        ScalingConfig { join: None, token_file: None, remove_after_ms: 60_000 }
    }
}

impl ScalingConfig {
    /// Whether these are the settings of a read node.
    #[must_use]
    pub fn is_read_node(&self) -> bool {
        self.join.is_some()
    }

    /// The addresses in `join`.
    pub fn addresses(&self) -> impl Iterator<Item = &str> {
        self.join.iter().flat_map(|list| list.split(',')).map(str::trim)
    }

    pub(super) fn is_default(&self) -> bool {
        *self == ScalingConfig::default()
    }

    pub(super) fn check(&self, node_id: u64) -> Result<(), ConfigError> {
        let invalid = |key, cause: &str| Err(ConfigError::Value { key, cause: cause.into() });
        if let Some(why) = self.addresses().find_map(|address| check_address_shown_as(address, redact(address)).err()) {
            return invalid("scaling.join", &why);
        }
        match (self.is_read_node(), self.token_file.is_some()) {
            (true, _) if node_id != 0 => invalid("node.id", "a read node chooses its own id: use 0, or remove scaling.join"),
            (true, false) => invalid("scaling.token_file", "a read node needs a token with the cluster capability"),
            (false, true) if node_id == 0 => invalid("scaling.join", "a read node needs the client addresses of voters"),
            (false, false) if node_id == 0 => invalid("node.id", "node ids start at 1"),
            (false, _) if raft::is_read_node(node_id) => {
                invalid("node.id", "ids of ten digits that start with 9 are reserved for read nodes")
            }
            (false, true) => invalid("scaling.token_file", "only a read node uses it: set scaling.join too"),
            _ if self.remove_after_ms < 2_000 => invalid("scaling.remove_after_ms", "use 2000 or more"),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_of_read_nodes_and_of_ordinary_nodes_cannot_be_mixed() {
        let ordinary = ScalingConfig::default();
        let read = ScalingConfig {
            join: Some("a.example:7100, [::1]:7100".into()),
            token_file: Some("token".into()),
            ..ordinary.clone()
        };
        assert!(ordinary.check(1).is_ok() && read.check(0).is_ok());
        for (config, node_id, key) in [
            (read.clone(), 1, "node.id"),
            (ordinary.clone(), 0, "node.id"),
            (ordinary.clone(), raft::READ_NODE_IDS.start, "node.id"),
            (ScalingConfig { token_file: None, ..read.clone() }, 0, "scaling.token_file"),
            (ScalingConfig { join: None, ..read.clone() }, 0, "scaling.join"),
            (ScalingConfig { join: None, ..read.clone() }, 1, "scaling.token_file"),
            (ScalingConfig { join: Some("https://a.example:7100".into()), ..read.clone() }, 0, "scaling.join"),
            (ScalingConfig { remove_after_ms: 0, ..ordinary.clone() }, 1, "scaling.remove_after_ms"),
        ] {
            let refusal = config.check(node_id).unwrap_err().to_string();
            assert!(refusal.starts_with(&format!("setting {key}:")), "{refusal}");
        }
    }
}

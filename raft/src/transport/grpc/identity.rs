//! Maps certificates to node ids.

use rustls::pki_types::CertificateDer;
use x509_parser::{extensions::GeneralName, prelude::FromDer};

use super::tls::PeerTlsError;
use crate::read_node::is_read_node;

/// The DNS name in the certificate that all read nodes share.
const READ_NODE_NAME: &str = "read-node";

/// The node at the other end of a connection, from its certificate. A request extension of every request on the peer port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerIdentity(pub u64);

/// The subject of a node certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Node(u64),
    /// Any read node. It states its id after the handshake.
    ReadNode,
}

/// The DNS name in the certificate of node `id`.
#[must_use]
pub fn peer_name(id: u64) -> String {
    if is_read_node(id) { READ_NODE_NAME.to_owned() } else { format!("node-{id}") }
}

/// Returns the node that `certificate` names. Fails if it names none or several.
pub(super) fn parse_subject(certificate: &CertificateDer<'_>) -> Result<Subject, PeerTlsError> {
    let (_, certificate) = x509_parser::certificate::X509Certificate::from_der(certificate)
        .map_err(|error| PeerTlsError::Certificate(error.to_string()))?;
    let names = certificate.subject_alternative_name().map_err(|error| PeerTlsError::Certificate(error.to_string()))?;
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let is_shared = names.clone().any(|name| matches!(name, GeneralName::DNSName(READ_NODE_NAME)));
    let mut nodes = names.filter_map(|name| match name {
        GeneralName::DNSName(name) => parse_node_id(name),
        _ => None,
    });
    match (nodes.next(), nodes.next()) {
        (Some(id), None) => Ok(Subject::Node(id)),
        (None, _) if is_shared => Ok(Subject::ReadNode),
        (None, _) => Err(PeerTlsError::Anonymous),
        (Some(first), Some(second)) => Err(PeerTlsError::Ambiguous(first, second)),
    }
}

/// Parses `node-7` as 7. Rejects non-canonical names such as `node-07`.
fn parse_node_id(name: &str) -> Option<u64> {
    let id = name.strip_prefix("node-")?.parse().ok()?;
    (peer_name(id) == name).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plain_form_of_a_name_is_a_node() {
        assert_eq!(parse_node_id("node-7"), Some(7));
        for other in ["node-07", "node-", "node-x", "node-+7", "node-7.example", "7", "localhost", "node-9000000000"] {
            assert_eq!(parse_node_id(other), None, "{other}");
        }
    }
}

//! The host names and addresses for which a node's certificates are valid.
//!
//! A kit lists them in this order, which tells a node's own names from those that were meant for all nodes:
//!
//! ```text
//! for this node only | 127.0.0.1, ::1 | the node's first host, names from 0.5.0 | localhost | for all nodes
//! ```
//!
//! Until a name is given for all nodes, `localhost` comes before `127.0.0.1`. Kits up to release 0.5.0 always left it there, and
//! appended every name, so their certificates do not show for which nodes a name was meant.

use super::certificates;
use super::resolver::alternative_names;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use x509_parser::extensions::GeneralName;

/// Every certificate that a kit issues for clients has these names.
pub(crate) const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The names in the certificates that one node presents to clients, in lower case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CertificateNames {
    /// In the certificate from the cluster's CA, in its order.
    pub(crate) issued: Vec<String>,
    /// In certificates from other CAs.
    pub(crate) foreign: Vec<String>,
}

impl CertificateNames {
    /// Each argument is the contents of a PEM file.
    pub(crate) fn new(peer: &[u8], client: &[u8], public: Option<&[u8]>) -> CertificateNames {
        let mut foreign = public.map(names_in_pem).unwrap_or_default();
        let mut issued = names_in_pem(client);
        if issuer(client) != issuer(peer) {
            foreign.append(&mut issued);
        }
        CertificateNames { issued, foreign }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        self.issued.iter().chain(&self.foreign).map(String::as_str)
    }

    pub(crate) fn covers(&self, name: &str) -> bool {
        let parent = name.split_once('.').map(|(_, parent)| parent);
        self.all().any(|own| own == name || own.strip_prefix("*.").is_some_and(|domain| Some(domain) == parent))
    }

    pub(super) fn given_for_all(&self) -> &[String] {
        self.sections().nth(1).unwrap_or_default()
    }

    /// The node's first host, and the names that a kit up to release 0.5.0 has added.
    pub(super) fn unmarked(&self) -> &[String] {
        self.sections().next().unwrap_or_default()
    }

    /// The names after the loopback addresses, split at `localhost`.
    fn sections(&self) -> impl Iterator<Item = &[String]> {
        let [localhost, addresses @ ..] = LOOPBACK_NAMES;
        let start = self.issued.windows(addresses.len()).position(|names| names == addresses);
        let rest = start.map(|at| &self.issued[at + addresses.len()..]).unwrap_or_default();
        rest.split(move |name| name == localhost)
    }
}

/// The DNS names and IP addresses of a certificate.
pub(crate) fn host_names(certificate: &[u8]) -> Vec<String> {
    let text = |name: GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(octets) => {
            let v4 = <[u8; 4]>::try_from(octets).map(IpAddr::from);
            v4.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from)).ok().map(|address| address.to_string())
        }
        _ => None,
    };
    alternative_names(certificate).into_iter().filter_map(text).collect()
}

/// The host of `host:port`, spelled as in [`CertificateNames`].
pub(super) fn host_of(address: &str) -> String {
    let host = address.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']);
    host.parse::<IpAddr>().map_or_else(|_| host.to_ascii_lowercase(), |address| address.to_string())
}

fn names_in_pem(pem: &[u8]) -> Vec<String> {
    let chain = certificates("tls", pem).unwrap_or_default();
    chain.first().map(|leaf| host_names(leaf)).unwrap_or_default().iter().map(|name| name.to_ascii_lowercase()).collect()
}

fn issuer(pem: &[u8]) -> Option<Vec<u8>> {
    let chain = certificates("tls", pem).ok()?;
    let (_, leaf) = x509_parser::parse_x509_certificate(chain.first()?).ok()?;
    Some(leaf.issuer().as_raw().to_vec())
}

//! The ticket (join token) of a new node: the cluster's addresses, its CA, and the wrapping token for the node's files, as one
//! line of text.
//!
//! The format is `hfj1.` followed by a small JSON document in unpadded base64url. The prefix is `hfj2.` if the files include a
//! setup code, so that releases that do not know that file reject the ticket before consuming it, and `hfj3.` if they include a
//! public certificate.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

const PREFIX: &str = "hfj1.";
const PREFIX_WITH_SETUP_CODE: &str = "hfj2.";
const PREFIX_WITH_PUBLIC_CERTIFICATE: &str = "hfj3.";

/// A join token. Not `Debug`, because its holder can fetch the node's files.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Ticket {
    /// Addresses of nodes, `https://host:port`.
    pub(crate) addresses: Vec<String>,
    /// The name in the nodes' certificates, where it is not the host of the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) server_name: Option<String>,
    /// The only CA that is trusted for the nodes' certificates, as PEM.
    pub(crate) authority: String,
    /// The wrapping token.
    pub(crate) token: Zeroizing<String>,
    /// Whether the leader makes the node a voter once it has caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) auto_promote: bool,
    /// Whether the node's files include a setup code. Selects the version prefix; parsing does not restore it.
    #[serde(skip)]
    pub(crate) has_setup_code: bool,
    /// The same for a public certificate.
    #[serde(skip)]
    pub(crate) has_public_certificate: bool,
}

impl Ticket {
    /// Encodes the ticket as one line of text.
    pub(crate) fn encode(&self) -> Zeroizing<String> {
        let json = Zeroizing::new(serde_json::to_vec(self).expect("texts always serialize"));
        let prefix = match (self.has_public_certificate, self.has_setup_code) {
            (true, _) => PREFIX_WITH_PUBLIC_CERTIFICATE,
            (false, true) => PREFIX_WITH_SETUP_CODE,
            (false, false) => PREFIX,
        };
        Zeroizing::new(format!("{prefix}{}", Zeroizing::new(URL_SAFE_NO_PAD.encode(&*json)).as_str()))
    }

    /// # Errors
    /// If the text is not a valid ticket. The error never quotes it.
    pub(crate) fn parse(text: &str) -> Result<Ticket, String> {
        let text = text.trim();
        let prefixes = [PREFIX, PREFIX_WITH_SETUP_CODE, PREFIX_WITH_PUBLIC_CERTIFICATE];
        let Some(encoded) = prefixes.into_iter().find_map(|prefix| text.strip_prefix(prefix)) else {
            return Err(match text {
                text if text.starts_with("hfw_") => "it is a wrapping token: `holdfast unwrap` opens it".into(),
                text if text.starts_with("hfj") => "it is from another version: use the `holdfast` that created it".into(),
                _ => format!("it does not begin with {PREFIX}"),
            });
        };
        let damaged = "it is damaged or cut off";
        let json = Zeroizing::new(URL_SAFE_NO_PAD.decode(encoded).map_err(|_| damaged)?);
        let ticket: Ticket = serde_json::from_slice(&json).map_err(|_| damaged)?;
        if ticket.addresses.is_empty() || !ticket.addresses.iter().all(|address| address.starts_with("https://")) {
            return Err("it lists no nodes, or nodes without https".into());
        }
        Ok(ticket)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(address: &str) -> Ticket {
        Ticket {
            addresses: vec![address.into()],
            server_name: None,
            auto_promote: false,
            authority: "-----BEGIN CERTIFICATE-----\n".into(),
            token: Zeroizing::new("hfw_topsecret".into()),
            has_setup_code: false,
            has_public_certificate: false,
        }
    }

    fn refused(text: &str) -> String {
        Ticket::parse(text).err().unwrap()
    }

    #[test]
    fn a_ticket_is_one_line_and_is_read_back() {
        let text = ticket("https://a:1").encode();
        assert!(text.starts_with("hfj1.") && text.bytes().all(|byte| byte.is_ascii_graphic()), "{}", text.as_str());
        let read = Ticket::parse(&format!(" {}\n", text.as_str())).unwrap_or_else(|why| panic!("{why}"));
        assert_eq!((read.addresses, read.token.as_str()), (vec!["https://a:1".to_owned()], "hfw_topsecret"));
        assert_eq!((read.authority.as_str(), read.server_name), ("-----BEGIN CERTIFICATE-----\n", None));
    }

    #[test]
    fn a_ticket_that_brings_a_setup_code_is_refused_by_programs_that_know_none() {
        let text = Ticket { has_setup_code: true, ..ticket("https://a:1") }.encode();
        assert!(text.starts_with("hfj2.") && Ticket::parse(&text).is_ok(), "{}", text.as_str());
    }

    #[test]
    fn what_is_no_ticket_is_named_and_not_quoted() {
        assert!(refused("hfw_topsecret").contains("holdfast unwrap"));
        assert!(refused("hfj9.topsecret").contains("another version"));
        assert_eq!(refused("topsecret"), "it does not begin with hfj1.");
        assert_eq!(refused("hfj1.top secret"), "it is damaged or cut off");
        let text = ticket("https://a:1").encode();
        for length in PREFIX.len()..text.len() {
            assert_eq!(refused(&text[..length]), "it is damaged or cut off", "{length}");
        }
    }

    #[test]
    fn a_ticket_names_nodes_and_all_of_them_by_https() {
        assert!(refused(&ticket("http://a:1").encode()).contains("without https"));
        let nowhere = Ticket { addresses: Vec::new(), ..ticket("") };
        assert!(refused(&nowhere.encode()).contains("lists no nodes"));
    }
}

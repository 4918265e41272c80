//! Options for logging in to a cloud.

use std::collections::BTreeMap;
use std::net::IpAddr;

use reqwest::Url;

/// Validated options, by the names of the flags of `holdfast store put`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options(pub BTreeMap<String, String>);

impl Options {
    pub(crate) fn in_region(region: &str) -> Options {
        Options([("region".to_owned(), region.to_owned())].into())
    }

    pub fn option(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The authentication endpoint, if it is not the cloud's default. A loopback `endpoint` is an emulator, which also handles
    /// logins.
    pub fn auth_address(&self) -> Option<&str> {
        let is_local = |endpoint: &&str| Url::parse(endpoint).is_ok_and(|url| is_loopback(&url));
        self.option("auth-endpoint").or(self.option("endpoint").filter(is_local))
    }
}

pub fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Whether text can be put into a host name or a path segment as it is.
pub fn is_identifier(text: &str) -> bool {
    text.starts_with(|character: char| character.is_ascii_alphanumeric())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || "-_.:".contains(character))
}

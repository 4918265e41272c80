//! Parses networks in CIDR notation, with the same result in every release.

use ipnet::IpNet;

/// No spelling of a network is longer. Longer text is refused before it is copied.
const TEXT_BYTES_MAX: usize = 64;

/// Also accepts two spellings that the library refuses: octets with leading zeros, which are decimal, and `::` beside eight groups.
#[must_use]
pub fn parse(text: &str) -> Option<IpNet> {
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    text.parse().ok().or_else(|| {
        let (address, prefix) = text.split_once('/')?;
        let address = without_leading_zeros(address);
        let with_prefix = |address: &str| format!("{address}/{prefix}").parse().ok();
        with_prefix(&address).or_else(|| with_prefix(&without_empty_gap(&address)?))
    })
}

/// Changes only an IPv4 address, which may be the end of an IPv6 address.
fn without_leading_zeros(address: &str) -> String {
    let (groups, last) = address.split_at(address.rfind(':').map_or(0, |colon| colon + 1));
    let is_octet = |part: &str| last.contains('.') && part.len() <= 3 && part.bytes().all(|byte| byte.is_ascii_digit());
    let shorten =
        |part: &str| part.parse::<u8>().ok().filter(|_| is_octet(part)).map_or_else(|| part.to_owned(), |n| n.to_string());
    format!("{groups}{}", last.split('.').map(shorten).collect::<Vec<_>>().join("."))
}

fn without_empty_gap(address: &str) -> Option<String> {
    let (head, tail) = address.split_once("::")?;
    let joined = if head.is_empty() { tail.to_owned() } else { format!("{head}:{tail}") };
    (!joined.contains("::")).then_some(joined)
}

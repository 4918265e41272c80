//! How a client tells a node which of its certificates it can verify.
//!
//! The hints are ALPN names that a client offers after its real protocol. No server selects them, so proxies ignore them.

/// The common name of every CA that a kit generates begins with this.
pub const KIT_CA_NAME: &str = "holdfast cluster authority";
/// The client trusts only a kit's CA, and would reject the public certificate.
pub const KIT_CA_HINT: &[u8] = b"holdfast-kit-ca";
/// The client is another node, and asks for the peer certificate.
pub const MEMBER_HINT: &[u8] = b"holdfast-member";

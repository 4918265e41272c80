//! The feature levels of two peers, which decide whether their releases may talk to each other.
//!
//! Under [`ALPN`], each side sends its build's level as a `u32` before its proof of membership. The previous release offers only
//! [`ALPN_WITHOUT_LEVEL`], as the ones before it do.

use std::io;

/// The ALPN protocol of a connection that begins with levels and proofs.
pub(super) const ALPN: &[u8] = b"holdfast-ring/2";
/// The ALPN protocol of a connection that begins with proofs.
pub(super) const ALPN_WITHOUT_LEVEL: &[u8] = b"holdfast-ring/1";

/// The other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerBuild {
    /// The peer's node id.
    pub node: u64,
    /// The feature level of its build; `None` if its release sends none.
    pub level: Option<u32>,
    /// Whether the peer opened the connection. Only that side sends requests.
    pub is_caller: bool,
}

/// Decides which builds this node talks to.
pub trait LevelPolicy: Send + Sync + 'static {
    /// The feature level of this node's build.
    fn level(&self) -> u32;

    /// Checks a peer after its proof, and again before every read and write, so it must be cheap. A refusal closes the connection.
    ///
    /// # Errors
    /// The reason, phrased to follow "node 2 is not accepted: ".
    fn check(&self, peer: PeerBuild) -> Result<(), String>;
}

/// Whether the negotiated `protocol` has levels.
pub(super) fn is_sent(protocol: Option<&[u8]>) -> io::Result<bool> {
    match protocol {
        Some(ALPN) => Ok(true),
        Some(ALPN_WITHOUT_LEVEL) => Ok(false),
        _ => Err(io::Error::other("the peer does not speak the protocol of Holdfast's peer port")),
    }
}

//! The Raft transport over gRPC with mutual TLS.
//!
//! Every node has a certificate from the cluster's CA with the DNS name `node-<id>`. A client verifies that it has reached the
//! intended node. A server takes the caller's id from its certificate ([`PeerIdentity`]), never from a Raft message, and refuses
//! messages that name another node as leader or candidate. Since a certificate file can be stolen, both sides also exchange a
//! [`Proof`] of membership first. A [`LevelPolicy`] keeps out releases that are too old.

mod channels;
mod client;
pub(crate) mod compat;
mod dial;
mod handshake_limit;
mod identity;
mod level;
pub(crate) mod message;
mod origins;
mod proof;
mod server;
mod service;
mod socket;
mod tls;
mod trust;
mod urgent;

pub use channels::{PeerChannels, is_not_accepted};
pub use client::{GrpcTransport, Link};
pub use dial::{Dial, TcpDial, connect_tcp};
pub use handshake_limit::network;
pub use identity::{PeerIdentity, peer_name};
pub use level::{LevelPolicy, PeerBuild};
pub use proof::{CHALLENGE_BYTES, Challenge, PROOF_BYTES_MAX, Proof};
pub use server::serve_peer;
pub use service::{RaftService, raft_service};
pub use socket::{ByteStream, PeerListener, PeerStream};
pub use tls::{PeerCredentials, PeerTls, PeerTlsError};
pub use trust::PeerTrust;

//! Replicas joined by gRPC over mutual TLS.
//!
//! Every node has a certificate of the cluster's own authority whose only DNS name is `node-<id>`. A client makes sure that it
//! speaks to the node it means; a server takes the caller's id from its certificate ([`PeerIdentity`]), never from a message,
//! and refuses a message whose leader or candidate is another node. A certificate is a file that can be stolen: both show a [`Proof`]
//! besides, before anything else is said.

mod channels;
mod client;
pub(crate) mod compat;
mod dial;
mod handshake_limit;
mod identity;
pub(crate) mod message;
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
pub use proof::{CHALLENGE_BYTES, Challenge, PROOF_BYTES_MAX, Proof};
pub use server::serve_peer;
pub use service::{RaftService, raft_service};
pub use socket::{ByteStream, PeerListener, PeerStream};
pub use tls::{PeerCredentials, PeerTls, PeerTlsError};
pub use trust::PeerTrust;

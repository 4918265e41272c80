//! Checks a request that another member has forwarded.

use super::routes::Route;
use super::{CLIENT_HEADER, Node, PROOF_HEADER, PROOF_LABEL};
use crate::connections::ClientState;
use node_core::certificates::FORWARDING_PROTOCOL;
use node_core::status::Refused;
use raft::transport::grpc::{CHALLENGE_BYTES, Challenge, Proof, peer_name};
use rustls::ServerConnection;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use std::net::IpAddr;
use std::sync::Arc;
use storage_crypto::hex;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request};

/// The paths that a sealed member may forward without a keyring proof. It is authenticated only by its certificate, which could
/// be stolen, so none of them returns a secret.
const NO_PROOF_PATHS: [&str; 15] = [
    "/holdfast.v1.Cluster/Health",
    "/holdfast.v1.Seal/Members",
    "/holdfast.v1.Seal/Seal",
    "/holdfast.v1.Seal/Status",
    "/holdfast.v1.Seal/Unseal",
    "/api/v1/cluster/health",
    "/api/v1/seal",
    "/api/v1/seal/members",
    "/api/v1/seal/seal",
    "/api/v1/seal/unseal",
    "/health",
    "/v1/sys/health",
    "/v1/sys/seal",
    "/v1/sys/seal-status",
    "/v1/sys/unseal",
];

/// The node at the other end of a connection. TLS has checked that the cluster's CA issued its certificate.
pub(crate) struct ForwardingPeer {
    certificate: Option<CertificateDer<'static>>,
    challenge: Option<Challenge>,
    client: Arc<ClientState>,
}

impl ForwardingPeer {
    /// `None` for the connection of a client.
    pub(crate) fn from_connection(connection: &ServerConnection, client: &Arc<ClientState>) -> Option<Arc<ForwardingPeer>> {
        (connection.alpn_protocol() == Some(FORWARDING_PROTOCOL)).then(|| {
            Arc::new(ForwardingPeer {
                certificate: connection.peer_certificates().and_then(|chain| chain.first()).cloned(),
                challenge: connection.export_keying_material([0; CHALLENGE_BYTES], PROOF_LABEL, None).ok(),
                client: client.clone(),
            })
        })
    }

    pub(super) fn check(&self, node: &Node, request: &Request<Body>) -> Result<(), Refused> {
        let own = node.members.own_id;
        let members = node.members.all();
        let refuse = |why: &str| Err(Refused::TryOtherNode(format!("node {own} refused a forwarded request: {why}")));
        // Read nodes share one certificate, and one may have taken over the address of another.
        if Route::for_request(request) != Route::Named(own) {
            return refuse("it is meant for another node");
        }
        if !members.is_empty() && !members.keys().any(|id| self.is_node(*id)) {
            return refuse("the node that sent it is not a member");
        }
        if let Some(keyring) = &node.keyring
            && !NO_PROOF_PATHS.contains(&request.uri().path())
            && !self.has_proof(&**keyring, request.headers())
        {
            return refuse("the node that sent it is sealed");
        }
        // The member has applied the limit on handshakes to the caller's own network.
        self.client.mark_authenticated();
        Ok(())
    }

    fn is_node(&self, id: u64) -> bool {
        let certificate = self.certificate.as_ref().and_then(|certificate| ParsedCertificate::try_from(certificate).ok());
        let name = ServerName::try_from(peer_name(id)).ok();
        certificate.zip(name).is_some_and(|(certificate, name)| verify_server_name(&certificate, &name).is_ok())
    }

    fn has_proof(&self, keyring: &dyn Proof, headers: &HeaderMap) -> bool {
        let proof = headers.get(PROOF_HEADER).and_then(|proof| hex::decode(proof.to_str().ok()?).ok());
        self.challenge.zip(proof).is_some_and(|(challenge, proof)| keyring.verify(&challenge, &proof).is_ok())
    }
}

/// Returns the original client's address for a request that `member` forwarded. A loopback address from a remote member is
/// replaced by the member's, so that the client does not pass as local.
pub(crate) fn client_address(member: IpAddr, headers: &HeaderMap) -> IpAddr {
    let client = headers.get(CLIENT_HEADER).and_then(|client| client.to_str().ok()?.parse::<IpAddr>().ok());
    client.filter(|client| !client.to_canonical().is_loopback() || member.to_canonical().is_loopback()).unwrap_or(member)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_on_another_members_machine_is_not_local() {
        for (client, expected) in [("192.0.2.7", "192.0.2.7"), ("127.0.0.1", "10.0.0.1"), ("::ffff:127.0.0.1", "10.0.0.1")] {
            let mut headers = HeaderMap::new();
            headers.insert(CLIENT_HEADER, client.parse().unwrap());
            assert_eq!(client_address(IpAddr::from([10, 0, 0, 1]), &headers).to_string(), expected);
        }
    }
}

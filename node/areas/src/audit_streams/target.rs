//! A receiver's address with its credentials. The state has it encrypted, and only the leader decrypts it.

use super::{file, http, syslog};
use node_domain::Rejection;
use node_domain::areas::audit_streams::{Destination, Stream, StreamKind, stream_path};
use node_domain::ids::IdentityName;
use node_services::request::ServiceContext;
use proto::v1;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// Stored as JSON, so fields can be added with a default. It cannot be printed.
#[derive(Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) address: Zeroizing<String>,
    pub(super) credential: Zeroizing<String>,
    pub(super) ca_pem: String,
    pub(super) client_certificate: String,
    pub(super) private_key: Zeroizing<String>,
}

impl Target {
    /// Checks a request without contacting the receiver, and encrypts its target.
    pub(super) fn seal(
        services: &ServiceContext,
        name: &IdentityName,
        request: &v1::PutAuditStreamRequest,
    ) -> Result<Destination, Rejection> {
        let kind = StreamKind::parse(&request.kind)?;
        let mut target = Target {
            address: request.address.trim().to_owned().into(),
            credential: request.credential.trim().to_owned().into(),
            ca_pem: request.ca_pem.clone(),
            client_certificate: request.client_certificate.clone(),
            private_key: request.private_key.clone().into(),
        };
        target.check_fields(kind)?;
        let address = match kind {
            StreamKind::File => file::file_name(&services.archive.stream_directory(), &target.address),
            StreamKind::Syslog => syslog::sender(&target).map(|sender| sender.address()),
            StreamKind::Http | StreamKind::Splunk => http::Http::new(services, kind, &target).map(|http| http.origin()),
        };
        let address = address.map_err(Rejection::invalid)?;
        if kind == StreamKind::File {
            target.address = address.clone().into();
        }
        let plaintext = Zeroizing::new(serde_json::to_vec(&target).expect("a target consists of texts"));
        let sealed = services.barrier.seal_system(&stream_path(name.as_str()), &plaintext);
        Ok(Destination { kind, address, sealed: sealed.map_err(|error| Rejection::NodeFault(error.to_string()))?.into() })
    }

    pub(super) fn open(services: &ServiceContext, stream: &Stream) -> Result<Target, String> {
        let plaintext = services.barrier.open_system(&stream_path(stream.name.as_str()), &stream.destination.sealed);
        let plaintext = plaintext.map_err(|error| format!("the stream's address cannot be decrypted: {error}"))?;
        // The parser's error may quote a credential.
        serde_json::from_slice(plaintext.expose()).map_err(|_| "the stream's address was written by another release".to_owned())
    }

    /// Refuses fields that this kind of stream would ignore.
    fn check_fields(&self, kind: StreamKind) -> Result<(), Rejection> {
        let has_identity = !self.client_certificate.is_empty() || !self.private_key.is_empty();
        let unused = [
            ("a credential", !self.credential.is_empty() && matches!(kind, StreamKind::File | StreamKind::Syslog)),
            ("a CA certificate", !self.ca_pem.is_empty() && kind == StreamKind::File),
            ("a client certificate", has_identity && kind != StreamKind::Syslog),
        ];
        if let Some((what, _)) = unused.into_iter().find(|(_, is_unused)| *is_unused) {
            return Err(Rejection::invalid(format!("a stream of kind {} cannot use {what}", kind.word())));
        }
        if self.client_certificate.is_empty() != self.private_key.is_empty() {
            return Err(Rejection::invalid("give both the client certificate and its key"));
        }
        Ok(())
    }
}

/// Rebuilds the request that would recreate a stream, with its credentials. It has no address if the target cannot be decrypted.
pub(crate) fn to_request(services: &ServiceContext, stream: &Stream) -> v1::PutAuditStreamRequest {
    let kind = stream.destination.kind.word().to_owned();
    let description = stream.description.clone();
    let request = v1::PutAuditStreamRequest { name: stream.name.to_string(), kind, description, ..Default::default() };
    let Ok(Target { address, credential, ca_pem, client_certificate, private_key }) = Target::open(services, stream) else {
        return request;
    };
    let [address, credential, private_key] = [address, credential, private_key].map(|text| text.to_string());
    v1::PutAuditStreamRequest { address, credential, ca_pem, client_certificate, private_key, ..request }
}

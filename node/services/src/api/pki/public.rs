//! The unauthenticated endpoints of a CA: its certificate chain and its CRL.
//!
//! Clients that validate certificates have no token, and poll often. So these reads are not recorded, and signed CRLs are cached.

use super::CaId;
use super::context::decrypt_key;
use crate::pki::{certificate_pem, chain, sign_crl};
use crate::request::{Call, Reply, ServiceContext};
use crate::transit::pem;
use bytes::Bytes;
use node_domain::areas::pki::{Authority, Issuer};
use node_domain::ids::PkiName;
use node_domain::state::EnvironmentMetadata;
use node_domain::{ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

/// The public view of a CA, with one selected issuer.
#[derive(Clone)]
pub struct PublicCa {
    services: Arc<ServiceContext>,
    env: Arc<EnvironmentMetadata>,
    name: PkiName,
    pub authority: Arc<Authority>,
    issuer: Option<Arc<Issuer>>,
}

impl PublicCa {
    /// Looks up the CA in this node's view.
    pub fn find(services: &Arc<ServiceContext>, ca_id: &CaId, reference: &str) -> Option<PublicCa> {
        let CaId { environment, authority: name } = ca_id;
        let view = services.view();
        let authority = view.state.areas().pki.authority(environment, name)?.clone();
        let env = view.state.environment(environment).ok()?.metadata.clone();
        let issuer = authority.issuer(reference).cloned();
        Some(PublicCa { services: services.clone(), env, name: name.clone(), authority, issuer })
    }

    /// The certificate, as DER.
    pub fn certificate(&self) -> Option<Bytes> {
        self.issuer.as_ref().map(|issuer| issuer.certificate.clone())
    }

    /// The issuer's certificate chain, as DER. Empty if the issuer does not exist.
    pub fn chain(&self) -> Vec<Bytes> {
        self.issuer.as_ref().map(|issuer| chain(&self.authority, issuer)).unwrap_or_default()
    }

    /// The CRL, as DER. Empty if the issuer or its private key is missing.
    ///
    /// # Errors
    /// If it cannot be signed now, for example because the environment is sealed.
    pub async fn crl(&self) -> Result<Bytes, Rejection> {
        let found = self.clone();
        raft::offload(move || found.sign_crl()).await.map_err(|error| Rejection::NodeFault(error.to_string()))?
    }

    fn sign_crl(&self) -> Result<Bytes, Rejection> {
        let Some(issuer) = &self.issuer else { return Ok(Bytes::new()) };
        let Some(key) = self.authority.keys.get(&issuer.key) else { return Ok(Bytes::new()) };
        let settings = self.authority.settings();
        let cache_key = (self.env.name.clone(), self.name.clone(), issuer.id.clone(), settings.crl_number, settings.crl_begins);
        let sign = || {
            let key = decrypt_key(&self.services, &self.env, key).map_err(|rejection| rejection.to_string())?;
            sign_crl(&self.authority, issuer, &key)
        };
        self.services.crls.cached_or_sign(cache_key, sign).map_err(|why| Rejection::NodeFault(why.to_string()))
    }
}

pub(super) async fn respond(services: &Arc<ServiceContext>, call: Call<v1::PublishedRequest>) -> Reply<v1::PublishedResponse> {
    let message = call.message.clone();
    let ca_id = CaId::parse(&message.environment, &message.authority)?;
    let found = PublicCa::find(services, &ca_id, &message.issuer);
    let chain: Vec<String> = found.iter().flat_map(PublicCa::chain).map(|der| certificate_pem(&der)).collect();
    let (Some(found), Some(certificate)) = (found, chain.first().cloned()) else {
        // Unauthenticated clients must not learn which CAs exist.
        let missing = Rejection::missing(ObjectKind::CertificateAuthority, &message.authority);
        let why = if services.is_authenticated(&call) { missing } else { Rejection::NotAuthenticated };
        return Err(why.into());
    };
    let crl = found.crl().await?;
    let crl = if crl.is_empty() { String::new() } else { pem("X509 CRL", &crl).to_string() };
    Ok(v1::PublishedResponse { certificate, chain, crl })
}

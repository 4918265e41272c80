//! What proves who is calling, checked at the door: passwords, codes, certificates, signed tokens. What follows from it the domain decides.

pub mod aws_iam;
pub mod certificate;
pub mod certificate_rules;
pub mod claims;
pub mod job_tokens;
pub mod jwt;
pub mod jwt_rules;
pub mod key_sets;
pub mod kubernetes;
pub mod ldap;
pub mod oidc;
pub mod own_credentials;
pub(crate) mod passwords;
pub(crate) mod providers;
pub mod queue;
mod rate_limit;
pub(crate) mod token_reviews;
pub(crate) mod totp;
pub mod trust;
pub mod user_claim;

use crate::outgoing::Outgoing;
use jsonwebtoken::jwk::JwkSet;
use key_sets::KeySets;
use ldap::LdapAuth;
use node_core::certificates::ClientTls;
use node_core::clock::Clock;
use node_core::config::LoginConfig;
use node_domain::State;
use node_domain::ids::Stamp;
use oidc::OidcAuth;
use passwords::Passwords;
use rustls::pki_types::CertificateDer;
use std::sync::{Arc, OnceLock};

/// Finds the keys by which this cluster signs identity tokens, as far as they are believed at a time.
pub type OwnKeys = fn(&State, Stamp) -> JwkSet;

/// What checking needs besides the state.
pub struct Authn {
    pub passwords: Passwords,
    pub key_sets: KeySets,
    pub(crate) ldap: LdapAuth,
    pub(crate) oidc: OidcAuth,
    /// This node's clock: only for what has no place in the log, such as the times in a signed token.
    pub clock: Arc<dyn Clock>,
    /// Set once there are clients.
    client_tls: OnceLock<Arc<ClientTls>>,
    /// Set once there are clients of Vault, who make these keys.
    own_keys: OnceLock<OwnKeys>,
}

impl Authn {
    pub fn new(config: &LoginConfig, outgoing: Outgoing, clock: Arc<dyn Clock>) -> Authn {
        let (passwords, key_sets, ldap) = (Passwords::new(config), KeySets::new(outgoing), LdapAuth::new());
        let oidc = OidcAuth::new();
        Authn { passwords, key_sets, ldap, oidc, clock, client_tls: OnceLock::new(), own_keys: OnceLock::new() }
    }

    /// How the keys are found by which this cluster signs identity tokens.
    pub fn set_own_keys(&self, find: OwnKeys) {
        self.own_keys.get_or_init(|| find);
    }

    /// The keys by which this cluster signs identity tokens, as far as they are believed now.
    pub(crate) fn own_keys(&self, state: &State) -> JwkSet {
        self.own_keys.get().map(|find| find(state, self.clock.log_time(state))).unwrap_or_default()
    }

    /// Whose certificates clients may show.
    pub fn set_client_tls(&self, tls: Arc<ClientTls>) {
        self.client_tls.get_or_init(|| tls);
    }

    /// Whose certificates clients may show; none where they show no certificates.
    pub fn client_authorities(&self) -> Vec<CertificateDer<'static>> {
        self.client_tls.get().map(|tls| tls.authorities()).unwrap_or_default()
    }

    /// Makes sure that the certificate of a connection still counts: it was looked at when the connection was made, and revoked since maybe.
    ///
    /// # Errors
    /// Why it does not.
    pub(crate) fn check_certificate(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        self.client_tls.get().map_or(Err(rustls::Error::NoCertificatesPresented), |tls| tls.check(chain))
    }
}

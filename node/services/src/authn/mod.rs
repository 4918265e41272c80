//! Authentication: verifies passwords, TOTP codes, certificates and JWTs. The domain decides what a verified credential grants.
//!
//! This module does the checks that are expensive or need a secret: passwords (Argon2id, a few at a time, at low priority during
//! a flood), TOTP codes, client certificates and JWTs. A `LoginCommand` says what was verified, and against which version of the
//! user or issuer. The decision checks that this version is still current, and everything that depends on the log: lockouts, used
//! codes, uses of secret ids. If the version has changed, the node verifies again.
//!
//! A login with wrong credentials gives the client the same message for every cause, except in a browser. A `LoginFailed` record
//! holds the kind of cause, and `login.cause` its text.

pub mod aws_iam;
pub mod certificate;
pub mod certificate_rules;
pub mod claims;
mod cooldowns;
pub mod jwks;
pub mod jwt;
pub mod jwt_rules;
pub mod kubernetes;
pub(crate) mod kubernetes_reviews;
pub mod ldap;
pub mod mount_credentials;
pub mod oidc;
pub(crate) mod passwords;
pub mod pipeline_tokens;
pub(crate) mod provider_client;
pub mod queue;
mod rate_limit;
pub(crate) mod totp;
pub mod trust_digest;
pub mod user_claim;

use crate::outgoing::Outgoing;
use jsonwebtoken::jwk::JwkSet;
use jwks::KeySets;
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

/// Returns the public keys for this cluster's own identity tokens that are valid at the given time.
pub type OwnKeys = fn(&State, Stamp) -> JwkSet;

/// The verifiers and caches that authentication needs besides the state.
pub struct Authn {
    pub passwords: Passwords,
    pub key_sets: KeySets,
    pub(crate) ldap: LdapAuth,
    pub(crate) oidc: OidcAuth,
    /// This node's clock, for times that do not come from the log, such as those in a JWT.
    pub clock: Arc<dyn Clock>,
    /// Set once the node serves clients.
    client_tls: OnceLock<Arc<ClientTls>>,
    /// Set once the node serves the Vault API, through which these keys are created.
    own_keys: OnceLock<OwnKeys>,
}

impl Authn {
    pub fn new(config: &LoginConfig, outgoing: Outgoing, clock: Arc<dyn Clock>) -> Authn {
        let passwords = Passwords::new(config);
        let key_sets = KeySets::new(outgoing);
        let ldap = LdapAuth::new();
        let oidc = OidcAuth::new();
        Authn { passwords, key_sets, ldap, oidc, clock, client_tls: OnceLock::new(), own_keys: OnceLock::new() }
    }

    /// Sets the lookup for the keys of this cluster's own identity tokens.
    pub fn set_own_keys(&self, find: OwnKeys) {
        self.own_keys.get_or_init(|| find);
    }

    /// Returns the currently valid public keys for this cluster's own identity tokens.
    pub(crate) fn own_keys(&self, state: &State) -> JwkSet {
        self.own_keys.get().map(|find| find(state, self.clock.log_time(state))).unwrap_or_default()
    }

    /// Sets the TLS configuration that verifies client certificates.
    pub fn set_client_tls(&self, tls: Arc<ClientTls>) {
        self.client_tls.get_or_init(|| tls);
    }

    /// Returns the CAs trusted for client certificates. Empty without mTLS.
    pub fn client_authorities(&self) -> Vec<CertificateDer<'static>> {
        self.client_tls.get().map(|tls| tls.authorities()).unwrap_or_default()
    }

    /// Verifies a connection's client certificate again, because it may have been revoked since the handshake.
    ///
    /// # Errors
    /// If it is no longer valid.
    pub(crate) fn check_certificate(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        self.client_tls.get().map_or(Err(rustls::Error::NoCertificatesPresented), |tls| tls.check(chain))
    }
}

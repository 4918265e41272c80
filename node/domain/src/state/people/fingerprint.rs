//! A digest of all that decides who a login through a role is. Client secrets, lifetimes, scopes and policies are not part of it.

use crate::areas::administration::Grantee;
use crate::identity::{CertRole, Issuer};
use crate::state::alias_mounts::NAMED_BY;
use crate::state::{AuthMount, State};
use crate::token::Login;
use proto_record::codec::{self, Kind};
use serde::Serialize;
use std::collections::BTreeMap;

impl State {
    /// `None` unless it is an issuer or certificate role that exists.
    pub(crate) fn provider_fingerprint(&self, role: &Grantee) -> Option<[u8; 32]> {
        match role {
            Grantee::Issuer(name) => self.identity.issuer(name).map(|issuer| self.issuer_fingerprint(issuer, None)),
            Grantee::CertRole(name) => self.identity.cert_role(name).map(CertRole::provider_fingerprint),
            _ => None,
        }
    }

    /// `written` is the path and metadata of a Vault setting that is about to be stored.
    ///
    /// Roles for people share the fingerprint of their provider. A workload's role has its own, because anyone may have an account at
    /// its issuer, so that the bound claims decide who logs in.
    pub(crate) fn issuer_fingerprint(&self, issuer: &Issuer, written: Option<(&str, &BTreeMap<String, String>)>) -> [u8; 32] {
        let source = (&issuer.url, &issuer.keys, &issuer.audience, issuer.is_interactive());
        let Some(mount) = self.auth_mount(Login::Jwt, issuer.name.as_str()).filter(|_| issuer.is_interactive()) else {
            return digest(&(source, &issuer.name, &issuer.bound_claims));
        };
        let setting = |entry: &str, name: &str| -> Option<String> {
            let settings = match written {
                Some((path, settings)) if path == entry => settings,
                _ => self.vault_setting(entry)?,
            };
            Some(settings.get(name).cloned().unwrap_or_default())
        };
        digest(&(source, &mount.path, setting(&mount.config_entry(), AuthMount::TRUST), setting(&mount.role_entry, NAMED_BY)))
    }
}

impl CertRole {
    pub(crate) fn provider_fingerprint(&self) -> [u8; 32] {
        digest(&(&self.name, &self.names, &self.common_names))
    }
}

fn digest<T: Serialize>(value: &T) -> [u8; 32] {
    *blake3::hash(&codec::encode(Kind::StatePiece, value)).as_bytes()
}

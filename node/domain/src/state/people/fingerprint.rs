//! A digest of the settings that determine the identity of a login through a role. It excludes client secrets, lifetimes, scopes
//! and policies.

use crate::areas::administration::Grantee;
use crate::identity::{CertRole, Issuer, IssuerKeys};
use crate::ids::{EnvironmentName, Stamp};
use crate::policy::vault_settings::VAULT_ENV;
use crate::state::alias_mounts::USER_CLAIM;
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
        let Some(mount) = self.provider_mount(issuer) else {
            return digest(&(source, &issuer.name, &issuer.bound_claims));
        };
        let setting = |entry: &str, name: &str| -> Option<String> {
            let settings = match written {
                Some((path, settings)) if path == entry => settings,
                _ => self.vault_setting(entry)?,
            };
            Some(settings.get(name).cloned().unwrap_or_default())
        };
        digest(&(source, &mount.path, setting(&mount.config_entry(), AuthMount::TRUST), setting(&mount.role_entry, USER_CLAIM)))
    }

    /// All that the fingerprint covers, for an approver to read.
    pub(crate) fn provider_settings(&self, role: &Grantee) -> Vec<String> {
        let settings = match role {
            Grantee::Issuer(name) => self.identity.issuer(name).map(|issuer| self.issuer_settings(issuer)),
            Grantee::CertRole(name) => self.identity.cert_role(name).map(|role| {
                let names = role.names.iter().map(|name| format!("name {name}"));
                names.chain(role.common_names.iter().map(|name| format!("common name {name:?}"))).collect()
            }),
            _ => None,
        };
        settings.unwrap_or_default()
    }

    /// The last write of anything that contains a part of the fingerprint.
    pub(crate) fn provider_written(&self, role: &Grantee) -> Option<Stamp> {
        let issuer = match role {
            Grantee::Issuer(name) => self.identity.issuer(name)?,
            Grantee::CertRole(name) => return self.identity.cert_role(name).map(|role| role.updated),
            _ => return None,
        };
        let env = EnvironmentName::parse(VAULT_ENV).ok()?;
        let written = |entry: String| Some(self.environment(&env).ok()?.secrets.get(entry.as_str())?.updated);
        let entries = self.provider_mount(issuer).into_iter().flat_map(|mount| [mount.config_entry(), mount.role_entry]);
        entries.filter_map(written).chain([issuer.updated]).max()
    }

    fn issuer_settings(&self, issuer: &Issuer) -> Vec<String> {
        let url = &issuer.url;
        let client = &issuer.audience;
        let mut lines = vec![match &issuer.keys {
            _ if issuer.is_ldap() => url.clone(),
            IssuerKeys::Url(keys) => format!("{url}, client {client}, keys at {keys}"),
            IssuerKeys::Inline(keys) => {
                format!("{url}, client {client}, uploaded keys with BLAKE3 {}", blake3::hash(keys.as_bytes()))
            }
        }];
        let Some(mount) = self.provider_mount(issuer) else {
            lines.push(format!("bound claims {:?}", issuer.bound_claims));
            return lines;
        };
        lines.push(format!("mount {}", mount.path));
        lines.extend(self.user_claim(issuer).map(|claim| format!("user claim {}", if claim.is_empty() { "sub" } else { claim })));
        for (name, value) in self.vault_setting(&mount.config_entry()).into_iter().flatten() {
            let label =
                if name == AuthMount::TRUST { Some("settings digest") } else { name.strip_prefix(AuthMount::TRUST_DETAIL) };
            lines.extend(label.map(|label| format!("{label} {value}")));
        }
        lines
    }

    fn provider_mount(&self, issuer: &Issuer) -> Option<AuthMount> {
        self.auth_mount(Login::Jwt, issuer.name.as_str()).filter(|_| issuer.is_interactive())
    }
}

impl CertRole {
    pub(crate) fn provider_fingerprint(&self) -> [u8; 32] {
        digest(&(&self.name, &self.names, &self.common_names))
    }
}

fn digest<T: Serialize>(value: &T) -> [u8; 32] {
    *blake3::hash(&codec::encode(Kind::StateRow, value)).as_bytes()
}

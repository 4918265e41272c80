//! SSH roles, which constrain certificates or one-time passwords.

use crate::limits;
use crate::rejection::Rejection;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Matches any user, host or option.
const ANY: &str = "*";

/// Defines the SSH credentials that callers can request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshRole {
    /// The default username, or several separated by commas.
    pub default_user: String,
    /// The other allowed usernames; `*` allows any.
    pub users: Vec<String>,
    /// The kind of credential that it issues, with its settings.
    pub gives: SshRoleKind,
    /// Starts at 1 and increases with each change.
    pub version: u64,
}

/// The kind of credential that a role issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SshRoleKind {
    /// Signed certificates.
    Certificates(Box<CertificateSettings>),
    /// One-time passwords.
    Passwords(OtpSettings),
}

/// The hosts for which a role issues one-time passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtpSettings {
    /// The allowed networks.
    pub networks: Vec<IpNet>,
    /// Networks that are excluded from the allowed ones.
    pub excluded: Vec<IpNet>,
    /// Allows every host, regardless of both lists.
    pub any_address: bool,
    /// The hosts' SSH port. It is returned to callers, but not enforced.
    pub port: u16,
}

/// A role's constraints and defaults for certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSettings {
    /// Allows user certificates.
    pub for_users: bool,
    /// Allows host certificates.
    pub for_hosts: bool,
    /// The allowed host domains; `*` allows any.
    pub domains: Vec<String>,
    /// Allows the domains themselves.
    pub bare_domains: bool,
    /// Allows their subdomains.
    pub subdomains: bool,
    /// Allows certificates without principals, which are valid for any principal.
    pub no_principals: bool,
    /// The default TTL in milliseconds; 0 means the maximum TTL, up to 32 days.
    pub ttl_ms: u64,
    /// The maximum TTL in milliseconds; 0 means 32 days, or `ttl_ms` if that is longer.
    pub ttl_ms_max: u64,
    /// How far the start of validity is backdated to allow for clock skew.
    pub backdate_ms: u64,
    /// Options that a host must understand.
    pub critical_options: OptionRules,
    /// Options that a host may ignore.
    pub extensions: OptionRules,
    /// Allows callers to choose the key id.
    pub own_key_ids: bool,
    /// The key id template, with `{{token_display_name}}`, `{{role_name}}` and `{{public_key_hash}}`. Empty for Vault's default.
    pub key_id_format: String,
    /// The allowed key types and sizes; empty for all.
    pub key_sizes: Vec<KeySize>,
    /// The signature algorithm of an RSA CA: `rsa-sha2-512` or `rsa-sha2-256`, which is the default if empty.
    pub algorithm: String,
}

/// The default and allowed values of critical options or extensions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OptionRules {
    /// The defaults, used if the request has none.
    pub usual: BTreeMap<String, String>,
    /// The names that callers may request; `*` allows any.
    pub allowed: Vec<String>,
}

/// An allowed key type and size.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySize {
    /// `rsa`, `ec`, `ed25519`, or an SSH algorithm name.
    pub kind: String,
    /// The size in bits. Ignored if the type has a fixed size.
    pub bits: u32,
}

/// Whether the list contains this name or `*`.
pub(super) fn allows(list: &[String], name: &str) -> bool {
    allows_all(list) || list.iter().any(|allowed| allowed == name)
}

/// Whether the list contains `*`.
pub(super) fn allows_all(list: &[String]) -> bool {
    list.iter().any(|allowed| allowed == ANY)
}

impl SshRole {
    pub(super) fn is_default_user(&self, user: &str) -> bool {
        self.default_users().any(|name| name == user)
    }

    pub(super) fn default_users(&self) -> impl Iterator<Item = &str> {
        self.default_user.split(',').map(str::trim).filter(|user| !user.is_empty())
    }

    /// Validates the role.
    ///
    /// # Errors
    /// If it is unusable, too large, or has an invalid setting.
    pub fn check(&self) -> Result<(), Rejection> {
        let texts = self.texts();
        let bytes = self.size();
        if bytes > limits::SSH_TEXT_BYTES_MAX || texts.iter().any(|text| text.contains(char::is_control)) {
            let max = limits::SSH_TEXT_BYTES_MAX;
            return Err(Rejection::invalid(format!(
                "the text fields of an SSH role can have at most {max} bytes, and no control characters"
            )));
        }
        match &self.gives {
            SshRoleKind::Passwords(_) if self.default_user.is_empty() => Err(Rejection::invalid("missing default user")),
            SshRoleKind::Passwords(_) => Ok(()),
            SshRoleKind::Certificates(settings) => settings.check(),
        }
    }

    fn texts(&self) -> Vec<&str> {
        let mut texts: Vec<&str> = vec![&self.default_user];
        texts.extend(self.users.iter().map(String::as_str));
        if let SshRoleKind::Certificates(settings) = &self.gives {
            texts.extend([settings.key_id_format.as_str(), settings.algorithm.as_str()]);
            texts.extend(settings.domains.iter().chain(settings.key_sizes.iter().map(|size| &size.kind)).map(String::as_str));
            for options in [&settings.critical_options, &settings.extensions] {
                texts.extend(
                    options.usual.iter().flat_map(|(name, value)| [name, value]).chain(&options.allowed).map(String::as_str),
                );
            }
        }
        texts
    }

    /// Estimates its size in bytes.
    pub(crate) fn size(&self) -> usize {
        let networks = match &self.gives {
            SshRoleKind::Passwords(settings) => settings.networks.len() + settings.excluded.len(),
            SshRoleKind::Certificates(_) => 0,
        };
        // Each string has a length prefix.
        self.texts().iter().map(|text| text.len() + 4).sum::<usize>() + networks * 20
    }

    /// Checks that the role allows a one-time password for this user and host address.
    ///
    /// # Errors
    /// If it does not. The messages follow Vault's.
    pub fn check_login(&self, user: &str, address: IpAddr) -> Result<(), Rejection> {
        let SshRoleKind::Passwords(settings) = &self.gives else {
            return Err(Rejection::invalid("this SSH role signs keys and cannot issue one-time passwords"));
        };
        if !self.is_default_user(user) && !allows(&self.users, user) {
            return Err(Rejection::invalid("Username is not present is allowed users list"));
        }
        let is_in = |networks: &[IpNet]| networks.iter().any(|network| network.contains(&address));
        if settings.any_address || (is_in(&settings.networks) && !is_in(&settings.excluded)) {
            return Ok(());
        }
        Err(Rejection::invalid("Error validating IP: IP does not belong to role"))
    }
}

impl CertificateSettings {
    fn check(&self) -> Result<(), Rejection> {
        if !self.for_users && !self.for_hosts {
            let why = "Either 'allow_user_certificates' or 'allow_host_certificates' must be set to 'true'";
            return Err(Rejection::invalid(why));
        }
        if self.ttl_ms_max > 0 && self.ttl_ms > self.ttl_ms_max {
            return Err(Rejection::invalid("\"ttl\" value must be less than \"max_ttl\" when both are specified"));
        }
        if self.max_ttl_ms().max(self.backdate_ms) > limits::SSH_CERTIFICATE_MS_MAX {
            return Err(Rejection::invalid("an SSH certificate can be valid for ten years at most"));
        }
        if !["", "rsa-sha2-256", "rsa-sha2-512"].contains(&self.algorithm.as_str()) {
            return Err(Rejection::invalid(
                "an RSA key must sign with rsa-sha2-256 or rsa-sha2-512: SSH servers accept no other algorithm",
            ));
        }
        Ok(())
    }

    /// The effective maximum TTL of a certificate.
    #[must_use]
    pub fn max_ttl_ms(&self) -> u64 {
        if self.ttl_ms_max > 0 { self.ttl_ms_max } else { self.ttl_ms.max(limits::SSH_CERTIFICATE_MS_DEFAULT) }
    }
}

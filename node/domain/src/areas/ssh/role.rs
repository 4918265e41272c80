//! Roles: whose keys are signed and how, or where a password logs in.

use crate::limits;
use crate::rejection::Rejection;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Anybody, any host, any option.
const ANY: &str = "*";

/// What somebody gets who may use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshRole {
    /// Who logs in where nobody is named. Several are parted by commas.
    pub default_user: String,
    /// Who may be named besides; `*` is anybody.
    pub users: Vec<String>,
    /// What it gives.
    pub gives: SshRoleKind,
    /// Counts changes, from 1.
    pub version: u64,
}

/// One of two things.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SshRoleKind {
    /// Signed keys.
    Certificates(Box<CertificateSettings>),
    /// Passwords that log in once.
    Passwords(OtpSettings),
}

/// Where a password logs in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtpSettings {
    /// Hosts with these addresses …
    pub networks: Vec<IpNet>,
    /// … but for these.
    pub excluded: Vec<IpNet>,
    /// Every host, whatever the networks say.
    pub any_address: bool,
    /// Where their SSH listens. Callers are told, and nothing checks it.
    pub port: u16,
}

/// How keys are signed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSettings {
    /// Keys of people are signed.
    pub for_users: bool,
    /// Keys of hosts are signed.
    pub for_hosts: bool,
    /// Names of hosts; `*` is any.
    pub domains: Vec<String>,
    /// These names themselves are signed …
    pub bare_domains: bool,
    /// … and those below them.
    pub subdomains: bool,
    /// A certificate may name nobody: it counts for everybody then.
    pub no_principals: bool,
    /// How long it counts where nobody says, in milliseconds; 0: as long as it may.
    pub ttl_ms: u64,
    /// How long it counts at most, in milliseconds; 0: 32 days, or `ttl_ms` where that is longer.
    pub ttl_ms_max: u64,
    /// So long before it is signed it counts already, for hosts whose clocks are slow.
    pub backdate_ms: u64,
    /// Options that a host must understand.
    pub critical_options: OptionRules,
    /// Options that a host may leave out.
    pub extensions: OptionRules,
    /// Callers may say which id a certificate has.
    pub own_key_ids: bool,
    /// The id that others have, with `{{token_display_name}}`, `{{role_name}}` and `{{public_key_hash}}`. Empty: the first and the last.
    pub key_id_format: String,
    /// Keys that are signed; empty: all.
    pub key_sizes: Vec<KeySize>,
    /// How an authority with an RSA key signs: `rsa-sha2-512`, or `rsa-sha2-256` where it is empty.
    pub algorithm: String,
}

/// Options of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OptionRules {
    /// Those that it has where nobody names any.
    pub usual: BTreeMap<String, String>,
    /// Those that callers may name; `*` is any.
    pub allowed: Vec<String>,
}

/// A type of keys that is signed, with one length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySize {
    /// `rsa`, `ec`, `ed25519`, or as SSH writes it.
    pub kind: String,
    /// In bits; where the type has one length, any number.
    pub bits: u32,
}

/// Whether a list allows this.
pub(super) fn allows(list: &[String], name: &str) -> bool {
    allows_all(list) || list.iter().any(|allowed| allowed == name)
}

/// Whether it allows whatever there is.
pub(super) fn allows_all(list: &[String]) -> bool {
    list.iter().any(|allowed| allowed == ANY)
}

impl SshRole {
    /// Whether somebody is the one whom it is for anyway.
    pub(super) fn is_default_user(&self, user: &str) -> bool {
        self.default_users().any(|name| name == user)
    }

    pub(super) fn default_users(&self) -> impl Iterator<Item = &str> {
        self.default_user.split(',').map(str::trim).filter(|user| !user.is_empty())
    }

    /// Whether it can be kept as it is.
    ///
    /// # Errors
    /// When nobody could use it, or it is too long.
    pub fn check(&self) -> Result<(), Rejection> {
        let (texts, bytes) = (self.texts(), self.size());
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

    /// About how many bytes it takes.
    pub(crate) fn size(&self) -> usize {
        let networks = match &self.gives {
            SshRoleKind::Passwords(settings) => settings.networks.len() + settings.excluded.len(),
            SshRoleKind::Certificates(_) => 0,
        };
        // Each text has its length before it.
        self.texts().iter().map(|text| text.len() + 4).sum::<usize>() + networks * 20
    }

    /// Whether a password logs this user in at a host with this address.
    ///
    /// # Errors
    /// When it does not, in the words that clients of Vault know.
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

    /// How long a certificate counts at most.
    #[must_use]
    pub fn max_ttl_ms(&self) -> u64 {
        if self.ttl_ms_max > 0 { self.ttl_ms_max } else { self.ttl_ms.max(limits::SSH_CERTIFICATE_MS_DEFAULT) }
    }
}

//! Checks an SSH certificate request against its role, and computes the contents to sign.

use super::role::{CertificateSettings, KeySize, OptionRules, SshRole, SshRoleKind, allows, allows_all};
use crate::limits;
use crate::rejection::Rejection;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The key id template for roles that set none.
const DEFAULT_KEY_ID: &str = "vault-{{token_display_name}}-{{public_key_hash}}";

/// Whether a certificate is for a user or a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CertificateType {
    User,
    Host,
}

/// A request for an SSH certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSpec {
    /// The certificate type: user or host.
    pub whose: CertificateType,
    /// Usernames or hostnames; empty for the role's default.
    pub principals: Vec<String>,
    /// The TTL in milliseconds; 0 for the role's default.
    pub ttl_ms: u64,
    /// The key id; empty for the role's default.
    pub key_id: String,
    /// The critical options; empty for the role's defaults.
    pub critical_options: BTreeMap<String, String>,
    /// The extensions; empty for the role's defaults.
    pub extensions: BTreeMap<String, String>,
    /// The public key to sign.
    pub key: SignedKey,
}

/// The properties of a public key that are validated and recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedKey {
    /// The SSH algorithm name, such as `ssh-ed25519`.
    pub algorithm: String,
    /// The key size in bits.
    pub bits: u32,
    /// The SHA-256 fingerprint.
    pub digest: [u8; 32],
}

/// The validated contents of an SSH certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The certificate type: user or host.
    pub whose: CertificateType,
    /// Usernames or hostnames; empty means any.
    pub principals: Vec<String>,
    /// The id that a host logs when the certificate is used.
    pub key_id: String,
    /// The TTL in milliseconds.
    pub ttl_ms: u64,
    /// See [`CertificateSettings::backdate_ms`].
    pub backdate_ms: u64,
    /// Options that a host must understand.
    pub critical_options: BTreeMap<String, String>,
    /// Options that a host may ignore.
    pub extensions: BTreeMap<String, String>,
    /// The certified public key.
    pub key: SignedKey,
}

impl Certificate {
    /// Estimates its size in bytes.
    pub(super) fn size(&self) -> usize {
        let options = self.critical_options.iter().chain(&self.extensions).map(|(name, value)| name.len() + value.len() + 8);
        options.sum::<usize>() + self.principals.iter().map(|name| name.len() + 4).sum::<usize>() + self.key_id.len()
    }

    fn texts(&self) -> impl Iterator<Item = &String> {
        let options = self.critical_options.iter().chain(&self.extensions).flat_map(|(name, value)| [name, value]);
        self.principals.iter().chain([&self.key_id]).chain(options)
    }

    fn check(self) -> Result<Certificate, Rejection> {
        check_principal_count(self.principals.len())?;
        if self.size() > limits::SSH_TEXT_BYTES_MAX || self.texts().any(|text| text.contains(char::is_control)) {
            let max = limits::SSH_TEXT_BYTES_MAX;
            let why = format!("the text fields of an SSH certificate can have at most {max} bytes, and no control characters");
            return Err(Rejection::invalid(why));
        }
        Ok(self)
    }
}

impl SshRole {
    /// Computes the certificate that `caller` gets from the role `name`. The result is the same on every node.
    ///
    /// # Errors
    /// If the role does not allow the request. The messages follow Vault's.
    pub fn certificate(&self, name: &str, caller: &str, spec: &CertificateSpec) -> Result<Certificate, Rejection> {
        let SshRoleKind::Certificates(settings) = &self.gives else {
            return Err(Rejection::invalid("this SSH role issues one-time passwords and cannot sign keys"));
        };
        let (cert_type, is_allowed) = match spec.whose {
            CertificateType::User => ("user", settings.for_users),
            CertificateType::Host => ("host", settings.for_hosts),
        };
        if !is_allowed {
            return Err(Rejection::invalid(format!("cert_type '{cert_type}' is not allowed by role")));
        }
        settings.check_key(&spec.key)?;
        let certificate = Certificate {
            whose: spec.whose,
            principals: self.principals(settings, spec)?,
            key_id: settings.key_id(name, caller, spec)?,
            ttl_ms: settings.ttl(spec.ttl_ms)?,
            backdate_ms: settings.backdate_ms,
            critical_options: settings.critical_options(&spec.critical_options)?,
            extensions: settings.extensions(&spec.extensions)?,
            key: spec.key.clone(),
        };
        certificate.check()
    }

    fn principals(&self, settings: &CertificateSettings, spec: &CertificateSpec) -> Result<Vec<String>, Rejection> {
        let is_user = spec.whose == CertificateType::User;
        let allowed = if is_user { &self.users } else { &settings.domains };
        let mut principals: Vec<String> = Vec::new();
        for name in &spec.principals {
            if !principals.contains(name) {
                principals.push(name.clone());
            }
            // Checked inside the loop, because deduplication is quadratic and blocks the leader.
            check_principal_count(principals.len())?;
        }
        if principals.is_empty() && is_user {
            principals.extend(self.default_users().map(str::to_owned));
        }
        if principals.is_empty() && !settings.no_principals && !allows_all(allowed) {
            let why = "refusing to issue unsafe, globally-valid certificate with no principals specified; set valid_principals or \
                       default_user";
            return Err(Rejection::invalid(why));
        }
        let is_allowed = |name: &&String| match spec.whose {
            CertificateType::User => self.is_default_user(name) || allows(allowed, name),
            CertificateType::Host => settings.allows_host(name),
        };
        match principals.iter().find(|name| !is_allowed(name)) {
            None => Ok(principals),
            Some(_) if allowed.is_empty() => Err(Rejection::invalid("role is not configured to allow any principals")),
            Some(other) => Err(Rejection::invalid(format!("{other} is not a valid value for valid_principals"))),
        }
    }
}

fn check_principal_count(count: usize) -> Result<(), Rejection> {
    if count > limits::SSH_PRINCIPALS_MAX {
        return Err(Rejection::invalid(format!("a certificate names {} principals at most", limits::SSH_PRINCIPALS_MAX)));
    }
    Ok(())
}

impl CertificateSettings {
    fn allows_host(&self, name: &str) -> bool {
        let is_subdomain = |domain: &String| name.strip_suffix(domain.as_str()).is_some_and(|rest| rest.ends_with('.'));
        allows_all(&self.domains)
            || (self.bare_domains && allows(&self.domains, name))
            || (self.subdomains && self.domains.iter().any(is_subdomain))
    }

    fn check_key(&self, key: &SignedKey) -> Result<(), Rejection> {
        if self.key_sizes.is_empty() {
            return Ok(());
        }
        let algorithm = key.algorithm.as_str();
        let (family, has_lengths): (&[&str], _) = match algorithm {
            "ssh-rsa" => (&["rsa"], true),
            "ssh-ed25519" => (&["ed25519"], false),
            _ if algorithm.starts_with("ecdsa-") => (&["ec", "ecdsa"], true),
            _ => (&[], false),
        };
        let candidates = self.key_sizes.iter().filter(|size| size.kind == algorithm || family.contains(&size.kind.as_str()));
        // Except for RSA, the full algorithm name implies the key size.
        let is_match =
            |size: &KeySize| size.bits == key.bits || !has_lengths || (size.kind == algorithm && algorithm != "ssh-rsa");
        let refused = |why: String| Err(Rejection::invalid(format!("public_key failed to meet the key requirements: {why}")));
        match candidates.map(is_match).reduce(|any, next| any || next) {
            Some(true) => Ok(()),
            Some(false) => refused(format!("key is of an invalid size: {}", key.bits)),
            None => refused(format!("key of type {algorithm} is not allowed")),
        }
    }

    fn key_id(&self, name: &str, caller: &str, spec: &CertificateSpec) -> Result<String, Rejection> {
        if !spec.key_id.is_empty() {
            let refused = || Rejection::invalid("setting key_id is not allowed by role");
            return self.own_key_ids.then(|| spec.key_id.clone()).ok_or_else(refused);
        }
        let format = if self.key_id_format.is_empty() { DEFAULT_KEY_ID } else { &self.key_id_format };
        let digest = HEXLOWER.encode(&spec.key.digest);
        let variables = [("{{token_display_name}}", caller), ("{{role_name}}", name), ("{{public_key_hash}}", digest.as_str())];
        Ok(variables.iter().fold(format.to_owned(), |id, (variable, text)| id.replace(variable, text)))
    }

    fn ttl(&self, requested_ms: u64) -> Result<u64, Rejection> {
        let max_ms = self.max_ttl_ms();
        match requested_ms {
            0 if self.ttl_ms > 0 => Ok(self.ttl_ms),
            0 => Ok(max_ms.min(limits::SSH_CERTIFICATE_MS_DEFAULT)),
            requested if requested > max_ms => {
                Err(Rejection::invalid(format!("ttl is larger than maximum allowed {}", max_ms / 1000)))
            }
            requested => Ok(requested),
        }
    }

    /// Without an allow list, callers may set any option. But a default option that is not on the list cannot be changed or
    /// dropped, because it restricts the caller, as `force-command` does.
    fn critical_options(&self, requested: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Rejection> {
        let settings = &self.critical_options;
        let is_free = |name: &str| settings.allowed.is_empty() && !settings.usual.contains_key(name);
        let is_default = |name: &str| requested.get(name) == settings.usual.get(name);
        let resolved = settings.resolve(requested, |name| is_free(name) || is_default(name) || allows(&settings.allowed, name));
        let mut options =
            resolved.map_err(|disallowed| Rejection::invalid(format!("critical options not on allowed list: [{disallowed}]")))?;
        let enforced = settings.usual.iter().filter(|(name, _)| !allows(&settings.allowed, name));
        options.extend(enforced.map(|(name, value)| (name.clone(), value.clone())));
        Ok(options)
    }

    fn extensions(&self, requested: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Rejection> {
        let settings = &self.extensions;
        let resolved = settings.resolve(requested, |name| allows(&settings.allowed, name));
        resolved.map_err(|disallowed| Rejection::invalid(format!("extensions [{disallowed}] are not on allowed list")))
    }
}

impl OptionRules {
    /// Returns the requested options, or the defaults if none are requested. The error lists the disallowed ones.
    fn resolve(
        &self,
        requested: &BTreeMap<String, String>,
        is_allowed: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, String>, String> {
        if requested.is_empty() {
            return Ok(self.usual.clone());
        }
        let disallowed: Vec<&str> = requested.keys().map(String::as_str).filter(|name| !is_allowed(name)).collect();
        if disallowed.is_empty() { Ok(requested.clone()) } else { Err(disallowed.join(" ")) }
    }
}

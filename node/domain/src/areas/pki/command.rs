//! Client and system commands for certificate authorities.

use super::authority::{Authority, CaKey, Certificate, Issuer};
use super::certificate_spec::{CertificateDraft, CertificateSpec, SubjectPart};
use super::event::FOLDER;
use super::role::PkiRole;
use crate::areas::Described;
use crate::ids::{EnvironmentName, PkiName, RequestId, SerialNumber, Stamp};
use crate::operation::Operation;
use crate::sealed::Sealed;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiCommand {
    /// Lists the CAs.
    List { environment: EnvironmentName },
    /// Performs the action `ask` on one CA. A CA is created implicitly with its first item.
    Of { environment: EnvironmentName, authority: PkiName, ask: Box<PkiAction> },
}

/// An action on one CA. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiAction {
    /// Reads or lists a path below the CA, such as `certs` or `roles/web`.
    Look {
        path: String,
        lists: bool,
    },
    /// Adds keys and issuers.
    Add {
        how: CaSource,
        keys: Vec<CaKey>,
        issuers: Vec<Issuer>,
    },
    Configure(PkiSettingsChange),
    /// Renames or revokes an issuer.
    ChangeIssuer {
        issuer: String,
        name: Option<String>,
        revokes: bool,
    },
    Delete(PkiDeletion),
    PutRole(PkiRole),
    Issue(Issuance),
    Revoke {
        serial: SerialNumber,
    },
    /// Removes certificates that expired at least this many milliseconds ago.
    Tidy {
        older_than_ms: u64,
    },
    NextCrl,
    /// Renames a key, given by id or name. An empty name removes its name.
    RenameKey {
        key: String,
        name: String,
    },
}

/// The origin of keys and issuers that are added to a CA.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CaSource {
    /// A generated, self-signed root.
    Root { is_exported: bool },
    /// A key for an intermediate, with a CSR for another CA to sign.
    Request { is_exported: bool },
    /// An imported bundle.
    Bundle,
    /// An externally signed certificate for a key that the CA already has.
    Signed,
    /// A new key without a certificate.
    Key { is_exported: bool },
    /// An imported key without a certificate.
    ForeignKey,
}

/// What to delete from a CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiDeletion {
    /// The whole CA.
    Everything,
    /// All its keys and issuers.
    Issuers,
    Issuer(String),
    Key(String),
    Role(PkiName),
}

/// A partial update of a CA's settings. `None` leaves a setting unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct PkiSettingsChange {
    pub issuer: Option<String>,
    pub issuing_urls: Option<Vec<String>>,
    pub crl_urls: Option<Vec<String>>,
    pub ocsp_urls: Option<Vec<String>>,
    pub crl_ttl_ms: Option<u64>,
    pub crl_off: Option<bool>,
}

/// How a certificate is signed. Each mode has its own policy path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SignMode {
    /// Under a role, for a key that the node has generated (`issue`).
    Issued,
    /// Under a role, for the caller's CSR (`sign`).
    Requested,
    /// With the CSR's own attributes (`sign-verbatim`).
    Verbatim,
    /// For an intermediate CA (`sign-intermediate`).
    Authority,
    /// For a self-issued CA certificate (`sign-self-issued`).
    SelfIssued,
}

/// A certificate that a node has signed, with the inputs that it used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuance {
    /// How it was signed.
    pub signing: SignMode,
    /// The role, and the version of it that the node used.
    pub role: Option<(PkiName, u64)>,
    /// The id of the issuer that signed it.
    pub issuer: PkiName,
    /// The requested attributes.
    pub spec: CertificateSpec,
    /// The clock time at which it was signed. It is never later than log time.
    pub now: Stamp,
    /// Its serial number.
    pub serial: SerialNumber,
    /// The certificate, as DER.
    pub der: Bytes,
}

/// Commands that the leader issues. They may be based on stale state, so their preconditions are checked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiSystemCommand {
    /// Stores keys, by id, that were rewrapped with a newer environment key.
    Keep { environment: EnvironmentName, authority: PkiName, keys: Vec<(PkiName, Sealed)> },
    /// Renews a CRL that is due.
    NextCrl { environment: EnvironmentName, authority: PkiName },
    /// Removes certificates that expired long ago.
    Tidy { environment: EnvironmentName, authority: PkiName },
}

impl PkiAction {
    /// Returns the operation and its path below the CA.
    pub(crate) fn endpoint(&self) -> (Operation, String) {
        match self {
            PkiAction::Look { path, lists: true } => (Operation::PkiList, path.clone()),
            PkiAction::Look { path, lists: false } => (Operation::PkiRead, path.clone()),
            PkiAction::Add { how, .. } => how.endpoint(),
            PkiAction::Configure(change) => (Operation::PkiConfigure, change.paths().next().unwrap_or("config/urls").to_owned()),
            PkiAction::ChangeIssuer { issuer, revokes: true, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}/revoke")),
            PkiAction::ChangeIssuer { issuer, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}")),
            PkiAction::Delete(deletion) => match deletion {
                PkiDeletion::Everything => (Operation::PkiDelete, "all".to_owned()),
                PkiDeletion::Issuers => (Operation::PkiDelete, "root".to_owned()),
                PkiDeletion::Issuer(issuer) => (Operation::PkiDelete, format!("issuer/{issuer}")),
                PkiDeletion::Key(key) => (Operation::PkiDelete, format!("key/{key}")),
                PkiDeletion::Role(role) => (Operation::PkiRoleDelete, format!("roles/{role}")),
            },
            PkiAction::PutRole(role) => (Operation::PkiRolePut, format!("roles/{}", role.name)),
            PkiAction::Issue(issuance) => issuance.signing.endpoint(issuance.role.as_ref().map(|(role, _)| role)),
            PkiAction::Revoke { .. } => (Operation::PkiRevoke, "revoke".to_owned()),
            PkiAction::Tidy { .. } => (Operation::PkiTidy, "tidy".to_owned()),
            PkiAction::NextCrl => (Operation::PkiCrl, "crl/rotate".to_owned()),
            PkiAction::RenameKey { key, .. } => (Operation::PkiConfigure, format!("key/{key}")),
        }
    }

    /// The paths of everything else that the request changes. Each needs its own permission.
    pub(crate) fn extra_paths(&self) -> Vec<String> {
        match self {
            PkiAction::Configure(change) => change.paths().skip(1).map(str::to_owned).collect(),
            PkiAction::ChangeIssuer { issuer, name: Some(_), revokes: true } => vec![format!("issuer/{issuer}")],
            _ => Vec::new(),
        }
    }

    /// Like `endpoint`, but resolved against the CA, so the path reflects which issuer signs. Ids of issuers and keys become
    /// names: otherwise a caller could bypass a deny rule on the name.
    pub(crate) fn endpoint_in(&self, ca: &Authority) -> (Operation, String) {
        if let PkiAction::Issue(issuance) = self {
            return issuance.signing.endpoint_in(ca, issuance.role.as_ref().map(|(role, _)| role), issuance.issuer.as_str());
        }
        let (operation, path) = self.endpoint();
        (operation, ca.canonical_path(&path))
    }
}

impl CaSource {
    /// Returns the operation and its path below the CA.
    #[must_use]
    pub fn endpoint(self) -> (Operation, String) {
        let mode = |is_exported| if is_exported { "exported" } else { "internal" };
        match self {
            CaSource::Root { is_exported } => (Operation::PkiCreate, format!("root/generate/{}", mode(is_exported))),
            CaSource::Request { is_exported } => (Operation::PkiCreate, format!("intermediate/generate/{}", mode(is_exported))),
            CaSource::Bundle => (Operation::PkiImport, "config/ca".to_owned()),
            CaSource::Signed => (Operation::PkiImport, "intermediate/set-signed".to_owned()),
            CaSource::Key { is_exported } => (Operation::PkiCreate, format!("keys/generate/{}", mode(is_exported))),
            CaSource::ForeignKey => (Operation::PkiImport, "keys/import".to_owned()),
        }
    }
}

impl PkiSettingsChange {
    /// The paths of the settings that it changes. Each kind of setting has its own.
    fn paths(&self) -> impl Iterator<Item = &'static str> + use<> {
        let has_urls = [&self.issuing_urls, &self.crl_urls, &self.ocsp_urls].into_iter().any(Option::is_some);
        let all = [
            ("config/issuers", self.issuer.is_some()),
            ("config/crl", self.crl_ttl_ms.is_some() || self.crl_off.is_some()),
            ("config/urls", has_urls),
        ];
        all.into_iter().filter(|(_, is_changed)| *is_changed).map(|(path, _)| path)
    }
}

impl SignMode {
    /// Returns the operation and its path below the CA.
    #[must_use]
    pub fn endpoint(self, role: Option<&PkiName>) -> (Operation, String) {
        let with_role = |prefix: &str| role.map_or_else(|| prefix.to_owned(), |role| format!("{prefix}/{role}"));
        match self {
            SignMode::Issued => (Operation::PkiIssue, with_role("issue")),
            SignMode::Requested => (Operation::PkiSign, with_role("sign")),
            SignMode::Verbatim => (Operation::PkiSignAny, with_role("sign-verbatim")),
            SignMode::Authority => (Operation::PkiSignAny, "root/sign-intermediate".to_owned()),
            SignMode::SelfIssued => (Operation::PkiSignAny, "root/sign-self-issued".to_owned()),
        }
    }

    /// Like `endpoint`, for a given issuer, or the role's if `issuer` is empty. As in Vault, a non-default issuer has its own
    /// paths (`issuer/old/issue/server`), so permission for the role alone is not enough.
    #[must_use]
    pub fn endpoint_in(self, ca: &Authority, role: Option<&PkiName>, issuer: &str) -> (Operation, String) {
        let role_issuer = role.and_then(|role| ca.roles.get(role)).map_or("", |role| role.issuer.as_str());
        // The role's issuer is the default only if the role constrains the certificate.
        let default_issuer = if self.is_role_bound() { role_issuer } else { "" };
        let signer = if issuer.is_empty() { role_issuer } else { issuer };
        let (operation, path) = self.endpoint(role);
        let is_default = ca.issuer_id(signer) == ca.issuer_id(default_issuer);
        (operation, if is_default { path } else { self.issuer_path(ca, role, signer) })
    }

    /// Returns the path that names the signing issuer explicitly.
    pub(crate) fn issuer_path(self, ca: &Authority, role: Option<&PkiName>, issuer: &str) -> String {
        let (_, path) = self.endpoint(role);
        format!("issuer/{}/{}", ca.issuer_label(issuer), path.strip_prefix("root/").unwrap_or(&path))
    }

    /// Whether a role constrains the certificate's contents.
    #[must_use]
    pub fn is_role_bound(self) -> bool {
        matches!(self, SignMode::Issued | SignMode::Requested)
    }

    /// Whether the certificate may expire after its issuer.
    #[must_use]
    pub fn may_outlive_issuer(self) -> bool {
        matches!(self, SignMode::Authority | SignMode::SelfIssued)
    }
}

impl Issuance {
    /// Builds the stored certificate. `draft` is what was signed, and `issuer` is the id of the signing issuer.
    #[must_use]
    pub fn certificate(&self, draft: &CertificateDraft, issuer: &PkiName, request: RequestId) -> Certificate {
        Certificate {
            serial: self.serial.clone(),
            issuer: issuer.clone(),
            role: self.role.as_ref().map(|(role, _)| role.clone()),
            name: draft.subject.get(&SubjectPart::CommonName).cloned().unwrap_or_default(),
            der: self.der.clone(),
            begins: draft.not_before,
            ends: draft.not_after,
            revoked: None,
            request,
        }
    }
}

impl PkiSystemCommand {
    /// Returns the environment, the CA, and the operation with its path.
    pub(crate) fn target(&self) -> (&EnvironmentName, &PkiName, (Operation, String)) {
        match self {
            PkiSystemCommand::Keep { environment, authority, .. } => {
                (environment, authority, (Operation::KeyRewrap, "keys".to_owned()))
            }
            PkiSystemCommand::NextCrl { environment, authority } => (environment, authority, PkiAction::NextCrl.endpoint()),
            PkiSystemCommand::Tidy { environment, authority } => {
                (environment, authority, PkiAction::Tidy { older_than_ms: 0 }.endpoint())
            }
        }
    }
}

impl Described for PkiCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            PkiCommand::List { environment } => (Operation::PkiList, environment.to_string(), FOLDER.to_owned()),
            PkiCommand::Of { environment, authority, ask: action } => {
                let (operation, path) = action.endpoint();
                (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
            }
        }
    }
}

impl Described for PkiSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (environment, authority, (operation, path)) = self.target();
        (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
    }
}
